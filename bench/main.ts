// Runs one benchmark. usage.ts lists them, with their options.
import { resolve } from "node:path";
import { parseArgs } from "node:util";

import { measureImport } from "./bulk-import.ts";
import { THIS_CHECKOUT } from "./checkout.ts";
import { COUNTED, countWork } from "./counts.ts";
import { measureDatabases } from "./databases.ts";
import { measureDisk } from "./disk/acceptance.ts";
import { measureIdleGroups } from "./idle-groups.ts";
import { measureIdleWorkers } from "./idle-workers.ts";
import { measureKilledLeader } from "./killed-leader.ts";
import { measureLargeGroup } from "./large-group.ts";
import { measureStore } from "./logs/store.ts";
import { measureOverload } from "./overload/measure.ts";
import { comparePeers } from "./peers/compare.ts";
import { measureReplica } from "./replica/measure.ts";
import { measureRestartPause } from "./restart-pause.ts";
import { measureRoomSizes } from "./room-sizes.ts";
import { measureRooms, measureRoomsRestart, type RoomsOptions } from "./rooms.ts";
import { measureNodeWork } from "./simulated/node-work.ts";
import { measureRepairTime } from "./simulated/repair-time.ts";
import { measureSites } from "./sites/acceptance.ts";
import { measurePauses } from "./sites/nines.ts";
import { measureScale } from "./sites/scale.ts";
import { USAGE } from "./usage.ts";
import { windowLines } from "./window.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    callers: { type: "string" },
    connections: { type: "string" },
    seconds: { type: "string" },
    "value-bytes": { type: "string" },
    nodes: { type: "string" },
    keys: { type: "string" },
    groups: { type: "string" },
    rounds: { type: "string" },
    mebibytes: { type: "string" },
    megabytes: { type: "string" },
    rest: { type: "string" },
    rtt: { type: "string" },
    "load-seconds": { type: "string" },
    loads: { type: "string" },
    calls: { type: "string" },
    "cpu-percent": { type: "string" },
    rate: { type: "string" },
    "warm-up": { type: "string" },
    only: { type: "string" },
    peers: { type: "string" },
    profile: { type: "string" },
    against: { type: "string" },
    checkout: { type: "string", default: THIS_CHECKOUT },
    data: { type: "string" },
    plot: { type: "string" },
    folder: { type: "string", default: "." },
    help: { type: "boolean", short: "h", default: false },
    json: { type: "boolean", default: false },
  },
});

const { folder } = values;

/** Returns the value of an option, or `usual` if the command line does not have it. */
function numberOr(name: Exclude<keyof typeof values, "help" | "json">, usual: number): number {
  return Number(values[name] ?? usual);
}

function optionalNumber(text: string | undefined): number | undefined {
  return text === undefined ? undefined : Number(text);
}

const seconds = numberOr("seconds", 8);
const valueBytes = numberOr("value-bytes", 256);
const groups = numberOr("groups", 64);
const restSeconds = numberOr("rest", 20);
/** Values of 1 KiB, for the measurements of many groups. */
const largeValueBytes = numberOr("value-bytes", 1_024);
const MEBI = 1_024 * 1_024;

