/** Several workers on one queue: keys, deploys, and workers that sleep. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { queue, typed } from "@quorate/app";
import { dueMark, JobKeys, jobName, operation } from "@quorate/kv";
import { jobQueue } from "../../../packages/sdk/src/recipes/index.ts";
import { startCluster, type VirtualClient } from "../../cluster/virtual-cluster.ts";

const HOUR_MS = 3_600_000;
const KEYS = new JobKeys("jobs");

interface Run {
  readonly data: unknown;
  readonly attempt: number;
  readonly client: VirtualClient;
  end(): void;
  fail(): void;
}

/** Handlers run until the test ends them or their signal aborts, except for the job "quick". */
async function start(t) {
  const cluster = await startCluster(t, { nodes: 1, groups: 1 });
  const [{ world }, q, runs] = [cluster, cluster.connect(), [] as Run[]];
  const work = (options = {}, client = cluster.connect(), jobs = jobQueue(client, "jobs")): VirtualClient => {
    const handle = ({ data, attempt }, signal) =>
      new Promise<void>((end, reject) => {
        runs.push({ data, attempt, client, end, fail: () => reject(new Error("on purpose")) });
        signal.addEventListener("abort", () => end());
        if (data === "quick") end();
      });
    jobs
      .work(handle, { retryMs: HOUR_MS, onFailed: () => undefined, ...options })
      .catch((error) => assert.equal(error.code, "CLOSED"));
    return client;
  };
  const countCommands = async (action: () => Promise<unknown>): Promise<number> => {
    const { revision } = await q.kv.put("mark", "");
    await action();
    return (await q.kv.put("mark", "")).revision - revision;
  };
  const untilRuns = (count: number, withinMs: number) => world.until(() => runs.length >= count, withinMs);
  return { cluster, world, q, jobs: jobQueue(q, "jobs"), runs, work, countCommands, untilRuns };
}

const ENDINGS: Record<string, (run: Run) => unknown> = {
  succeeds: (run) => run.end(),
  fails: (run) => run.fail(),
  "is closed": (run) => run.client.close(),
  dies: (run) => run.client.process.end(),
  "takes too long": () => undefined,
};

for (const [ending, end] of Object.entries(ENDINGS))
  test(`the next job of a key waits until the running one ${ending}, and holds up no other job`, async (t) => {
    const { world, q, jobs, runs, work, untilRuns } = await start(t);
    for (let count = 0; count < 4; count++) work({ concurrency: 2, visibilityTimeoutMs: 20_000 });
    await jobs.add("first", { key: "a" });
    await untilRuns(1, 500);
    await jobs.add("replaced", { key: "a" });
    assert.equal(await jobs.cancel("a"), true);
    await jobs.add("last", { key: "a" });
    await jobs.add("quick", { key: "b" });
    await world.sleep(3_000);
    assert.equal(runs.length, 2);
    await end(runs[0]);
    await untilRuns(3, { dies: 12_000, "takes too long": 18_000 }[ending] ?? 500);
    runs[2].end();
    await world.sleep(500);
    assert.deepEqual(
      runs.map(({ data }) => data),
      ["first", "quick", "last"],
    );
    assert.equal((await q.kv.count({ prefix: "quorate/queues/" })).count, 1, "only the counter is left");
  });

for (const { clients, commandsPerAdd } of [
  { clients: 1, commandsPerAdd: 2.1 },
  { clients: 50, commandsPerAdd: 8 },
])
  test(`a burst of adds with one key from ${clients} clients leaves one job, and costs few commands`, async (t) => {
    const { cluster, q, countCommands } = await start(t);
    const all = Array.from({ length: clients }, () => cluster.connect());
    await Promise.all(all.map((client) => client.kv.put("session", "")));
    const add = (_, number: number) => jobQueue(all[number % clients], "jobs").add(number, { key: "a" });
    const commands = await countCommands(() => Promise.all(Array.from({ length: 50 }, add)));
    assert.ok(commands <= 50 * commandsPerAdd, `${commands} commands`);
    const { entries } = await q.kv.range({ prefix: KEYS.jobsPrefix });
    assert.equal(entries.length, 1);
    if (clients === 1) assert.equal(entries[0].text, "49", "the last call wins");
  });

test("an add that waits for its turn obeys its signal, and adds nothing", async (t) => {
  const { world, q, jobs } = await start(t);
  const stop = new AbortController();
  const earlier = Promise.all(Array.from({ length: 50 }, (_, number) => jobs.add(number, { key: "a" })));
  const aborted = jobs.add("aborted", { key: "a", signal: stop.signal });
  while ((await q.kv.get(KEYS.indexKey("a"))) === null) await world.sleep(1);
  stop.abort();
  await assert.rejects(aborted, { code: "ABORTED", outcome: "not-applied" });
  await earlier;
  assert.equal((await q.kv.range({ prefix: KEYS.jobsPrefix })).entries[0].text, "49");
});

test("after a close, a sleeping worker takes the running job without a backoff", async (t) => {
  const { world, jobs, runs, work, untilRuns } = await start(t);
  const leaving = work({}, work());
  await world.sleep(100);
  work();
  await world.sleep(100);
  await jobs.add("slow");
  await untilRuns(1, 100);
  assert.equal(runs[0].client, leaving);
  await leaving.close();
  await untilRuns(2, 100);
  assert.equal(runs[1].attempt, 2);
});

