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
