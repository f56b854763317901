import assert from "node:assert/strict";
import { test } from "node:test";
import { operation } from "@quorate/kv";
import { JobKeys, jobName, jobQueue, RUNS_PREFIX } from "@quorate/sdk";
import { JobCounter } from "../../../packages/server/src/observe/job-counts.ts";
import { startCluster } from "../../cluster/virtual-cluster.ts";

const NOON = Date.UTC(2030, 0, 1, 12);

async function start(t) {
  const q = (await startCluster(t)).connect();
  const counter = new JobCounter();
  const ask = async (machine, query) => (await q.client.read(machine, query)).bytes;
  return { q, count: (dateMs) => counter.count(ask, dateMs) };
}

test("a job is late once it has been there for a minute, unless it runs or is not due", async (t) => {
  const { q, count } = await start(t);
  const [jobs, keys] = [jobQueue(q, "mails"), new JobKeys("mails")];
  await jobs.add("waits");
  await q.kv.put(keys.takenKey(jobName(await jobs.add("runs"))), "");
  await jobs.add("is delayed", { delayMs: 3_600_000 });
  await jobs.add("is due soon", { dueDateMs: NOON + 30_000 });
  await q.kv.put(keys.failedKey(jobName(99)), "{}");
  const at = async (ms) => (await count(NOON + ms)).queues;
  assert.deepEqual(await at(0), [{ name: "mails", waiting: 4, late: 0, failed: 1 }]);
  await jobs.add("comes later");
  const late = [];
  for (const ms of [59_000, 60_000, 90_000, 119_000]) late.push((await at(ms))[0].late);
  assert.deepEqual(late, [0, 1, 2, 3]);
});

test("long queues are counted across pages, and foreign keys do no harm", async (t) => {
  const { q, count } = await start(t);
  const keys = new JobKeys("a");
  const names = Array.from({ length: 1_100 }, (_, index) => jobName(index + 1));
  const puts = names.flatMap((name) => [
    operation.put(keys.jobKey(name), "1"),
    operation.put(keys.takenKey(name), "due at 0"),
  ]);
  while (puts.length > 0)
    await q.kv
      .transaction()
      .do(...puts.splice(0, 500))
      .commit();
  for (const key of ["quorate/queues/a", "quorate/queues/a-b/last", `${RUNS_PREFIX}junk`]) await q.kv.put(key, "junk");
  const { queues, schedules } = await count(NOON);
  assert.deepEqual(queues, [
    { name: "a-b", waiting: 0, late: 0, failed: 0 },
    { name: "a", waiting: 1_100, late: 1_100, failed: 0 },
  ]);
  assert.equal(schedules.size, 0);
});

test("a schedule is missed a minute after its time, if nobody has run it", async (t) => {
  const { q, count } = await start(t);
  const stop = new AbortController();
  const scheduled = q.schedule("report", { cron: "0 * * * *", timeZone: "UTC", signal: stop.signal }, () => {});
  while ((await count(0)).schedules.size === 0);
  stop.abort();
  await scheduled;
  const { dateMs } = JSON.parse((await q.kv.get(`${RUNS_PREFIX}quorate/schedules/report`)).text);
  const nextMs = (Math.floor(dateMs / 3_600_000) + 1) * 3_600_000;
  assert.deepEqual([...(await count(nextMs + 59_000)).schedules], [["quorate/schedules/report", false]]);
  assert.deepEqual([...(await count(nextMs + 60_000)).schedules], [["quorate/schedules/report", true]]);
});
