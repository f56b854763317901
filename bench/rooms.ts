import { existsSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { KeyedClient } from "quorate";
import { Load, pause } from "../packages/cli/src/tools/bench/load.ts";
import { loadCheckout } from "./checkout.ts";
import { cpuMicros } from "./cpu-time.ts";
import { roundToHundredths } from "./idle-cost.ts";
import { residentMiB } from "./resident-memory.ts";
import { secondsSince } from "./seconds-since.ts";
import type * as machines from "./values-machine.mjs";

export interface RoomsOptions {
  readonly checkout: string;
  readonly folder: string;
  /** A folder that keeps the data for `measureRoomsRestart`, in place of a temporary one in `folder`. */
  readonly data: string | undefined;
  readonly groups: number;
  readonly keys: number;
  readonly valueBytes: number;
  /** How long calls are measured at each size; 0 skips this. */
  readonly seconds: number;
  /** The time in which the node may free memory before it is measured. */
  readonly restSeconds: number;
}

const CALLERS = 256;
/** More callers fill the rooms, because large batches are cheaper. */
const FILLERS = 4_096;
/** A prime, so that steps of this size visit all rooms, in no useful order. */
const STRIDE = 7_368_787;
/** So many reads reach every group. */
const READS_PER_GROUP = 16;
const NO_LIMIT = { timeoutMs: 0 };

/**
 * Fills the rooms of a single node, and measures its CPU time for a call, with a tenth of the rooms
 * and with all, and its memory once they are idle. Then kills the node.
 */
export async function measureRooms(options: RoomsOptions): Promise<object> {
  const { data, groups, keys, valueBytes, seconds, restSeconds } = options;
  if (data !== undefined && existsSync(data)) throw new Error(`--data ${data} exists already: name a new folder`);
  await using node = await startNode(options);
  const value = "x".repeat(valueBytes);
  const write = (key: number): Promise<unknown> => node.rooms.at(`key-${key}`).call(value, NO_LIMIT);
  await node.readAllGroups();
  const emptyMiB = residentMiB(node.pid);
  const calls: object[] = [];
  let filled = 0;
  for (const size of [Math.ceil(keys / 10), keys]) {
    const fill = async (): Promise<void> => {
      while (filled < size) await write(filled++);
    };
    await Promise.all(Array.from({ length: FILLERS }, fill));
    if (seconds > 0) calls.push({ rooms: size, ...(await measureCalls(node.pid, size, write, seconds)) });
  }
  await pause(restSeconds * 1_000);
  const bytesPerRoom = Math.round(((residentMiB(node.pid) - emptyMiB) * 2 ** 20) / keys);
  return { groups, keys, valueBytes, calls, bytesPerRoom };
}

/** Starts the node that `measureRooms` has killed, and measures the time until every group answers. */
export async function measureRoomsRestart(options: RoomsOptions): Promise<object> {
  const { data, groups, keys, valueBytes } = options;
  if (data === undefined || !existsSync(data)) throw new Error("--data must name a folder that `rooms` has filled");
  const startedMs = performance.now();
  await using node = await startNode(options);
  if ((await node.readAllGroups()).some(({ length }) => length !== valueBytes))
    throw new Error("a room has lost its state, or `rooms` had other options");
  const cpuSeconds = roundToHundredths((cpuMicros(node.pid) ?? NaN) / 1e6);
  return { groups, keys, valueBytes, seconds: secondsSince(startedMs), cpuSeconds, residentMiB: residentMiB(node.pid) };
}

interface RoomsNode extends AsyncDisposable {
  readonly pid: number;
  readonly rooms: KeyedClient<string, string, null, null, string>;
  readAllGroups(): Promise<string[]>;
}

async function startNode({ checkout, folder, data, groups, keys }: RoomsOptions): Promise<RoomsNode> {
  const { connect, startTestCluster } = loadCheckout(checkout);
  const file = join(checkout, "bench/values-machine.mjs");
  const { keyedValues } = (await import(pathToFileURL(file).href)) as typeof machines;
  const place = data === undefined ? { folder } : { data };
  const cluster = await startTestCluster({ ...place, nodes: 1, groups, machines: [file] });
  const client = connect(cluster.endpoints);
  const rooms = client.keyed(keyedValues);
  const read = (index: number): Promise<string> => rooms.at(`key-${(index * STRIDE) % keys}`).read(null, NO_LIMIT);
  return {
    pid: cluster.pid(1),
    rooms,
    readAllGroups: () => Promise.all(Array.from({ length: READS_PER_GROUP * groups }, (_, index) => read(index))),
    async [Symbol.asyncDispose]() {
      await client.close();
      // A clean stop would write checkpoints.
      await cluster.kill(1);
      await cluster.stop();
    },
  };
}

async function measureCalls(
  pid: number,
  keys: number,
  write: (key: number) => Promise<unknown>,
  seconds: number,
): Promise<object> {
  let key = 0;
  const load = new Load(CALLERS, () => write((key = (key + STRIDE) % keys)));
  await pause(seconds * 500);
  const beforeMicros = cpuMicros(pid) ?? NaN;
  const { count, failed, firstError, ...measured } = await load.measure(seconds * 1_000);
  const usedMicros = (cpuMicros(pid) ?? NaN) - beforeMicros;
  await load.stop();
  if (failed > 0) throw firstError;
  return { opsPerSecond: Math.round(count / measured.seconds), cpuMicrosPerOp: roundToHundredths(usedMicros / count) };
}
