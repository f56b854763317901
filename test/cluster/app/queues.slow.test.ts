import assert from "node:assert/strict";
import { test } from "node:test";
import * as v from "valibot";
import { queue, room } from "@quorate/app";
import { operation } from "@quorate/kv";
import { refuse } from "@quorate/machine";
import { deleteJob, JobKeys, jobName, listJobs, listQueues, retryJob } from "@quorate/sdk";
import { oncePer } from "@quorate/sdk/client-exports";
import { startCluster } from "../virtual-cluster.ts";
import { collect, startApp } from "./app-cluster.ts";

const mails = queue({ name: "mails", job: v.string() });
const sent = room({
  name: "sent",
  state: 0,
  methods: { count: (c) => ++c.state, remind: (c, to) => c.queue(mails).add(to), refuse: () => refuse("no") },
});
const QUICK = { retryMs: 10, attemptsMax: 2, visibilityTimeoutMs: 1_000, onFailed() {} };
const countsOf = async (q) =>
  (await collect(listQueues(q.kv, {}))).map(({ waiting, failed }) => ({ waiting, failed }))[0];

function work(t, q, handle, options = {}) {
  const stop = new AbortController();
  const working = q.queue(mails).work(handle, { ...QUICK, ...options, signal: stop.signal });
  return () => (stop.abort(), working);
}

test("jobs come from clients, rooms and transactions that commit, and not before their date", async (t) => {
  const { q, world } = await startApp(t, { mails, sent });
  const dueDateMs = Math.round(q.process.clock.wallMs()) + 5_000;
  await q.queue(mails).add("client");
  await q.room(sent).at("a").remind("room");
  await q.transact((tx) => tx.queue(mails).add("later", { dueDateMs }));
  const refused = (tx) => (tx.queue(mails).add("never"), tx.room(sent).at("a").refuse());
  await assert.rejects(q.transact(refused), { code: "REFUSED" });
  await assert.rejects(
    q.transact((tx) => tx.queue({ ...mails, name: "other" }).add("")),
    /no queue "other" is deployed/,
  );
  for (const add of [
    () => q.queue(mails).add(5),
    () => q.transact((tx) => tx.queue(mails).add(5)),
    () => q.room(sent).at("a").remind(5),
  ])
    await assert.rejects(add, /job.* is invalid/);
  const seen = new Map();
  const stop = work(t, q, ({ data }) => void seen.set(data, q.process.clock.wallMs()));
  await world.until(() => seen.has("later"));
  await stop();
  assert.deepEqual([...seen.keys()], ["client", "room", "later"]);
  assert.ok(seen.get("later") > dueDateMs - 500);
});

for (const attemptsMax of [1, 2]) {
  test(`a job is done once it is completed, although attempt 1 of ${attemptsMax} then throws`, async (t) => {
    const { q, world } = await startApp(t, { mails, sent });
    let calls = 0;
    await q.queue(mails).add("ann");
    const handle = async ({ data, complete }) => {
      calls += 1;
      await complete((tx) => tx.room(sent).at(data).count());
      throw new Error("too late");
    };
    const stop = work(t, q, handle, { attemptsMax });
    await world.until(async () => (await countsOf(q)).waiting === 0);
    await stop();
    assert.deepEqual(
      [calls, await q.room(sent).at("ann").read(), await countsOf(q)],
      [1, 1, { waiting: 0, failed: 0 }],
    );
    const [ending] = await collect(q.tenants("quorate.jobs").at("mails").scan({ prefix: "" }));
    assert.ok(ending.expiresAtMs > 0, "its ending expires");
  });
}