test("a job keeps the attempt whose handler has not begun, wherever a close falls", async (t) => {
  const { cluster, world, jobs, runs, work } = await start(t);
  await jobs.add("slow", { key: "a" });
  const definition = queue({ name: "jobs", job: typed() });
  for (let afterMs = 0; runs.length < 6; afterMs += 0.5) {
    const client = cluster.connect();
    work({ attemptsMax: 100 }, client, client.queue(definition));
    await world.sleep(afterMs % 40);
    await client.close();
  }
  assert.deepEqual(
    runs.map(({ attempt }) => attempt),
    [1, 2, 3, 4, 5, 6],
  );
});

test("with many idle workers, a job costs few commands, and a burst still reaches all of them", async (t) => {
  const { world, jobs, runs, work, countCommands, untilRuns } = await start(t);
  const workers = Array.from({ length: 30 }, () => work());
  const addQuickJobs = async (): Promise<void> => {
    for (let count = 0; count < 20; count++) await jobs.add("quick").then(() => world.sleep(20));
  };
  await world.sleep(500);
  assert.ok((await countCommands(addQuickJobs)) < 20 * 10);
  runs.length = 0;
  await Promise.all(workers.map(() => jobs.add("slow")));
  await untilRuns(workers.length, 1_000);
  for (const run of runs) run.end();
  await addQuickJobs();
  assert.ok((await countCommands(addQuickJobs)) < 20 * 10, "the workers have gone back to sleep");
});

test("a slow cluster wakes no sleeping worker", async (t) => {
  const { cluster, world, q, jobs, work, untilRuns } = await start(t);
  const workers = Array.from({ length: 20 }, () => work());
  await world.sleep(500);
  world.delay(cluster.nodes, workers, 150);
  for (let count = 1; count <= 10; count++) {
    await jobs.add("quick");
    await untilRuns(count, 2_000);
    assert.ok((await q.lock.describe(KEYS.seatsLock)).waiterCount >= 17, `at job ${count}`);
  }
});

for (const fault of ["stop", "end"] as const)
  test(`if the workers that watch ${fault}, a sleeping one starts new and due jobs soon`, async (t) => {
    for (const isDated of [false, true]) {
      const { world, q, jobs, work, untilRuns } = await start(t);
      const watching = [work(), work()];
      await world.sleep(100);
      work();
      await world.sleep(100);
      for (const { process } of watching) process[fault]();
      await jobs.add("quick", isDated ? { dueDateMs: Math.ceil(q.process.clock.wallMs()) + 100 } : {});
      await untilRuns(1, 1_500);
    }
  });

/** Adds jobs that are due in an hour, half of them by a date. The last ones are due after `soonMs` instead. */
async function addReminders(q: VirtualClient, count: number, soonMs: readonly number[]): Promise<void> {
  const nowMs = Math.ceil(q.process.clock.wallMs());
  const operations = Array.from({ length: count }, (_, index) => {
    const name = jobName(index + 1);
    const afterMs = soonMs[count - 1 - index];
    const mark =
      afterMs === undefined && index % 2 === 0
        ? operation.put(KEYS.takenKey(name), "delayed", { ttlMs: HOUR_MS })
        : operation.put(KEYS.takenKey(name), dueMark(nowMs + (afterMs ?? HOUR_MS)));
    return [operation.put(KEYS.jobKey(name), afterMs === undefined ? '"reminder"' : '"quick"'), mark];
  });
  while (operations.length > 0)
    await q.kv
      .transaction()
      .do(...operations.splice(0, 300).flat())
      .commit();
  await q.kv.put(KEYS.counter, String(count));
}

test("what a worker reads does not grow with the jobs that are due later", async (t) => {
  const countBytes = async (reminders: number): Promise<number> => {
    const { cluster, q, jobs, work, untilRuns } = await start(t);
    await addReminders(q, reminders, [1_000, 2_000]);
    const worker = cluster.connect();
    const read = t.mock.method(worker.client, "read");
    work({}, worker);
    await jobs.add("quick");
    await untilRuns(3, 3_000);
    const replies = await Promise.all(read.mock.calls.map(async ({ result }) => result));
    return replies.reduce((sum, { bytes }) => sum + bytes.length, 0);
  };
  const [few, many] = [await countBytes(300), await countBytes(1_500)];
  assert.ok(few > 0 && many < 1.2 * few, `${few} and ${many} bytes`);
});

test("a failed job that is put back still keeps the next job of its key waiting", async (t) => {
  const { world, jobs, runs, work, untilRuns } = await start(t);
  work({ attemptsMax: 1, concurrency: 2 });
  await jobs.add("first", { key: "a" });
  await untilRuns(1, 500);
  runs[0].fail();
  await world.until(() => jobs.retryFailed());
  await untilRuns(2, 500);
  await jobs.add("second", { key: "a" });
  await world.sleep(1_000);
  assert.equal(runs.length, 2);
  runs[1].end();
  await untilRuns(3, 500);
});
