import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { LIMIT_TABLE, type LimitPart } from "@quorate/base";
import { nodeLimits } from "../../packages/server/src/node-limits.ts";
import { combineObservers } from "../../sim/src/world/facts/observer.ts";
import { type NodeOptions, startCluster } from "./virtual-cluster.ts";

type Limits = Readonly<Record<string, number>>;

/** With these, a few writes fill segments, and a node that misses them needs a snapshot of several chunks. */
const SMALL: Limits = {
  segmentBytes: 8_192,
  batchBytesMax: 1_024,
  commandBytesMax: 1_024,
  batchCommandsMax: 16,
  checkpointEntries: 8,
  heldEntriesMax: 0,
  chunkBytes: 512,
};
/** These bounds would refuse the test's client and watch, or make it wait for an hour, as they should. */
const LOWEST_FOR_THE_TEST: Limits = { connectionsPerAddressMax: 1, watchersMax: 2, sendBytesPerSecond: 2_000 };
/** A batch must fit into a segment, and a simulated segment into the memory. */
const HIGHEST_FOR_THE_TEST: Limits = {
  batchBytesMax: 2_048,
  commandBytesMax: 2_048,
  batchCommandsMax: 61,
  segmentBytes: 8_192,
};

function boundsOf(end: "lowest" | "highest", parts: readonly LimitPart[]): Limits {
  const rows = parts.flatMap((part) => Object.entries(LIMIT_TABLE[part]));
  return Object.fromEntries(
    rows.map(([name, { min = 0, max = Infinity }]) => [
      name,
      end === "lowest" ? (LOWEST_FOR_THE_TEST[name] ?? min) : (HIGHEST_FOR_THE_TEST[name] ?? max),
    ]),
  );
}

function optionsOf(overrides: Limits): NodeOptions {
  const limits = nodeLimits({ ...SMALL, ...overrides });
  const { connectionsPerAddressMax, inFlightBytesMax } = limits;
  return { limits, rangeLimits: limits, portLimits: { connectionsPerAddressMax, inFlightBytesMax } };
}

/** Writes, watches, catches up, fails over, stops, and reads under other limits. Returns how many chunks were sent. */
async function liveThrough(t: TestContext, limits: Limits): Promise<number> {
  const cluster = await startCluster(t, optionsOf(limits));
  let chunks = 0;
  cluster.observe({
    ...combineObservers([]),
    messageSent: (_node, _sender, _to, message) => {
      if (message.kind === "snapshot-chunk" && message.bytes.length > 0) chunks += 1;
    },
  });
  const quorate = cluster.connect();
  const stores = [quorate.kv, quorate.keyspace("space")];
  const write = (key: string) => Promise.all(stores.map((store) => store.put(key, key)));
  const keys = Array.from({ length: 16 }, (_, index) => `key ${index}`);

  await write("first");
  const leader = await cluster.leader();
  const lagging = cluster.others(leader)[0]!;
  lagging.kill();
  for (const key of keys) await write(key);
  for await (const change of quorate.kv.watch({ prefix: "key" }, { fromRevision: 1 })) if (change) break;
  await lagging.start();
  const { appliedTo } = leader.replica()!.state();
  await cluster.world.until(() => lagging.replica()!.state().appliedTo >= appliedTo);
  leader.losePower();
  await write("last");

  await Promise.all(cluster.others(leader).map((node) => node.stop()));
  await Promise.all(cluster.nodes.map((node) => node.start(optionsOf({}))));
  for (const store of stores)
    for (const key of ["first", ...keys, "last"]) assert.equal((await store.get(key))?.text, key);
  return chunks;
}

for (const end of ["lowest", "highest"] as const) {
  test(`a cluster works with the ${end} value of every limit`, async (t) => {
    await liveThrough(t, boundsOf(end, ["log", "wal", "snapshot", "ranges", "clients"]));
  });

  test(`a node catches up by a snapshot with the ${end} limits of transfers`, async (t) => {
    assert.ok((await liveThrough(t, boundsOf(end, ["snapshot"]))) > 0);
  });
}