test("an operator sees the state of each job, retries one and deletes others, but not one that runs", async (t) => {
  const { q, world } = await startApp(t, { mails, sent });
  for (const data of ["bad", "worse", "slow", "next"]) await q.queue(mails).add(data);
  let release;
  const handle = ({ data }) => (data === "slow" ? new Promise((resolve) => (release = resolve)) : assert.fail(data));
  const stop = work(t, q, handle, { attemptsMax: 1, visibilityTimeoutMs: 60_000 });
  await world.until(() => release !== undefined);
  const list = async (failed) =>
    (await collect(listJobs(q.kv, "mails", failed, {}))).map((job) => Object.values(job).join(" ").trim());
  assert.deepEqual(await list(true), ['1 failed "bad" bad', '2 failed "worse" worse']);
  assert.deepEqual(await list(false), ['3 running "slow"', '4 waiting "next"']);
  assert.deepEqual([await retryJob(q.kv, "mails", 1, {}), await retryJob(q.kv, "mails", 4, {})], [true, false]);
  assert.deepEqual(await Promise.all([2, 3, 4, 5].map((id) => deleteJob(q.kv, "mails", id, {}))), [
    "done",
    "running",
    "done",
    "absent",
  ]);
  assert.deepEqual([await list(true), await list(false)], [[], ['1 waiting "bad"', '3 running "slow"']]);
  await Promise.all([stop(), release()]);
});

test("a schedule runs once at each time in one of its processes, and repeats a run that has failed", async (t) => {
  const cluster = await startCluster(t, { nodes: 1 });
  const [stop, minutes, errors] = [new AbortController(), [], []];
  const options = {
    cron: "*/2 * * * *",
    timeZone: "UTC",
    signal: stop.signal,
    onFailed: (error) => errors.push(error.message),
  };
  const schedules = [cluster.connect(), cluster.connect()].map((q) =>
    q.schedule("report", options, () => {
      if (minutes.push(Math.round(q.process.clock.wallMs() / 60_000)) === 2) throw new Error("on purpose");
    }),
  );
  await cluster.world.until(() => minutes.length === 4, 400_000);
  stop.abort();
  await Promise.all(schedules);
  const [first, failed, repeated, last] = minutes.map((minute) => minute - minutes[0]);
  assert.deepEqual([minutes[0] % 2, first, failed, last, errors], [0, 0, 2, 4, ["on purpose"]]);
  assert.ok(repeated <= failed + 1);
  await assert.rejects(
    cluster.connect().schedule("x", { cron: "soon", timeZone: "UTC" }, () => {}),
    { message: /^schedule: the calendar/ },
  );
});

test("a due schedule runs soon after a stopping process has released its lock", async (t) => {
  const cluster = await startCluster(t, { nodes: 1 });
  const [q, stopping, stop] = [cluster.connect(), cluster.connect(), new AbortController()];
  const [lock, calendar] = ["quorate/schedules/report", { cron: "* * * * *", timeZone: "UTC" }];
  await oncePer(stopping, lock, calendar, () => undefined);
  await cluster.world.sleep(65_000 - (q.process.clock.wallMs() % 60_000));
  const held = await stopping.lock.acquire(lock);
  let runs = 0;
  const scheduled = q.schedule("report", { ...calendar, signal: stop.signal }, () => runs++);
  await cluster.world.sleep(100);
  await held.release();
  await cluster.world.until(() => runs === 1, 1_000);
  stop.abort();
  await scheduled;
});

test("jobs that one transaction has put into the queue complete each by itself", async (t) => {
  const { q, world } = await startApp(t, { mails, sent });
  const keys = new JobKeys("mails");
  await q.kv
    .transaction()
    .do(...[1, 2].map((id) => operation.put(keys.jobKey(jobName(id)), '"copied"')))
    .commit();
  let handled = 0;
  const stop = work(t, q, ({ complete }) => complete((tx) => tx.room(sent).at("all").count()).then(() => handled++));
  await world.until(() => handled === 2);
  await stop();
  assert.equal(await q.room(sent).at("all").read(), 2);
});

test("a schedule refuses options behind its function, where its signal would be ignored", async (t) => {
  const { q } = await startApp(t, { mails, sent });
  const late = { signal: AbortSignal.abort() };
  await assert.rejects(
    q.schedule("late", { cron: "* * * * *", timeZone: "UTC" }, () => undefined, late),
    {
      code: "BAD_OPTION",
    },
  );
});
