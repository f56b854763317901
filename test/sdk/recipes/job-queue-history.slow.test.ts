import assert from "node:assert/strict";
import { test } from "node:test";
import { lowerKnobs } from "@quorate/base";
import { jobQueue } from "@quorate/sdk";
import { startCluster } from "../../cluster/virtual-cluster.ts";

test("failed jobs are all put back, also if that takes more writes than the history keeps", async (t) => {
  t.after(lowerKnobs({ "kv.historyRevisionsMax": 2, "kv.pageKeysMax": 8 }));
  const cluster = await startCluster(t);
  const queue = jobQueue(cluster.connect(), "mail");
  for (let index = 0; index < 20; index++) await queue.add(index);
  const stop = new AbortController();
  let failed = 0;
  const onFailed = () => ++failed === 20 && stop.abort();
  await queue.work(() => Promise.reject(new Error("no")), { attemptsMax: 1, onFailed, signal: stop.signal });
  assert.equal(await queue.retryFailed(), 20);
});

test("a worker does not try to take a job that it is running, although its watch lags", async (t) => {
  const cluster = await startCluster(t);
  const client = cluster.connect();
  const queue = jobQueue(client, "mail");
  for (let index = 0; index < 30; index++) await queue.add(index);
  const transactions = t.mock.method(client.kv, "transaction");
  const stop = new AbortController();
  let done = 0;
  const handle = async () => {
    await cluster.world.sleep(done % 7);
    if (++done === 30) stop.abort();
  };
  await queue.work(handle, { concurrency: 3, signal: stop.signal });
  assert.equal(transactions.mock.callCount(), 2 * 30, "one takes each job, and one ends it");
});
