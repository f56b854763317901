import assert from "node:assert/strict";
import { test } from "node:test";
import { type Job, jobQueue, operation, QuorateError, type WorkOptions } from "quorate";

import { releaseTest } from "../../abridged.ts";
import { cluster, quorate } from "./shared-cluster.ts";

/** Resolves once no key of the queue is left, apart from the counter of its jobs. */
async function allDone(name: string): Promise<void> {
  const prefix = `quorate/queues/${name}/jobs/`;
  let changed = (): void => undefined;
  const jobs = await quorate.kv.follow(prefix, { onChange: () => changed() });
  while (jobs.size > 0) await new Promise<void>((resolve) => (changed = resolve));
  await jobs.close();
}

releaseTest("workers continue after an outage of the whole cluster that lasted longer than any call", async () => {
  const queue = jobQueue<string>(quorate, "patient");
  const stop = new AbortController();
  const done: string[] = [];
  const working = queue.work(({ data }) => void done.push(data), { signal: stop.signal });
  await queue.add("before");
  await allDone("patient");
  await Promise.all(cluster.nodes.map((node) => cluster.kill(node)));
  await assert.rejects(quorate.kv.get("a"), { code: "NO_REPLICA" });
  await Promise.all(cluster.nodes.map((node) => cluster.start(node)));
  await queue.add("after");
  await allDone("patient");
  stop.abort();
  await working;
  assert.deepEqual(done, ["before", "after"]);
});

test("a job that fails too often is kept apart until it is put back", async () => {
  const queue = jobQueue<string>(quorate, "broken");
  await queue.add("a");
  const stop = new AbortController();
  const attempts: number[] = [];
  const working = queue.work(
    ({ attempt }) => {
      attempts.push(attempt);
      if (attempts.length <= 2) throw new Error("no paper");
    },
    { signal: stop.signal, attemptsMax: 2, retryMs: 1, onFailed: () => undefined },
  );
  await allDone("broken");
  const [failed] = (await quorate.kv.range({ prefix: "quorate/queues/broken/failed/" })).entries;
  assert.deepEqual(JSON.parse(failed!.text), { data: "a", error: "no paper" });
  assert.equal(await queue.retryFailed(), 1);
  await allDone("broken");
  stop.abort();
  await working;
  assert.deepEqual(attempts, [1, 2, 1]);
});

test("a finished job does not run again because the disks were full for a moment", async () => {
  const diskFull = new QuorateError("DISK_FULL", "a majority of the disks is full", { outcome: "not-applied" });
  const refused = { when: () => refused, do: () => refused, commit: () => Promise.reject(diskFull) };
  let transactions = 0;
  const kv = {
    follow: quorate.kv.follow.bind(quorate.kv),
    // The first transaction takes the job, the second one removes it.
    transaction: () => (++transactions === 2 ? refused : quorate.kv.transaction()),
  } as unknown as typeof quorate.kv;
  await jobQueue<string>(quorate, "full-disk").add("a");
  const stop = new AbortController();
  const attempts: number[] = [];
  const handle = ({ attempt }: Job<string>): void => void attempts.push(attempt);
  const working = jobQueue<string>({ ...quorate, kv }, "full-disk").work(handle, { signal: stop.signal, retryMs: 1 });
  await allDone("full-disk");
  stop.abort();
  await working;
  assert.deepEqual(attempts, [1]);
});

test("a worker whose token does not allow it to take jobs ends with the refusal", async () => {
  const denied = new QuorateError("DENIED", "this token may not write", { outcome: "not-applied" });
  const stop = new AbortController();
  let attempts = 0;
  const commit = (): Promise<never> => {
    attempts += 1;
    // Ends the test if the worker tries again.
    if (attempts === 2) stop.abort();
    return Promise.reject(denied);
  };
  const refused = { when: () => refused, do: () => refused, commit };
  const kv = { follow: quorate.kv.follow.bind(quorate.kv), transaction: () => refused };
  await jobQueue<string>(quorate, "forbidden").add("a");
  const queue = jobQueue<string>({ ...quorate, kv: kv as unknown as typeof quorate.kv }, "forbidden");
  const work = queue.work(() => assert.fail("the job was taken"), { signal: stop.signal });
  await assert.rejects(work, denied);
});

test("a worker uses the defaults for options that are undefined", async () => {
  const queue = jobQueue<string>(quorate, "undefined-options");
  await queue.add("a");
  const stop = new AbortController();
  const attempts: number[] = [];
  const handle = ({ attempt }: Job<string>): void => {
    attempts.push(attempt);
    if (attempt === 1) throw new Error("try again");
    stop.abort();
  };
  const unset = { concurrency: undefined, visibilityTimeoutMs: undefined, attemptsMax: undefined, retryMs: undefined };
  await queue.work(handle, { ...unset, onFailed: undefined, signal: stop.signal } as unknown as WorkOptions);
  assert.deepEqual(attempts, [1, 2]);
});

