import assert from "node:assert/strict";
import { test } from "node:test";
import { election } from "@quorate/lock";
import { oncePer, whileLeader } from "../../../packages/sdk/src/recipes/index.ts";
import { startCluster } from "../../cluster/virtual-cluster.ts";

const HOLD_MS_MAX = 20_000;
const RECIPES = {
  whileLeader: (q, work, options) => whileLeader(q, "job", work, options),
  oncePer: (q, work, options) => oncePer(q, "job", 3_600_000, work, options),
  schedule: (q, work, options) => q.schedule("job", { cron: "* * * * *", timeZone: "UTC", ...options }, work),
};

/** Starts a recipe whose function never ends. Returns the signal of that function once it has begun. */
function hangIn(start, q, options): Promise<AbortSignal> {
  return new Promise((resolve, reject) => {
    start(q, (signal) => new Promise(() => resolve(signal)), options).catch(reject);
  });
}

/** Returns the lock of the running job. That of a schedule has a prefix. */
async function findJobLock(lock): Promise<string> {
  return (await lock.list()).locks.find(({ name }) => name.includes("job")).name;
}

for (const [name, start] of Object.entries(RECIPES))
  test(`${name} aborts a function that hangs beyond holdMsMax, and another process takes over`, async (t) => {
    const cluster = await startCluster(t, { nodes: 1, groups: 1 });
    const { world } = cluster;
    const hung = await hangIn(start, cluster.connect(), { holdMsMax: HOLD_MS_MAX });
    await world.sleep(HOLD_MS_MAX - 1_000);
    assert.ok(!hung.aborted);
    await world.sleep(3_000);
    assert.equal(hung.reason.reason, "lock-held-too-long");

    const stop = new AbortController();
    const rival = start(cluster.connect(), () => stop.abort(), { signal: stop.signal });
    await world.until(() => stop.signal.aborted, 1_000);
    await rival;
  });

for (const [name, start] of Object.entries(RECIPES))
  test(`${name} tells its function that the lock was revoked`, async (t) => {
    const cluster = await startCluster(t, { nodes: 1, groups: 1 });
    const signal = await hangIn(start, cluster.connect(), {});
    const { lock } = cluster.connect();
    await lock.forceRelease(await findJobLock(lock), { allHolders: true, reason: "test" });
    await cluster.world.until(() => signal.aborted, 10_000);
    assert.equal(signal.reason.reason, "lock-revoked");
  });

const campaign = async (q, work, options) => {
  const { held } = await election("job", q.client, q.lock).campaign(new Uint8Array(0), { ...options, timeoutMs: 0 });
  await work(held.signal);
};

for (const [name, start] of Object.entries({ ...RECIPES, campaign }))
  test(`with holdMsMax, ${name} has its whole time, and is told to stop a lock delay before a waiter begins`, async (t) => {
    const cluster = await startCluster(t, { nodes: 1, groups: 1 });
    const { world } = cluster;
    const rival = cluster.connect();
    // These two wait for the lock, so their deadline starts later than their request.
    const blocker = ["whileLeader", "campaign"].includes(name) ? await rival.lock.acquire("job") : null;
    const began = hangIn(start, cluster.connect(), { holdMsMax: HOLD_MS_MAX });
    if (blocker !== null) await world.sleep(HOLD_MS_MAX).then(() => blocker.release());
    const signal = await began;
    let hasPassedOn = false;
    const waiting = findJobLock(rival.lock)
      .then((lock) => rival.lock.acquire(lock, { timeoutMs: 0 }))
      .then(() => (hasPassedOn = true));
    await world.sleep(HOLD_MS_MAX - 200);
    assert.ok(!signal.aborted);
    await world.sleep(200);
    assert.equal(signal.reason?.reason, "lock-held-too-long");
    await world.sleep(800);
    assert.ok(!hasPassedOn);
    await waiting;
  });
