import assert from "node:assert/strict";
import { test } from "node:test";
import { queue, room, typed } from "@quorate/app";
import { operation } from "@quorate/kv";
import { deleteJob, JobKeys, jobName, jobQueue, listJobs, QUEUES_PREFIX } from "@quorate/sdk";
import { sampleRows } from "../../abridged.ts";
import { startCluster } from "../virtual-cluster.ts";
import { collect, startApp } from "./app-cluster.ts";

class Point {
  x = 1;
}
const cycle = {};
cycle.self = cycle;
const VALUES = {
  "an instance of Set": () => new Set(["ann"]),
  "an instance of Map": () => new Map(),
  "an instance of Error": () => new Error("lost"),
  "an instance of Point": () => new Point(),
  "an instance of URL": () => new URL("http://a/"),
  "a Date": () => new Date(0),
  "a typed array": () => Uint8Array.of(7),
  "a typed array or a Buffer": () => Buffer.from("a"),
  undefined: () => undefined,
  "a bigint": () => 1n,
  "a function": () => () => 1,
  NaN: () => NaN,
  "-Infinity": () => -Infinity,
  kept: () => ({
    date: new Date(0).toISOString(),
    absent: undefined,
    bare: Object.create(null),
    points: [structuredClone(new Point()), null],
    bytes: Buffer.from("a").toString("base64"),
  }),
};
const jobOf = (kind) => ({ to: [VALUES[kind]()] });
const mails = queue({ name: "mails", job: typed() });
const senders = room({
  name: "senders",
  state: 0,
  methods: { send: (c, { kind, options }) => c.queue(mails).add(jobOf(kind), options) },
});
const dataIn = async (q, name, failed = false) =>
  (await collect(listJobs(q.kv, name, failed, {}))).map(({ data }) => JSON.parse(data));
const keysIn = async (q) => (await collect(q.kv.scan({ prefix: QUEUES_PREFIX }))).map(({ key }) => key);
const sleep = (q, ms) => new Promise((resolve) => q.process.clock.after(ms, resolve));
const QUICK = { retryMs: 10, onFailed() {} };

