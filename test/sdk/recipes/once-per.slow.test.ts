import assert from "node:assert/strict";
import { test } from "node:test";
import { connect, oncePer, type Quorate, QuorateError, startTestCluster } from "quorate";

import { quorate as command } from "../../quorate/command.ts";
import { ClientProcess } from "./client-process.ts";
import { FakeLock } from "./fake-lock.ts";

const HOUR_MS = 3_600_000;

test("a job runs once per period over all machines, and again if the machine that ran it died", async () => {
  await using cluster = await startTestCluster({ nodes: 1, groups: 1 });
  await using first = connect(cluster.endpoints);
  await using second = connect(cluster.endpoints);
  const hanging = `await quorate.oncePer(q, "report", ${HOUR_MS}, () => {
    console.log("runs");
    return new Promise(() => setInterval(() => undefined, 1_000));
  });`;
  await using dying = new ClientProcess(cluster.endpoints, hanging);
  assert.equal(await dying.line(), "runs");
  let runs = 0;
  const attempt = (quorate = first): Promise<boolean> =>
    oncePer(quorate, "report", HOUR_MS, () => {
      runs++;
    });
  assert.equal(await attempt(), false, "another machine runs it");
  await dying.kill();
  while (!(await attempt()));
  assert.equal(runs, 1);
  assert.deepEqual(await Promise.all([attempt(), attempt(second)]), [false, false]);
  const run = ["lock", "run", "report", "--once-per", "1h", "--endpoints", cluster.endpoints.join(","), "--", "false"];
  const { code, stderr } = await command(run);
  assert.equal(code, 0);
  assert.match(stderr, /report has already run in this period/);
});

test("a job does not start if its lock is lost while the cluster says when the last run was", async () => {
  const lock = new FakeLock();
  const read = (): Promise<object> => {
    lock.become("lost");
    return Promise.resolve({ entry: null, logTimeMs: 0 });
  };
  const quorate = { kv: { read }, lock: { tryAcquire: () => Promise.resolve(lock) } } as unknown as Quorate;
  assert.equal(await oncePer(quorate, "report", HOUR_MS, () => assert.fail("it runs without a lock")), false);
});

test("a run is recorded once there is disk space again, but not after its lock is lost", async () => {
  const diskFull = new QuorateError("DISK_FULL", "a majority of the disks is full", { outcome: "not-applied" });
  const runOnce = (answers: (() => Promise<object>)[], lock: FakeLock): Promise<boolean> => {
    const transaction = { when: () => transaction, do: () => transaction, commit: () => answers.shift()!() };
    const kv = { read: () => Promise.resolve({ entry: null, logTimeMs: 0 }), transaction: () => transaction };
    const quorate = { kv, lock: { tryAcquire: () => Promise.resolve(lock) } } as unknown as Quorate;
    return oncePer(quorate, "report", HOUR_MS, () => undefined);
  };
  const refuse = (): Promise<object> => Promise.reject(diskFull);
  assert.equal(await runOnce([refuse, () => Promise.resolve({ succeeded: true })], new FakeLock()), true);
  const lost = new FakeLock();
  const loseLock = (): Promise<object> => {
    lost.become("lost");
    return refuse();
  };
  await assert.rejects(runOnce([loseLock], lost), { code: "DISK_FULL", outcome: "applied", cause: diskFull });
});
