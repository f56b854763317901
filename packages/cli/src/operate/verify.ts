import type { Command } from "commander";

import { APP_MACHINE, RESULT_ROWS, splitRoomKey } from "@quorate/app";
import { QuorateError } from "@quorate/base";
import { type CatalogState, catalogMachine } from "@quorate/catalog";
import { retryWithin, routerOf } from "@quorate/client";
import { addReports, isBuiltInMachine, listEffects, surveyStops, untilRepaired } from "@quorate/cluster";
import { createNodeClock } from "@quorate/log/node";
import { EFFECTS_MACHINE } from "@quorate/keyed";
import { describeGroupStop, type GroupStop } from "@quorate/machine";
import { showNote } from "@quorate/placement";
import { KEYSPACE_MACHINE, MAIN_GROUP } from "@quorate/ranges";
import { checkStoredTenant, inUsersWords, type Quorate, TABLE_KEYSPACES, UntypedRooms } from "@quorate/sdk";
import { listDeployedRooms } from "../applications/named-rooms.ts";
import { listLocks } from "../coordinate/lock/lock-list.ts";
import { type CommonOptions, timeoutOf, withCluster } from "../shared/options.ts";
import { print, printJson, printMessage, printTable } from "../shared/output.ts";

const HELP = `
Use it to test a restored backup. It reads the key-value store, the locks, each keyspace with its tenants, all
rooms and actors, and the pending effects. A machine that is not keyed has no count: the main group answers only
if it has loaded its state. It also compares the indexes of tables with their records, and fails with the differences.
It reads stopped machines too, and then fails.
The command writes no data, and takes as long as an export. --timeout limits each read.`;

const ALL = { prefix: "" };
/** No log has this machine. A group says so only after its leader has confirmed the read. */
const NO_MACHINE = "quorate.verify";

interface Limit {
  readonly timeoutMs: number;
}

/** One kind of data, and how many keys, locks, rooms or effects it has. */
interface Finding {
  readonly kind: "kv" | "locks" | "keyspace" | "rooms" | "machine" | "effects";
  readonly name: string;
  readonly count: number | null;
}

/** Adds the command `quorate verify`. */
export function addVerify(program: Command, withCommon: (command: Command) => Command): void {
  withCommon(program.command("verify"))
    .addHelpText("after", HELP)
    .action(async (options: CommonOptions) => {
      const { groups, data, differences, stops } = await withCluster(options, (quorate) =>
        verify(quorate, timeoutOf(options)),
      );
      if (differences > 0) {
        process.exitCode = 1;
        printMessage(`differences in tables: ${differences}. To mend their indexes, run: quorate table repair TABLE`);
      }
      if (stops.length > 0) process.exitCode = 1;
      for (const stop of stops) printMessage(describeGroupStop(stop));
      const problems = { ...(differences > 0 && { differences }), ...(stops.length > 0 && { stops }) };
      if (options.json) return printJson({ groups, data, ...problems });
      printTable(
        ["data", "name", "count"],
        data.map(({ kind, name, count }) => [kind, name || "-", count ?? "-"]),
      );
      print(groups === 1 ? "the only group answers" : `all ${groups} groups answer`);
    });
}

async function verify(
  quorate: Quorate,
  limit: Limit,
): Promise<{ groups: number; data: readonly Finding[]; differences: number; stops: readonly GroupStop[] }> {
  const catalog = await quorate.machine(catalogMachine).read(null, limit);
  const groups = Array.from({ length: 1 + catalog.groups.length }, (_, index) => MAIN_GROUP + index);
  await requireAnswers(quorate, groups, limit);
  const data: Finding[] = [];
  for await (const finding of readAll(quorate, catalog, limit)) data.push(finding);
  let differences = 0;
  for (const { kind, name } of data) {
    if (kind !== "keyspace" || !name.startsWith(TABLE_KEYSPACES)) continue;
    for await (const tenant of quorate.tenants(name).list(limit))
      for await (const text of checkStoredTenant(quorate, name.slice(TABLE_KEYSPACES.length), tenant, false, limit)) {
        differences += 1;
        printMessage(text);
      }
  }
  const { stops, failures } = await surveyStops(quorate, groups, limit);
  for (const failure of failures.values()) throw failure;
  return { groups: groups.length, data, differences, stops };
}