test("jobs start in their order, a delayed one after its delay, and what is added with a job is there", async () => {
  const queue = jobQueue<string>(quorate, "ordered");
  const late = await queue.add("late", { delayMs: 3_600_000, operations: [operation.put("order/1", "waits")] });
  for (const data of ["a", "b", "c"]) await queue.add(data);
  assert.equal((await quorate.kv.get("order/1"))?.text, "waits");
  const stop = new AbortController();
  const done: string[] = [];
  const handle = async ({ data }: Job<string>): Promise<void> => {
    done.push(data);
    // The end of the delay is the end of this key.
    if (data === "c") await quorate.kv.delete(`quorate/queues/ordered/taken/${String(late).padStart(16, "0")}`);
    if (data === "late") stop.abort();
  };
  await queue.work(handle, { signal: stop.signal });
  assert.deepEqual(done, ["a", "b", "c", "late"]);
});

test("if a job gets no number, the error says that it was not added, even if the counter may have changed", async () => {
  const noAnswer = new QuorateError("DEADLINE", "no answer came", {
    outcome: "unknown",
    request: { session: 1, number: 1 },
  });
  const kv = Object.create(quorate.kv, { increment: { value: () => Promise.reject(noAnswer) } }) as typeof quorate.kv;
  const queue = jobQueue<string>({ ...quorate, kv }, "numberless");
  await assert.rejects(queue.add("lost"), { code: "DEADLINE", outcome: "not-applied", request: null, cause: noAnswer });
});

/** Works on the queue `name` until it is empty. Returns the messages of the failures. */
async function drain(
  name: string,
  handle: (job: Job<unknown>) => unknown,
  options: WorkOptions = {},
): Promise<string[]> {
  const stop = new AbortController();
  const failures: string[] = [];
  const onFailed = ({ message }: Error): void => void failures.push(message);
  const working = jobQueue(quorate, name).work(handle, { retryMs: 1, onFailed, ...options, signal: stop.signal });
  await Promise.race([allDone(name), working]);
  stop.abort();
  await working;
  return failures;
}

test("a job runs once whatever it returns, and the operations among it are applied", async () => {
  const count = operation.increment("returned");
  const lookalike = { command: { kind: "delete", key: "a" } };
  const values = [null, 0, true, "sent", { id: 1 }, new Response(""), [{ id: 1 }], lookalike, count, [count, false]];
  for (const index of values.keys()) await jobQueue(quorate, "values").add(index);
  const ran: unknown[] = [];
  assert.deepEqual(await drain("values", ({ data }) => (ran.push(data), values[data as number])), []);
  assert.deepEqual(ran, [...values.keys()]);
  assert.equal((await quorate.kv.get("returned"))?.text, "2");
});

test("jobs that are not JSON, or fail in ways that are hard to store, are kept whole and stop no worker", async () => {
  const prefix = "quorate/queues/odd/";
  const stored = new Map<string, Uint8Array>([
    ["0000000000000001", new TextEncoder().encode("{broken")],
    ["0000000000000002", Uint8Array.of(0xff)],
    ["0000000000000003", new TextEncoder().encode(JSON.stringify("é".repeat((1 << 19) - 1)))],
    ["by hand", new TextEncoder().encode('{"a":1}')],
  ]);
  for (const [name, value] of stored) await quorate.kv.put(`${prefix}jobs/${name}`, value);
  const handle = ({ data }: Job<unknown>): never => {
    if (typeof data === "string") throw Object.create(null);
    Object.assign(data as object, { data });
    throw new Error("x".repeat(5 << 20));
  };
  const failures = await drain("odd", handle, { attemptsMax: 2 });
  assert.equal(failures.filter((message) => message.includes("is not JSON")).length, 2);
  assert.equal(failures.length, 6);
  assert.equal(await jobQueue(quorate, "odd").retryFailed(), 4);
  for (const [name, value] of stored)
    assert.equal(Buffer.compare((await quorate.kv.get(`${prefix}jobs/${name}`))!.value, value), 0, name);
  assert.deepEqual((await quorate.kv.range({ prefix: `${prefix}failed` })).entries, []);
});

test("an onFailed that rejects is reported as a warning", async () => {
  await jobQueue(quorate, "careless").add("a");
  const warned = new Promise<Error>((resolve) => process.once("warning", resolve));
  const onFailed = (() => Promise.reject(new Error("no logger"))) as () => void;
  await drain("careless", () => assert.fail("no paper"), { attemptsMax: 1, onFailed });
  assert.equal((await warned).message, "no logger");
});
