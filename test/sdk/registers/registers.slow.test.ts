import assert from "node:assert/strict";
import { test } from "node:test";
import { registers } from "@quorate/sdk";
import { decodeMarker, encodeMarker, renewedMarker, voidFromOf } from "../../../packages/sdk/src/registers/marker.ts";
import { backUp, restore } from "../../../sim/src/campaign/scenarios/registers/restore.ts";
import { startCluster } from "../../cluster/virtual-cluster.ts";

const KEYS = "quorate/registers/carts/keys/";
const MARKER = "quorate/registers/carts/marker";

/** Three stores of one node each. A user is a set of connections. */
async function setUp(t, { isRepaired = true, ...options } = {}) {
  const x = await startCluster(t, { nodes: 1, cluster: "x", ...options });
  const { world } = x;
  const others = await Promise.all(
    ["y", "z"].map((cluster) => startCluster(t, { nodes: 1, cluster, world, ...options })),
  );
  const clusters = [x, ...others];
  const user = () => {
    const stores = clusters.map((cluster) => cluster.connect({ onWarning: () => undefined }));
    const cut = (...indexes) =>
      world.cut(
        stores,
        indexes.flatMap((index) => clusters[index].nodes),
      );
    return Object.assign(registers({ name: "carts", stores }), { stores, cut });
  };
  const ann = user();
  if (isRepaired) await ann.repair();
  const valuesOf = (key) =>
    Promise.all(clusters.map(async (cluster) => (await cluster.connect().kv.get(KEYS + key))?.text.slice(41) ?? null));
  return { world, clusters, user, ann, valuesOf };
}

test("new stores count after a repair without a pause; then values are written, read and deleted", async (t) => {
  const { world, ann, valuesOf } = await setUp(t, { isRepaired: false });
  await assert.rejects(ann.put("k", "v"), { code: "NO_QUORUM", outcome: "not-applied", message: /repair\(\)/ });
  assert.deepEqual(await ann.repair(), { keys: 0, copied: 0, refilled: 3 });
  assert.ok(world.nowMs < 5000);
  assert.equal(await ann.get("k"), null);
  const { version } = await ann.put("k", Uint8Array.of(0, 255));
  assert.deepEqual(await ann.get("k"), { key: "k", value: Uint8Array.of(0, 255), version });
  await ann.put("k", "");
  assert.equal((await ann.get("k")).text, "");
  await ann.delete("k");
  assert.equal(await ann.get("k"), null);
  await ann.flush();
  assert.deepEqual(await valuesOf("k"), ["-", "-", "-"]);
});

test("a put takes two round trips and a get one, also while a store is silent", async (t) => {
  const { world, clusters, ann } = await setUp(t);
  world.delay(
    ann.stores,
    clusters.flatMap(({ nodes }) => nodes),
    40,
  );
  ann.cut(1);
  const timeOf = async (call) => -world.nowMs + (await call().then(() => world.nowMs));
  assert.ok((await timeOf(() => ann.put("k", "v"))) < 2.3 * 80);
  assert.ok((await timeOf(() => ann.get("k"))) < 1.2 * 80);
});

test("with W = 1 both sides of a cut write, the later clock wins, and a repair makes the stores equal", async (t) => {
  const { world, ann, user, valuesOf } = await setUp(t);
  const ben = user();
  const one = { w: 1, r: 1, timeoutMs: 200 };
  await ann.put("gone", "old", { w: 3 });
  ann.cut(1, 2);
  ben.cut(0);
  await assert.rejects(ann.put("k", "no", { timeoutMs: 200 }), { code: "NO_QUORUM", detail: { stores: "2,3" } });
  await ben.put("k", "earlier", one);
  await ann.put("k", "later", one);
  await ann.delete("gone", one);
  await world.sleep(500);
  assert.deepEqual(await user().repair(), { keys: 2, copied: 4, refilled: 0 });
  assert.deepEqual(await valuesOf("k"), ["=later", "=later", "=later"]);
  assert.deepEqual(await valuesOf("gone"), ["-", "-", "-"]);
});