test("all ways to add a job refuse what JSON would change, and name its place", async (t) => {
  const { q, world } = await startApp(t, { mails, senders });
  const ways = [
    { code: "BAD_OPTION", add: (kind) => q.queue(mails).add(jobOf(kind)) },
    { code: "BAD_OPTION", add: (kind) => jobQueue(q, "mails").add(jobOf(kind)) },
    { code: "BAD_OPTION", add: (kind) => q.transact((tx) => tx.queue(mails).add(jobOf(kind))) },
    { code: "REFUSED", add: (kind) => q.room(senders).at("a").send({ kind }) },
  ];
  for (const { code, add } of ways) {
    for (const kind of Object.keys(VALUES).filter((each) => each !== "kept"))
      await assert.rejects(add(kind), { code, message: new RegExp(`job\\["to"\\]\\["0"\\] is ${kind}`) });
    await add("kept");
  }
  await assert.rejects(q.queue(mails).add(cycle), { code: "BAD_OPTION", message: /circular/ });
  while ((await dataIn(q, "mails")).length < ways.length) await world.sleep(50);
  const arrived = { to: [{ date: "1970-01-01T00:00:00.000Z", bare: {}, points: [{ x: 1 }, null], bytes: "YQ==" }] };
  assert.deepEqual(await dataIn(q, "mails"), [arrived, arrived, arrived, arrived]);

  const options = { key: "k" };
  await assert.rejects(
    q.transact((tx) => tx.queue(mails).add(1, options)),
    /cannot have a key/,
  );
  await assert.rejects(q.room(senders).at("a").send({ kind: "kept", options }), /without "key" \(known are dueDateMs/);
});

test("a job is stored as it was at the call", async (t) => {
  const q = (await startCluster(t)).connect();
  const job = { to: "ann" };
  const adding = jobQueue(q, "mails").add(job);
  job.to = "ben";
  await adding;
  assert.deepEqual(await dataIn(q, "mails"), [{ to: "ann" }]);
});

test("a key names one job, waiting or failed, and leaves nothing behind", async (t) => {
  const q = (await startCluster(t)).connect();
  const jobs = jobQueue(q, "mails");
  await Promise.all([1, 2, 3].map((data) => jobs.add(data, { key: "k", delayMs: 60_000 })));
  assert.equal((await dataIn(q, "mails")).length, 1);
  await jobs.add("fails", { key: "k" });
  await jobs.add("succeeds", { key: "other" });
  assert.deepEqual(await dataIn(q, "mails"), ["fails", "succeeds"]);
  const stop = new AbortController();
  const handle = ({ data }) => (data === "fails" ? assert.fail() : stop.abort());
  await jobs.work(handle, { ...QUICK, attemptsMax: 1, signal: stop.signal });
  assert.deepEqual([await jobs.cancel("k"), await jobs.cancel("k"), await jobs.cancel("other")], [true, false, false]);
  assert.equal(await deleteJob(q.kv, "mails", await jobs.add(1, { key: "k" }), {}), "done");

  // The data of earlier releases has labels whose job is gone.
  await q.kv.delete(new JobKeys("mails").jobKey(jobName(await jobs.add(1, { key: "k" }))));
  assert.equal(await jobs.cancel("k"), false);
  assert.deepEqual(await keysIn(q), [new JobKeys("mails").counter]);
});

for (const { ending, attemptsMax, done } of [
  { ending: "succeeds", attemptsMax: 2, done: "2" },
  { ending: "throws", attemptsMax: 2, done: "1" },
  { ending: "throws", attemptsMax: 1, done: "1" },
]) {
  test(`a running job that is replaced ends with its attempt, which ${ending} as 1 of ${attemptsMax}`, async (t) => {
    const q = (await startCluster(t)).connect();
    const [jobs, stop, seen] = [jobQueue(q, "mails"), new AbortController(), []];
    await jobs.add("old", { key: "k" });
    const handle = async ({ data }) => {
      seen.push(data);
      if (data === "old") {
        seen.push(await jobs.cancel("k"));
        await jobs.add("new", { key: "k" });
        if (ending === "throws") throw new Error("on purpose");
      } else {
        seen.push((await q.kv.get(new JobKeys("mails").indexKey("k")))?.text);
        stop.abort();
      }
      return operation.increment("done");
    };
    await jobs.work(handle, { ...QUICK, attemptsMax, signal: stop.signal });
    assert.deepEqual(seen, ["old", false, "new", jobName(2)]);
    assert.equal((await q.kv.get("done")).text, done);
    assert.deepEqual(await keysIn(q), [new JobKeys("mails").counter]);
  });
}

for (const attemptsMax of sampleRows([2, 3, 5])) {
  test(`jobs that kill their process fail alone, also beside another queue, in ${attemptsMax} attempts`, async (t) => {
    const cluster = await startCluster(t);
    const q = cluster.connect();
    const added = { images: ["a", "kills", "b", "kills", "c", "d"], mails: ["e", "f"] };
    for (const [name, all] of Object.entries(added)) for (const data of all) await jobQueue(q, name).add(data);
    let [worker, deaths] = [null, 0];
    while ((await dataIn(q, "images")).length + (await dataIn(q, "mails")).length > 0) {
      if (worker?.process.isAlive !== true) {
        const own = (worker = cluster.connect({ sessionTtlMs: 1_000 }));
        const handle = async ({ data }) => {
          await sleep(own, data === "kills" ? 300 : 1_000);
          if (data !== "kills") return;
          deaths += 1;
          own.process.end();
        };
        for (const name in added)
          jobQueue(own, name)
            .work(handle, { ...QUICK, attemptsMax, concurrency: 4 })
            .catch(() => {});
      }
      await cluster.world.sleep(1_500);
    }
    worker.process.end();
    assert.deepEqual([await dataIn(q, "images", true), await dataIn(q, "mails", true)], [["kills", "kills"], []]);
    assert.ok(deaths <= 2 * attemptsMax);
  });
}

for (const failure of ["throw", "hang"]) {
  test(`jobs that only ${failure} go on running together`, async (t) => {
    const q = (await startCluster(t)).connect();
    const [jobs, stop] = [jobQueue(q, "mails"), new AbortController()];
    for (const data of [1, 2]) await jobs.add(data);
    let [running, mostRunning] = [0, 0];
    const handle = async ({ attempt }) => {
      if (attempt === 1) return failure === "throw" ? assert.fail() : new Promise(() => {});
      mostRunning = Math.max(mostRunning, ++running);
      await sleep(q, 500);
      running -= 1;
      stop.abort();
    };
    await jobs.work(handle, {
      ...QUICK,
      attemptsMax: 2,
      concurrency: 2,
      visibilityTimeoutMs: 1_000,
      signal: stop.signal,
    });
    assert.equal(mostRunning, 2);
  });
}

test("a worker gives back a claim that arrives while it doubts its session", async (t) => {
  const cluster = await startCluster(t);
  const [{ world }, q] = [cluster, cluster.connect({ sessionTtlMs: 1_000 })];
  const [jobs, stop] = [jobQueue(q, "mails"), new AbortController()];
  for (const data of ["delays", "waits"]) await jobs.add(data);
  const beganMs = world.nowMs;
  let attempts = 0;
  const handle = ({ data, attempt }) => {
    if (data === "delays") return world.time.after(1_000, world.delay(cluster.nodes, [q], 1_000, { isOneWay: true }));
    attempts = attempt;
    stop.abort();
  };
  await jobs.work(handle, { ...QUICK, concurrency: 2, signal: stop.signal });
  assert.equal(attempts, 1);
  assert.ok(world.nowMs < beganMs + 10_000, "it does not wait for the visibility timeout");
});
