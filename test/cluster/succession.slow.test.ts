import assert from "node:assert/strict";
import { test } from "node:test";
import { jobQueue } from "../../packages/sdk/src/recipes/job-queue.ts";
import { whileLeader } from "../../packages/sdk/src/recipes/while-leader.ts";
import { backUp, copyFolders, raiseTokens, startEmpty } from "./replace-cluster.ts";
import { startCluster, type VirtualClient, type VirtualCluster } from "./virtual-cluster.ts";

const REFUSAL = { code: "WRONG_CLUSTER", outcome: "not-applied", message: /run: quorate lock raise-tokens\./u };

function connectWithWarnings(cluster: VirtualCluster, options = {}) {
  const warnings: string[] = [];
  return Object.assign(cluster.connect({ ...options, onWarning: (line) => warnings.push(line) }), { warnings });
}

const takeToken = (q: VirtualClient): Promise<number> => q.lock.withLock("invoices", ({ token }) => token);

async function write(q: VirtualClient, count: number): Promise<void> {
  for (let index = 0; index < count; index++) await Promise.all([q.kv.increment("n"), q.keyspace("s").put("n", "")]);
}

/** `prepare` runs before the client writes, and returns the function that replaces the cluster. */
const REPLACEMENTS: {
  what: string;
  isSuccessor: boolean;
  prepare(cluster: VirtualCluster): Promise<() => Promise<unknown>>;
}[] = [
  { what: "an empty cluster of the same name", isSuccessor: false, prepare: async (all) => () => startEmpty(all) },
  {
    what: "an empty cluster of another name",
    isSuccessor: false,
    prepare: async (cluster) => () => startEmpty(cluster, { cluster: "staging" }),
  },
  {
    what: "a busy cluster",
    isSuccessor: false,
    prepare: async (cluster) => () => startEmpty(cluster).then(() => write(cluster.connect(), 100)),
  },
  { what: "an old copy of its folders", isSuccessor: false, prepare: async (cluster) => copyFolders(cluster) },
  {
    what: "a cluster whose tokens were raised too little",
    isSuccessor: false,
    prepare: async (cluster) => () => startEmpty(cluster).then(() => raiseTokens(cluster, 1)),
  },
  {
    what: "a copy for staging, restored while its own cluster ran",
    isSuccessor: false,
    async prepare(cluster) {
      const [restore, wallMs] = [await backUp(cluster), cluster.node(1).clocks.wallMs()];
      return () => restore("staging", wallMs);
    },
  },
  { what: "a restore of an old backup", isSuccessor: true, prepare: backUp },
  {
    what: "a later restore under another name",
    isSuccessor: true,
    prepare: (cluster) => backUp(cluster).then((restore) => () => restore("rescued")),
  },
  {
    what: "a cluster whose tokens were raised above a small number",
    isSuccessor: true,
    prepare: async (cluster) => () => startEmpty(cluster).then(() => raiseTokens(cluster, 914)),
  },
];

for (const { what, isSuccessor, prepare } of REPLACEMENTS)
  test(`a client ${isSuccessor ? "continues in" : "refuses, until its tokens are raised,"} ${what}`, async (t) => {
    const cluster = await startCluster(t, { nodes: 1 });
    const { world } = cluster;
    const q = connectWithWarnings(cluster);
    await write(q, 1);
    const replace = await prepare(cluster);
    await write(q, 20);
    const before = await takeToken(q);
    await world.sleep(100);
    q.process.stop();
    await replace();
    await world.sleep(1_000);
    q.process.resume();
    await world.sleep(100);
    if (!isSuccessor) {
      const startMs = world.nowMs;
      for (const call of [() => q.kv.increment("n"), () => q.keyspace("s").put("n", ""), () => takeToken(q)])
        await assert.rejects(call, REFUSAL);
      for (const level of ["linearizable", "stale"] as const) await assert.rejects(q.kv.get("n", { level }), REFUSAL);
      assert.ok(world.nowMs - startMs < 1_000, "the calls fail at once");
      await raiseTokens(cluster);
    }
    await write(q, 1);
    assert.ok((await takeToken(q)) > before);
    const kinds = q.warnings.map((line) => /refuses cluster|has a successor/u.exec(line)?.[0]);
    assert.deepEqual(kinds, isSuccessor ? ["has a successor"] : ["refuses cluster", "has a successor"]);
  });

