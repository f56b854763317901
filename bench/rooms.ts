import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { Load, pause } from "../packages/cli/src/load.ts";
import { loadCheckout } from "./checkout.ts";
import { cpuMicros } from "./cpu-time.ts";
import { roundToHundredths } from "./idle-cost.ts";
import { residentMiB } from "./resident-memory.ts";
import { secondsSince } from "./seconds-since.ts";
import type * as machines from "./values-machine.mjs";

export interface RoomsOptions {
  readonly checkout: string;
  readonly folder: string;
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
 * Fills the rooms of a single node, and measures what they cost: the node's CPU time for a call with a
 * tenth of the rooms and with all, its memory once they are idle, and its restart after a kill.
 */
export async function measureRooms(options: RoomsOptions): Promise<object> {
  const { checkout, folder, groups, keys, valueBytes, seconds, restSeconds } = options;
  const { connect, startTestCluster } = loadCheckout(checkout);
  const file = join(checkout, "bench/values-machine.mjs");
  const { keyedValues } = (await import(pathToFileURL(file).href)) as typeof machines;
  await using cluster = await startTestCluster({ folder, nodes: 1, groups, machines: [file] });
  await using writer = connect(cluster.endpoints);
  const rooms = writer.keyed(keyedValues);
  const value = "x".repeat(valueBytes);
  const write = (key: number): Promise<unknown> => rooms.at(`key-${key}`).call(value, NO_LIMIT);
  const readAllGroups = async (): Promise<string[]> => {
    await using reader = connect(cluster.endpoints);
    const read = (index: number): Promise<string> =>
      reader
        .keyed(keyedValues)
        .at(`key-${(index * STRIDE) % keys}`)
        .read(null, NO_LIMIT);
    return await Promise.all(Array.from({ length: READS_PER_GROUP * groups }, (_, index) => read(index)));
  };
  await readAllGroups();
  const emptyMiB = residentMiB(cluster.pid(1));
  const findBytesPerRoom = (): number => Math.round(((residentMiB(cluster.pid(1)) - emptyMiB) * 2 ** 20) / keys);

  const calls: object[] = [];
  let filled = 0;
  for (const size of [Math.ceil(keys / 10), keys]) {
    const fill = async (): Promise<void> => {
      while (filled < size) await write(filled++);
    };
    await Promise.all(Array.from({ length: FILLERS }, fill));
    if (seconds > 0) calls.push({ rooms: size, ...(await measureCalls(cluster.pid(1), size, write, seconds)) });
  }
  await pause(restSeconds * 1_000);
  const idleBytesPerRoom = findBytesPerRoom();

  await cluster.kill(1);
  const killedMs = performance.now();
  await cluster.start(1);
  if ((await readAllGroups()).some((state) => state !== value)) throw new Error("a room has lost its state");
  const restart = {
    seconds: secondsSince(killedMs),
    cpuSeconds: roundToHundredths((cpuMicros(cluster.pid(1)) ?? NaN) / 1e6),
    bytesPerRoom: findBytesPerRoom(),
  };
  // A clean stop would write a checkpoint of everything.
  await cluster.kill(1);
  return { groups, keys, valueBytes, calls, idleBytesPerRoom, restart };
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
