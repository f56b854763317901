import assert from "node:assert/strict";
import { test } from "node:test";
import { compare, KvError, operation } from "@quorate/kv";
import { Fence } from "@quorate/lock";
import { jobQueue, oncePer, whileLeader } from "../../../packages/sdk/src/recipes/index.ts";
import { startCluster } from "../../cluster/virtual-cluster.ts";

const CALLS = {
  withLock: (q, work) => q.lock.withLock("a", work),
  semaphore: (q, work) => q.lock.withLock("a", work, { permits: { take: 1, of: 2 } }),
  oncePer: (q, work) => oncePer(q, "a", 60_000, work),
  whileLeader: (q, work) => whileLeader(q, "a", work),
  fence: (_q, work) => new Fence().run(1, work),
};
const takeAway = (q) => q.lock.forceRelease("a", { now: true, reason: "" });

test("a refusal inside the function keeps its class and fields, but not its outcome", async (t) => {
  const q = (await startCluster(t)).connect();
  for (const [name, call] of Object.entries(CALLS)) {
    const error = await call(q, () => q.kv.put("k", "text").then(() => q.kv.increment("k"))).catch((thrown) => thrown);
    assert.ok(error instanceof KvError, name);
    assert.deepEqual([error.code, error.refusal], [error.cause.code, "NOT_A_NUMBER"], name);
    assert.deepEqual([error.outcome, error.cause.outcome], ["applied", "not-applied"], name);
    const own = new Error("the user's own");
    await assert.rejects(
      call(q, () => Promise.reject(own)),
      (thrown) => thrown === own,
    );
  }
});

test("a lock or a cluster that is lost under the function gives the outcome applied", async (t) => {
  const cluster = await startCluster(t);
  const q = cluster.connect();
  for (const call of [CALLS.withLock, CALLS.semaphore, CALLS.oncePer])
    await assert.rejects(
      call(q, () => takeAway(q)),
      { code: "LOCK_LOST", outcome: "applied" },
    );
  await assert.rejects(
    CALLS.oncePer(q, () => cluster.world.cut(q, cluster.nodes)),
    { outcome: "applied" },
  );
});

test("a loop whose client is closed reports not-applied only if its function has never run", async (t) => {
  const cluster = await startCluster(t);
  await jobQueue(cluster.connect(), "jobs").add(1);
  for (const loop of [
    CALLS.whileLeader,
    (q, work) => jobQueue(q, "jobs").work(work, { onFailed: () => undefined }),
    (q, work) => q.schedule("s", { cron: "* * * * *", timeZone: "UTC", onFailed: () => undefined }, work),
  ]) {
    const q = cluster.connect();
    await assert.rejects(
      loop(q, () => q.close()),
      { code: "CLOSED", outcome: "applied" },
    );
    await assert.rejects(loop(q, assert.fail), { code: "CLOSED", outcome: "not-applied" });
  }
});

test("a sleeping schedule ends with its client", async (t) => {
  const cluster = await startCluster(t, { nodes: 1 });
  const [{ world }, q] = [cluster, cluster.connect()];
  const sleeping = q.schedule("night", { cron: "0 3 1 1 *", timeZone: "UTC" }, assert.fail);
  const ended = assert.rejects(sleeping, { code: "CLOSED", outcome: "not-applied" });
  await world.sleep(1_000);
  const closedMs = world.nowMs;
  await Promise.all([q.close(), ended]);
  assert.ok(world.nowMs < closedMs + 1_000);
});

test("onFailed never hears not-applied of a function that has run", async (t) => {
  const cluster = await startCluster(t, { nodes: 1 });
  const aborted = (signal) => new Promise((resolve) => signal.addEventListener("abort", resolve));
  const endings = {
    "throws a refusal": (q) => q.kv.put("k", "text").then(() => q.kv.increment("k")),
    "returns at a close": (q, signal) => (void q.close(), aborted(signal)),
    "throws at a close": (q, signal) => (void q.close(), signal.throwIfAborted()),
    "is late": (_q, signal) => aborted(signal).then(() => signal.throwIfAborted()),
  };
  for (const [name, end] of Object.entries(endings)) {
    const q = cluster.connect();
    await jobQueue(q, name).add(1);
    const { outcome } = await new Promise<Error & { outcome?: string }>((onFailed) => {
      const options = { onFailed, attemptsMax: 1, visibilityTimeoutMs: 1_000 };
      jobQueue(q, name)
        .work((_, signal) => end(q, signal), options)
        .catch((error) => assert.equal(error.code, "CLOSED"));
    });
    assert.equal(outcome, "applied", name);
  }
});

test("an old holder cannot write between the next holder's read and write", async (t) => {
  const q = (await startCluster(t)).connect();
  const old = await q.lock.acquire("a");
  await takeAway(q);
  const next = await q.lock.acquire("a");
  const write = q.kv.transaction().when(compare.lockHeld("a", old.token)).do(operation.put("k", "late"));
  assert.equal((await write.commit()).succeeded, false);

  let highestToken = 0;
  const fence = new Fence({ persist: async (token) => void (highestToken = token) });
  await fence.run(next.token, () => q.kv.get("k"));
  const restarted = new Fence({ highestToken });
  for (const each of [fence, restarted])
    await assert.rejects(each.run(old.token, assert.fail), { code: "FENCED", outcome: "not-applied" });
});