for (const how of ["emptied", "rolled back"])
  test(`if the cluster is ${how}, followers, leaders and workers wait, and continue after a raise`, async (t) => {
    const cluster = await startCluster(t, { nodes: 1 });
    const { world } = cluster;
    const [watcher, worker] = [connectWithWarnings(cluster), connectWithWarnings(cluster)];
    await write(worker, 1);
    const replace = how === "emptied" ? () => startEmpty(cluster) : copyFolders(cluster);
    await write(worker, 20);
    const [map, log] = [await watcher.kv.follow("n"), [] as unknown[]];
    const held = await worker.lock.acquire("held");
    const stop = new AbortController();
    const running = [
      jobQueue(worker, "jobs").work(() => void log.push("works"), { signal: stop.signal }),
      whileLeader(
        worker,
        "boss",
        (signal) => (log.push("leads"), new Promise((end) => signal.addEventListener("abort", end))),
        { signal: stop.signal },
      ),
    ];
    await world.until(() => log.length === 1);
    await replace();
    await world.until(() => watcher.warnings.length > 0 && held.signal.aborted, 12_000);
    const other = cluster.connect();
    await write(other, 100);
    await jobQueue(other, "jobs").add("job");
    await world.sleep(40_000);
    assert.deepEqual([map.get("n")?.text, log], ["21", ["leads"]]);
    await raiseTokens(cluster);
    await other.kv.put("n", "new");
    await world.until(() => map.get("n")?.text === "new" && log.length === 3, 30_000);
    stop.abort();
    await Promise.all(running);
  });

test("a client notices that only a keyed group was rolled back, and continues when the right folders are back", async (t) => {
  const cluster = await startCluster(t, { nodes: 1 });
  const space = connectWithWarnings(cluster).keyspace("s");
  await space.put("n", "old");
  const putBackOld = copyFolders(cluster);
  await space.put("n", "new");
  const putBackNew = copyFolders(cluster);
  await putBackOld();
  await assert.rejects(space.get("n"), { code: "WRONG_CLUSTER", message: /old copy/u });
  await putBackNew();
  assert.equal((await space.get("n"))?.text, "new");
});

test("a successor must exceed a revision from a clock that was ahead, and the advice names a number that does", async (t) => {
  const cluster = await startCluster(t, { nodes: 1 });
  const q = connectWithWarnings(cluster);
  const restore = await backUp(cluster);
  await raiseTokens(cluster, 3e15);
  await q.kv.get("n");
  await restore();
  const { message } = await q.kv.get("n").catch((error) => error);
  await raiseTokens(cluster, Number(/--above (\d+)/u.exec(message)![1]));
  assert.ok((await takeToken(q)) > 3e15);
});

test("a node that lags, was wiped, or has formed a cluster by itself does not keep a client from the others", async (t) => {
  const cluster = await startCluster(t, { nodes: 3 });
  const { world } = cluster;
  const [odd, q] = [cluster.node(3), connectWithWarnings(cluster)];
  const others = cluster.others(odd);
  await write(q, 1);
  odd.kill();
  for (const start of [
    () => odd.start(),
    () => (odd.wipe(), void odd.launch()),
    () => (odd.wipe(), odd.start({ initialNodes: [3] })),
  ]) {
    await write(q, 5);
    await world.sleep(100);
    for (const node of others) node.kill();
    odd.kill();
    const mends = others.map((node) => world.cut([odd], [node]));
    void start();
    const reading = q.kv.get("n", { timeoutMs: 3_000 });
    await assert.rejects(reading);
    await Promise.all(others.map((node) => node.start()));
    await world.sleep(3_000);
    await write(q, 1);
    odd.kill();
    for (const mend of mends) mend();
  }
  assert.equal((await q.kv.get("n"))?.text, "19");
  assert.equal(q.warnings.filter((line) => line.includes("not a successor")).length, 1, "only the last is refused");
});

test("a rollback does not end while another group is still below what the client has seen", async (t) => {
  const cluster = await startCluster(t, { nodes: 1 });
  const q = connectWithWarnings(cluster);
  await write(q, 1);
  const putBack = copyFolders(cluster);
  await write(q, 20);
  const before = await takeToken(q);
  await cluster.world.sleep(100);
  q.process.stop();
  await putBack();
  q.process.resume();
  await assert.rejects(q.kv.get("n"), REFUSAL);
  const other = cluster.connect();
  for (let index = 0; index < 100; index++) await other.kv.increment("n");
  await cluster.node(1).restart();
  await cluster.world.sleep(3_000);
  await assert.rejects(q.keyspace("s").put("n", ""), REFUSAL);
  await raiseTokens(cluster);
  assert.ok((await takeToken(q)) > before);
});
