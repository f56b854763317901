/**
 * Runs random programs of the models of tables and queues twice on today's nodes: with the client of the last release, and with
 * today's. The answers must be the same, so the release is the model. QUORATE_SEED chooses other programs.
 */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import * as fc from "fast-check";
import { startTestCluster } from "quorate";
import { IS_ABRIDGED } from "../abridged.ts";
import { type Commands, stepsOf } from "../model/harness/program.ts";
import { COMMANDS as QUEUE_COMMANDS } from "../model/queues/commands.ts";
import { COMMANDS as TABLE_COMMANDS } from "../model/tables/commands.ts";
import { SEED } from "../seeded-random.ts";
import { QUEUE_APP, QueueClient } from "./clients/queue-client.ts";
import { TableClient } from "./clients/table-client.ts";
import { until } from "./processes.ts";
import { LAST_RELEASE, PRESENT, ROOT, useRelease, withoutHistory } from "./releases.ts";

/** The program has those of `commands` for which `Client` has a method. */
async function compare(t: TestContext, Client, commands: Commands, length: number): Promise<void> {
  const folder = mkdtempSync(join(ROOT, "quorate-test-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const app = join(folder, "app.mjs");
  writeFileSync(app, QUEUE_APP);
  const known = Object.fromEntries(Object.entries(commands).filter(([name]) => name in Client.prototype));
  const drawn = await fc.sample(stepsOf(known), { seed: SEED, numRuns: length, plugins: [fc.unbiased()] });
  const steps = [...drawn, { name: "end", parameters: [] }];

  const answersOf = async (library) => {
    await using cluster = await startTestCluster({ app, nodes: 1, groups: 2 });
    await using q = library.connect(cluster.endpoints);
    const client = new Client(q, library);
    const answers = [];
    for (const { name, parameters } of steps) answers.push(await client[name](...parameters).catch(describeError));
    return answers;
  };
  const releases = [useRelease(LAST_RELEASE, join(folder, "old")), PRESENT];
  const [expected, actual] = await Promise.all(releases.map(async (each) => answersOf(await each.library())));

  for (const [index, { name, parameters }] of steps.entries()) {
    const step = `step ${index} of seed ${SEED}: ${name}${fc.stringify(parameters)}`;
    assert.deepEqual({ step, answer: actual[index] }, { step, answer: expected[index] });
  }
  const failed = expected.filter((answer) => answer?.error !== undefined);
  assert.ok(failed.length < length / 2, `${failed.length} steps fail, so the program shows little`);
}

function describeError(error) {
  if (error.name !== "QuorateError") throw error;
  return { error: error.code, reason: error.reason, outcome: error.outcome };
}

test("tables answer as in the last release", { skip: withoutHistory(LAST_RELEASE) }, (t) =>
  compare(t, TableClient, TABLE_COMMANDS, IS_ABRIDGED ? 100 : 300),
);

test("workers of the last release share a queue with new ones", { skip: withoutHistory(LAST_RELEASE) }, async (t) => {
  const folder = mkdtempSync(join(ROOT, "quorate-test-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const [old, present] = [await useRelease(LAST_RELEASE, join(folder, "old")).library(), await PRESENT.library()];
  await using cluster = await startTestCluster({ nodes: 1 });
  const stop = new AbortController();
  const [running, failed] = [new Set<number>(), new Set<number>()];
  const libraries = [old, present, present, present, present, old];
  const [clients, working] = [libraries.map((library) => library.connect(cluster.endpoints)), [] as Promise<void>[]];
  const queues = libraries.map((library, index) => library.jobQueue<number>(clients[index], "shared"));
  const [busyWorkers, overlaps] = [new Set<number>(), [] as number[]];
  for (const [index, queue] of queues.entries()) {
    const handle = async ({ data }) => {
      if (running.has(data)) overlaps.push(data);
      running.add(data);
      busyWorkers.add(index);
      await until("each worker has a job", async () => busyWorkers.size === queues.length);
      running.delete(data);
      if (data % 3 === 0 && !failed.has(data) && failed.add(data)) throw new Error("on purpose");
      return [libraries[index].operation.increment(`done/${data}`)];
    };
    working.push(queue.work(handle, { signal: stop.signal, retryMs: 1, onFailed: () => undefined }));
  }
  const numbers = Array.from({ length: 30 }, (_, number) => number);
  for (const number of numbers) {
    const [one, other] = [queues[number % 2], queues[(number + 1) % 2]];
    if (number % 5 === 0) await other.add(-1, { key: `${number}`, delayMs: 3_600_000 });
    await one.add(number, number % 5 < 3 ? { key: `${number}` } : {});
  }
  const read = async (prefix: string) => (await clients[1].kv.range({ prefix })).entries;
  await until("only the counter is left", async () => (await read("quorate/queues/shared/")).length === 1);
  const done = (await read("done/")).map(({ text }) => text);
  assert.deepEqual({ done, overlaps }, { done: numbers.map(() => "1"), overlaps: [] });
  stop.abort();
  await Promise.all(working);
  await Promise.all(clients.map((client) => client.close()));
});

test("queues answer as in the last release", { skip: withoutHistory(LAST_RELEASE) }, (t) =>
  compare(t, QueueClient, QUEUE_COMMANDS, IS_ABRIDGED ? 30 : 80),
);