test("a write wins over an acknowledged one whose clock was ahead", async (t) => {
  const { ann, user } = await setUp(t);
  ann.stores[0].process.clocks.jumpWallClock(1e15);
  await ann.put("k", "first");
  await user().put("k", "second");
  assert.equal((await ann.get("k")).text, "second");
});

test("a read returns a value only once W stores have it", async (t) => {
  const { ann, user } = await setUp(t);
  const [ben, cyd] = [user(), user()];
  ann.cut(1, 2);
  await assert.rejects(ann.put("k", "half", { r: 1, timeoutMs: 200 }), { code: "NO_QUORUM", outcome: "unknown" });
  ben.cut(2);
  cyd.cut(0);
  assert.equal((await ben.get("k")).text, "half");
  assert.equal((await cyd.get("k")).text, "half");
});

for (const hasMarker of [true, false])
  test(`a store that is restored ${hasMarker ? "with" : "without"} its marker counts only after a repair`, async (t) => {
    const { clusters, ann, user, valuesOf } = await setUp(t, { isRepaired: hasMarker });
    let backup = await backUp(clusters[0]);
    await ann.repair();
    // The second restore raises the revision only by the few seconds since the first.
    for (const value of ["first", "second"]) {
      const [writer, reader] = [user(), user()];
      writer.cut(2);
      reader.cut(1);
      await writer.put("k", value, { timeoutMs: 500 });
      await restore(clusters[0], backup);
      await assert.rejects(reader.get("k", { timeoutMs: 500 }), { code: "NO_QUORUM", message: /Store 1: it is new/ });
      assert.deepEqual(await ann.repair(), { keys: 1, copied: 2, refilled: 1 });
      assert.equal((await reader.get("k")).text, value);
      backup = await backUp(clusters[0]);
    }
    assert.deepEqual(await valuesOf("k"), ["=second", "=second", "=second"]);
  });

/** Starts a put that the first store acknowledges and then loses, while the second store has not got it yet. */
async function loseHalfOfWrite(t) {
  const setup = await setUp(t);
  const { world, clusters, user } = setup;
  const backup = await backUp(clusters[0]);
  const writer = user();
  await writer.put("k", "old", { w: 3 });
  writer.cut(2);
  const held = world.hold(({ from, frame }) => from === writer.stores[1] && frame?.kind === "call");
  const writing = writer.put("k", "new");
  await world.sleep(100);
  await restore(clusters[0], backup);
  return { ...setup, writer, held, writing };
}

test("a refill waits for the writes that have counted the lost store", async (t) => {
  const { world, ann, user, held, writing } = await loseHalfOfWrite(t);
  const repairing = ann.repair();
  await world.sleep(1000);
  held.end();
  await Promise.all([writing, repairing]);
  const reader = user();
  reader.cut(1);
  assert.equal((await reader.get("k")).text, "new");
});

test("a write that may have lasted longer than the pause of a refill is not acknowledged", async (t) => {
  const { writer, held, writing } = await loseHalfOfWrite(t);
  // Only the wall clock shows that a virtual machine was paused.
  writer.stores[0].process.clocks.jumpWallClock(16_000);
  held.end();
  await assert.rejects(writing, { code: "DEADLINE", outcome: "unknown" });
});

test("a refill from too few stores needs acceptLoss, and one that is restored meanwhile fails", async (t) => {
  const { world, clusters, ann, user } = await setUp(t);
  const backups = await Promise.all(clusters.map(backUp));
  await ann.put("k", "v", { w: 3 });
  await restore(clusters[0], backups[0]);
  const ben = user();
  ben.cut(1);
  await assert.rejects(ben.repair({ timeoutMs: 200 }), { code: "NO_QUORUM", message: /needs 2 intact stores/ });
  const repairing = assert.rejects(ann.repair(), /Store 1: it was wiped or restored during the repair/);
  await world.sleep(5000);
  await restore(clusters[0], await backUp(clusters[0]));
  await repairing;
  await restore(clusters[1], backups[1]);
  await assert.rejects(ann.repair(), /--accept-loss/);
  await assert.rejects(ann.get("k"), { code: "NO_QUORUM" });
  assert.equal((await ann.repair({ acceptLoss: true })).refilled, 2);
  assert.equal((await ann.get("k")).text, "v");
});