/** A scan alone would miss a group that owns no range, and name only the first one that fails. */
async function requireAnswers({ client }: Quorate, groups: readonly number[], limit: Limit): Promise<void> {
  const failures = new Map<number, QuorateError>();
  const ask = async (group: number): Promise<void> => {
    try {
      await routerOf(client).callerOf(group).read(NO_MACHINE, new Uint8Array(0), limit);
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      if (error.code !== "UNKNOWN_MACHINE") failures.set(group, error);
    }
  };
  await Promise.all(groups.map(ask));
  const silent = groups.filter((group) => failures.has(group));
  if (silent.length === 0) return;
  const { code, message } = failures.get(silent[0]!)!;
  const text = `no answer. ${message} To see more: quorate group list`;
  throw new QuorateError(code, showNote({ groups: silent, text }), { outcome: "not-applied" });
}

async function* readAll(quorate: Quorate, catalog: CatalogState, limit: Limit): AsyncGenerator<Finding> {
  const groups = await retryWithin(createNodeClock(), limit, async () => {
    const { groups: reported } = await addReports(quorate, catalog);
    if (reported.length > catalog.groups.length) return reported;
    const message = "the machines of some groups are not known, because their nodes sent no report";
    throw new QuorateError("NO_REPLICA", `${message}. See: quorate node list`, { outcome: "not-applied" });
  });
  const inForce = new Set(groups.flatMap(({ versions }) => versions.map(([name]) => name)));
  yield { kind: "kv", name: "", count: await countOf(quorate.kv.scan(ALL, limit)) };
  yield { kind: "locks", name: "", count: await countOf(listLocks(quorate.lock, limit)) };
  if (inForce.has(KEYSPACE_MACHINE)) {
    await untilRepaired(quorate, createNodeClock(), limit);
    for (const name of await quorate.keyspaces(limit))
      yield { kind: "keyspace", name, count: await countOf(scanKeyspace(quorate, name, limit)) };
  }
  const keyed = new Set(catalog.nodes.flatMap((node) => node.keyed));
  for (const name of [...inForce].filter((each) => !isBuiltInMachine(each)).sort()) {
    if (name === APP_MACHINE) yield* await countDeployedRooms(quorate, limit);
    else if (!keyed.has(name)) yield { kind: "machine", name, count: null };
    else {
      // The stops are reported at the end.
      const rooms = new UntypedRooms(quorate.client, name, () => undefined);
      yield { kind: "rooms", name, count: await countOf(rooms.records("", limit)) };
    }
  }
  if (!inForce.has(EFFECTS_MACHINE)) return;
  let count = 0;
  for (const { group } of groups) count += await countOf(listEffects(quorate, group, false, limit));
  yield { kind: "effects", name: "", count };
}

/** Also counts the stored rooms of a name that a deploy has dropped. */
async function countDeployedRooms(quorate: Quorate, limit: Limit): Promise<readonly Finding[]> {
  const counts = new Map((await listDeployedRooms(quorate, limit)).map((name) => [name, 0]));
  try {
    for await (const [key] of new UntypedRooms(quorate.client, APP_MACHINE).records("", limit)) {
      if (key.startsWith(RESULT_ROWS)) continue;
      const [name] = splitRoomKey(key);
      counts.set(name, (counts.get(name) ?? 0) + 1);
    }
  } catch (error) {
    throw inUsersWords(error, null);
  }
  return [...counts.keys()].sort().map((name) => ({ kind: "rooms", name, count: counts.get(name)! }));
}

async function* scanKeyspace(quorate: Quorate, name: string, limit: Limit): AsyncGenerator<unknown> {
  yield* quorate.keyspace(name).scan(ALL, limit);
  const tenants = quorate.tenants(name);
  for await (const tenant of tenants.list(limit)) yield* tenants.at(tenant).scan(ALL, limit);
}

async function countOf(items: AsyncIterable<unknown>): Promise<number> {
  let count = 0;
  for await (const _ of items) count += 1;
  return count;
}
