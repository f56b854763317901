import { RangeOperator, readClusterView, rangesByMachine } from "@quorate/cluster";
import { createNodeClock } from "@quorate/log/node";
import { overlaps } from "@quorate/ranges";
import { connect, startTestCluster } from "quorate";
import { pause } from "../packages/cli/src/load.ts";
import { fill, keyOf, scanAll, spanOf } from "./ranges.ts";
import { residentMiB } from "./resident-memory.ts";

const NODES = 5;
const WAIT_MS_MAX = 600_000;
/** The time in which the nodes may collect the garbage that the moves have left. */
const REST_MS = 20_000;

/**
 * Imports one ordered keyspace into five nodes, and measures how it spreads, and how it merges after its
 * deletion. The limits shrink with the size, so that 1 GiB has the defaults. Only merges begin earlier.
 */
export async function measureSpread(folder: string, mebibytes: number): Promise<object> {
  const count = Math.ceil(mebibytes * 1_024);
  const splitBytes = count * 256;
  // With this limit, the memory that a node reports includes the values.
  const memoryBytesMax = (2_048 + 4 * mebibytes) * 2 ** 20;
  const limits = { splitBytes, mergeBytes: splitBytes / 4, mergeAfterMs: 10_000, memoryBytesMax };
  await using cluster = await startTestCluster({ folder, nodes: NODES, groups: NODES, limits });
  await using quorate = connect(cluster.endpoints);
  const operator = new RangeOperator(quorate as never, { clock: createNodeClock(), timeoutMs: 60_000 });
  const span = spanOf("large");
  const readRanges = async (): Promise<readonly { group: number; bytes: number }[]> =>
    rangesByMachine(await operator.read())
      .get(span.machine)!
      .filter((range) => overlaps(range, span));
  const secondsFor = async (phase: string, work: () => Promise<unknown>): Promise<number> => {
    const startedMs = performance.now();
    await work();
    const seconds = Math.round((performance.now() - startedMs) / 100) / 10;
    process.stderr.write(`${phase}: ${seconds} s\n`);
    return seconds;
  };
  const until = async (holds: () => Promise<boolean>): Promise<void> => {
    for (const endMs = performance.now() + WAIT_MS_MAX; !(await holds()); await pause(500))
      if (performance.now() > endMs)
        throw new Error(`the ranges have not settled: ${JSON.stringify(await readRanges())}`);
  };
  const sizes = async (): Promise<ReadonlyMap<number, number> | null> => {
    const { groups, catalog } = await operator.read();
    if (groups.length < catalog.groups.length || catalog.ranges!.moves.length > 0) return null;
    return new Map(groups.map(({ group, ranges }) => [group, ranges.reduce((sum, { bytes }) => sum + bytes, 0)]));
  };
  const importSeconds = await secondsFor("import", () => fill(quorate, "large", count));
  let byGroup: ReadonlyMap<number, number> | null = null;
  const spreadSeconds = await secondsFor("spread", () =>
    until(async () => (byGroup = await sizes()) !== null && Math.max(...byGroup.values()) <= splitBytes),
  );
  const ranges = (await readRanges()).length;
  const { groups } = await readClusterView(quorate as never, { timeoutMs: 60_000 });
  const scannedKeysPerSecond = Math.round(await scanAll(quorate, "large", count));
  await pause(REST_MS);
  const nodes = await Promise.all(
    cluster.nodes.map(async (node, index) => {
      const own = groups.filter(({ voters }) => voters.some(({ member }) => member.node === node));
      const dataMiB = Math.round(own.reduce((sum, { group }) => sum + (byGroup!.get(group) ?? 0), 0) / 2 ** 20);
      const { memoryBytes = NaN } = await quorate.client.status(cluster.endpoints[index]!);
      return { node, dataMiB, liveMiB: Math.round(memoryBytes / 2 ** 20), residentMiB: residentMiB(cluster.pid(node)) };
    }),
  );
  const deleteSeconds = await secondsFor("delete", async () => {
    for (let index = 0; index < count; index += 2_000)
      await quorate.keyspace("large").deleteRange({ from: keyOf(index), end: keyOf(index + 2_000) }, { timeoutMs: 0 });
  });
  const mergeSeconds = await secondsFor("merge", () =>
    until(async () => (await sizes()) !== null && (await readRanges()).length === 1),
  );
  return { mebibytes, importSeconds, spreadSeconds, ranges, nodes, scannedKeysPerSecond, deleteSeconds, mergeSeconds };
}