test("a repair merges stores whose pages end at different keys", async (t) => {
  const { ann } = await setUp(t);
  await ann.put("0", "v", { w: 3 });
  const { value } = await ann.stores[0].kv.get(`${KEYS}0`);
  await Promise.all(
    Array.from({ length: 1300 }, (_, key) => ann.stores[key % 5 === 0 ? 1 : 0].kv.put(KEYS + key, value)),
  );
  assert.deepEqual(await ann.repair(), { keys: 1300, copied: 2 * 1299, refilled: 0 });
  for (const { kv } of ann.stores) assert.equal((await kv.count({ prefix: KEYS })).count, 1300);
});

test("a marker is renewed before other writes use it up, and any jump of the revision voids it", async (t) => {
  const { ann } = await setUp(t);
  const { kv } = ann.stores[0];
  const marker = decodeMarker((await kv.get(MARKER)).value, 0);
  await kv.put(MARKER, encodeMarker({ ...marker, voidFrom: 1000 }));
  await ann.get("k", { r: 3 });
  await ann.flush();
  assert.ok(decodeMarker((await kv.get(MARKER)).value, 1e9) !== null);
  const nowMs = 1.8e12;
  for (const revision of [7, 1.8e15 - 2e9, 1.8e15 - 2e7, 1.8e15, 1.8e15 + 5e9]) {
    const fresh = { ...marker, voidFrom: voidFromOf(revision, nowMs) };
    assert.ok(fresh.voidFrom > revision && fresh.voidFrom <= revision + 1e9, "a failover");
    assert.ok(revision > 1.8e15 || fresh.voidFrom <= (nowMs + 1000) * 1000, "a restore");
    assert.equal(renewedMarker(fresh, revision + 1, nowMs), null);
  }
});

test("a store that is given twice, a changed N, foreign values and bad arguments are refused", async (t) => {
  const { ann, clusters } = await setUp(t);
  const { stores } = ann;
  const bad = { code: "BAD_OPTION" };
  const twice = registers({ name: "carts", stores: [stores[0], clusters[0].connect(), stores[1]] });
  await assert.rejects(twice.put("k", "v", { w: 3, r: 3 }), { ...bad, message: /same cluster/ });
  await assert.rejects(twice.repair(), bad);
  const fewer = registers({ name: "carts", stores: stores.slice(1) });
  await assert.rejects(fewer.get("k"), { ...bad, message: /one of 3 stores/ });
  await assert.rejects(fewer.repair(), bad);
  await stores[0].kv.put(`${KEYS}foreign`, "zzz");
  await assert.rejects(ann.get("foreign", { r: 3 }), /was not written as a register/);
  for (const change of [{ name: "a/b" }, { stores: [] }, { stores: [{}] }, { w: 4 }, { r: 0 }, { W: 3 }])
    assert.throws(() => registers({ name: "carts", stores, ...change }), bad);
  for (const options of [{ w: 4 }, { r: 1.5 }, { W: 3 }, { timeoutMs: 0 }, { timeoutMs: 10_001 }])
    await assert.rejects(ann.put("k", "v", options), bad);
  await assert.rejects(ann.repair({ W: 1 }), { ...bad, message: /"w" in place of "W"/ });
  await assert.rejects(ann.get("é".repeat(500)), bad);
  await assert.rejects(ann.put("k", new Uint8Array(2 ** 20)), { code: "TOO_LARGE", outcome: "not-applied" });
  await assert.rejects(ann.put("k", "v", { signal: AbortSignal.abort() }), { code: "ABORTED", outcome: "not-applied" });
  assert.equal(await ann.get("k"), null);
});