/** The measurement for each name that the command line accepts. */
const benches: Readonly<Record<string, () => Promise<object> | object>> = {
  peers: () =>
    comparePeers({
      folder,
      seconds: optionalNumber(values.seconds),
      warmUpSeconds: optionalNumber(values["warm-up"]),
      rounds: optionalNumber(values.rounds),
      callers: optionalNumber(values.callers),
      keys: optionalNumber(values.keys),
      valueBytes: optionalNumber(values["value-bytes"]),
      only: values.only?.split(",") ?? [],
      peers: values.peers?.split(","),
      against: values.against?.split(",") ?? [],
      plot: values.plot,
      profile: values.profile,
    }),
  replica: () =>
    measureReplica({
      folder,
      only: values.only?.split(",") ?? [],
      against: values.against?.split(",") ?? [],
      entries: numberOr("keys", 100_000),
      commandBytes: numberOr("value-bytes", 100_000),
      callers: optionalNumber(values.callers),
      turns: numberOr("rounds", 100),
      profile: values.profile,
    }),
  counts: () => {
    const sizes = { callers: numberOr("callers", 256), waves: numberOr("rounds", 12) };
    return countWork({ folder, operations: values.only?.split(",") ?? COUNTED, ...sizes }, values.against);
  },
  overload: () =>
    measureOverload({
      folder,
      only: values.only?.split(",") ?? [],
      loads: (values.loads ?? "0.5,1,3,10").split(",").map(Number),
      seconds: numberOr("seconds", 18),
      connections: numberOr("connections", 4),
      cpuPercent: numberOr("cpu-percent", 10),
      plot: values.plot,
    }),
  "large-group": () => measureLargeGroup(folder, numberOr("mebibytes", 2_048) * MEBI),
  store: () =>
    measureStore({
      folder,
      megabytes: numberOr("megabytes", 500),
      rounds: numberOr("rounds", 5),
      seconds: numberOr("seconds", 4),
      only: values.only,
      against: values.against,
    }),
  databases: () => measureDatabases(numberOr("rounds", 200), values.only),
  window: () => ({ valueBytes, lines: windowLines(valueBytes) }),
  "room-sizes": () => measureRoomSizes(folder, numberOr("megabytes", 200), numberOr("calls", 1_500)),
  rooms: () => measureRooms(roomsOptions()),
  "rooms-restart": () => measureRoomsRestart(roomsOptions()),
  "restart-pause": () =>
    measureRestartPause({ checkout: values.checkout, folder, records: numberOr("keys", 1_000_000) }),
  "idle-groups": () =>
    measureIdleGroups(folder, numberOr("groups", 1_000), numberOr("rest", 60), numberOr("seconds", 60)),
  "killed-leader": async () => {
    const checkouts = values.against === undefined ? [THIS_CHECKOUT] : [THIS_CHECKOUT, resolve(values.against)];
    return { gaps: await measureKilledLeader(checkouts, folder, numberOr("rounds", 7)) };
  },
  import: () => measureImport(folder, numberOr("keys", 1_000_000), valueBytes),
  disk: () =>
    measureDisk({
      folder,
      nodes: numberOr("nodes", 3),
      dataBytes: numberOr("mebibytes", 2_560) * MEBI,
      only: values.only?.split(",") ?? [],
      seconds,
      loadSeconds: numberOr("load-seconds", 600),
      against: values.against === undefined ? undefined : resolve(values.against),
    }),
  sites: () =>
    measureSites({
      folder,
      groups,
      rttsMs: (values.rtt ?? "80,150").split(",").map(Number),
      calls: numberOr("calls", 11),
      loadSeconds: numberOr("load-seconds", 4),
      seconds: numberOr("seconds", 240),
      only: values.only?.split(",") ?? [],
    }),
  nines: () =>
    measurePauses({
      folder,
      groups: numberOr("groups", 8),
      rttMs: numberOr("rtt", 80),
      rounds: numberOr("rounds", 20),
      only: values.only?.split(",") ?? [],
    }),
  scale: () =>
    measureScale({
      folder,
      sizes: sizesOr("3,6,12"),
      groupsPerNode: numberOr("groups", 0),
      callersPerNode: numberOr("callers", 512),
      cpuPercent: numberOr("cpu-percent", 0),
      warmUpSeconds: numberOr("warm-up", 20),
      rounds: numberOr("rounds", 3),
      seconds: numberOr("seconds", 30),
    }),
  "scale-work": () =>
    measureNodeWork({
      sizes: sizesOr("3,6,12,48,192"),
      groupsPerNode: numberOr("groups", 2),
      rate: numberOr("rate", 200),
      idleSeconds: numberOr("rest", 15),
      loadSeconds: numberOr("seconds", 0.5),
    }),
  "scale-repair": () => measureRepairTime({ sizes: sizesOr("6,12,24"), groupsPerNode: numberOr("groups", 4) }),
  "idle-workers": () =>
    measureIdleWorkers({
      folder,
      checkouts: values.against === undefined ? [THIS_CHECKOUT] : [THIS_CHECKOUT, resolve(values.against)],
      workers: (values.connections ?? "2,200").split(",").map(Number),
      jobs: numberOr("rounds", 300),
    }),
};

function sizesOr(usual: string): readonly number[] {
  return (values.nodes ?? usual).split(",").map(Number);
}

function roomsOptions(): RoomsOptions {
  const sizes = { groups, keys: numberOr("keys", MEBI), valueBytes: largeValueBytes };
  return { checkout: resolve(values.checkout), folder, data: values.data, ...sizes, seconds, restSeconds };
}

/** Prints one line per property. If a property is a list, prints one line per element. */
function show(result: object): void {
  for (const [key, value] of Object.entries(result)) {
    const rows: readonly unknown[] = Array.isArray(value) ? value : [value];
    for (const row of rows)
      process.stdout.write(`${key.padEnd(25)}${typeof row === "string" ? row : JSON.stringify(row)}\n`);
  }
}

// Nodes get the options of this process. With its loader for TypeScript, they would start more slowly
// and need more memory than in production.
process.execArgv = [];

const [name = ""] = positionals;
const bench = benches[name];
if (values.help) {
  process.stdout.write(USAGE);
  process.exit(0);
}
if (bench === undefined) {
  process.stderr.write(USAGE);
  process.exit(2);
}
const result = { bench: name, ...(await bench()) };
if (values.json) process.stdout.write(`${JSON.stringify(result)}\n`);
else show(result);
process.exit(0);
