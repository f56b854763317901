import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { keyed } from "@quorate/keyed";
import { DELETE_STATE, fromReducer } from "@quorate/machine";
import { sampleRows } from "../abridged.ts";
import { startCluster, type VirtualCluster } from "./virtual-cluster.ts";

const KIB = 1024;
const MIB = 1024 * KIB;
const VALUE = new Uint8Array(20 * KIB);

const notes = keyed(
  fromReducer<string, string | null, null>({
    name: "notes",
    version: 1,
    dates: true,
    initial: "",
    apply: (_state, text) => [text ?? DELETE_STATE, null],
  }),
);

async function startOnDisks(context: TestContext, bytesMax: number): Promise<VirtualCluster> {
  const cluster = await startCluster(context, { machines: [notes], groups: 2 });
  for (const { disk } of cluster.nodes) disk.memory.bytesMax = bytesMax;
  return cluster;
}

const codeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => "",
    (error) => error.code,
  );

for (const kind of sampleRows(["kv", "keyspace"] as const)) {
  test(`overwrites in a ${kind} never fill a small disk, because history and log give way`, async (context) => {
    const cluster = await startOnDisks(context, 5 * MIB);
    const q = cluster.connect();
    const store = kind === "kv" ? q.kv : q.keyspace("files");
    for (let write = 0; write < 400; write++) await store.put(`key ${write % 10}`, VALUE);
    assert.match(cluster.nodes.flatMap(({ warnings }) => warnings).join(), /history of .* was shortened/u);
    for (const node of cluster.nodes) assert.equal(node.assembled.status().diskFull, 0);
  });
}

test("a history that fits on the disks is kept whole", async (context) => {
  const { kv } = (await startOnDisks(context, 20 * MIB)).connect();
  for (let write = 0; write < 60; write++) await kv.put("key", VALUE);
  assert.equal((await kv.status()).compactedTo, 0);
});

test("a machine whose `history` throws is reported, and stops no node", async (context) => {
  const broken: typeof notes = {
    ...notes,
    create: (...args) => Object.assign(notes.create(...args), { history: () => assert.fail("no history") }),
    restore: (...args) => {
      const restore = notes.restore(...args);
      return {
        push: (chunk) => restore.push(chunk),
        end: () => Object.assign(restore.end(), { history: () => assert.fail("no history") }),
      };
    },
  };
  const faults: string[] = [];
  const onMachineFault = (_group: number, { during }: { during: string }): void => void faults.push(during);
  const cluster = await startCluster(context, { machines: [broken], hooks: { onMachineFault } });
  for (const { disk } of cluster.nodes) disk.memory.bytesMax = 20 * MIB;
  const room = cluster.connect().keyed(notes).at("a");
  await room.call("before");
  await cluster.world.sleep(2_000);
  await room.call("after");
  assert.deepEqual([...new Set(faults)], ["history"]);
});

test("if not even a session can be stored, a new client reads DISK_FULL", async (context) => {
  const cluster = await startOnDisks(context, 6 * MIB);
  const { kv } = cluster.connect();
  await kv.put("key", "1");
  for (const { disk } of cluster.nodes) disk.fill({ freeBytes: 0, copiesOnWrite: true });
  await codeOf(kv.put("key", "2", { timeoutMs: 500 }));
  assert.equal(await codeOf(cluster.connect().kv.delete("key", { timeoutMs: 2_000 })), "DISK_FULL");
});

test("when data fills all disks, leaders and locks stay, and deletes are taken until writes resume", async (context) => {
  const cluster = await startOnDisks(context, 6 * MIB);
  const q = cluster.connect();
  const room = q.keyed(notes).at("a");
  await room.call("some text");
  for (const key of ["a", "z"]) await q.keyspace("files").put(key, "1");
  const held = await q.lock.acquire("job");
  const codes = new Set<string>();
  let keys = 0;
  // A checkpoint may free some segments after the first refusals.
  for (let refusals = 0; refusals < 3;) {
    const results = await Promise.all(Array.from({ length: 10 }, () => codeOf(q.kv.put(`key ${keys++}`, VALUE))));
    for (const code of results) codes.add(code);
    refusals = results.includes("") ? 0 : refusals + 1;
    if (refusals > 0) await cluster.world.sleep(2_000);
  }
  assert.deepEqual([...codes], ["", "DISK_FULL"]);
  const ballots = (): number[] => cluster.nodes.map((node) => node.replica()!.state().ballot);
  const before = ballots();
  await cluster.world.sleep(30_000);
  assert.deepEqual(ballots(), before, "the leadership stays");
  assert.equal(held.state, "held");
  await held.release();
  assert.deepEqual((await q.lock.list({ prefix: "job" })).locks, []);

  const operator = cluster.connect();
  assert.equal(await codeOf(operator.kv.put("small", "1")), "DISK_FULL");
  assert.equal(await codeOf(operator.keyed(notes).at("a").call("a much longer text")), "DISK_FULL");
  await operator.keyed(notes).at("a").call("less");
  await operator.keyed(notes).at("a").call(null);
  assert.equal((await operator.keyspace("files").deleteRange({ prefix: "" })).count, 2);
  await operator.kv.deleteRange({ prefix: "key " });
  await cluster.world.until(async () => (await codeOf(operator.kv.put("new", VALUE))) === "");
  for (let write = 0; write < 60; write++)
    await cluster.world.until(async () => (await codeOf(operator.kv.put(`new ${write}`, VALUE))) === "");
});
