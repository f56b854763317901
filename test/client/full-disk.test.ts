import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { type Client, createClient } from "@quorate/client";
import type { Reply } from "@quorate/machine";
import { TestClock } from "../test-clock.ts";
import { FakeCluster } from "./fake-cluster.ts";

interface World {
  readonly clock: TestClock;
  readonly cluster: FakeCluster;
  readonly client: Client;
  /** Whether the leader refuses all commands because its disk is full. */
  isDiskFull: boolean;
  /** A call that the log has applied before the disk was full. Its reply was lost. */
  readonly unanswered: Promise<Reply>;
}

async function startShortage(timeoutMs: number): Promise<World> {
  const clock = new TestClock();
  const cluster = new FakeCluster(clock, 1);
  const { endpoints, dial } = cluster;
  const client = createClient({ endpoints, dial, clock, seed: 7, limits: { windowMax: 10 } });
  await Promise.all([client.session(), clock.settle()]);
  cluster.losesReplies = true;
  const unanswered = call(client, "first", timeoutMs);
  await clock.settle();
  cluster.losesReplies = false;
  const world: World = { clock, cluster, client, isDiskFull: true, unanswered };
  cluster.intercept = (frame, connection) => {
    if (frame.kind !== "call" || !world.isDiskFull) return false;
    cluster.refuse(connection, frame.id, { code: "DISK_FULL" });
    return true;
  };
  return world;
}

function call(client: Client, text: string, timeoutMs: number): Promise<Reply> {
  return client.call("kv", new TextEncoder().encode(text), { timeoutMs });
}

/** Advances the clock by `ms`, and returns the error of the call that ends in this time. */
async function errorWithin(clock: TestClock, ms: number, failing: Promise<Reply>): Promise<QuorateError> {
  const [error] = await Promise.all([failing.catch((reason: unknown) => reason), clock.pass(ms)]);
  assert.ok(error instanceof QuorateError);
  return error;
}

test("after a disk shortage, a call with an unknown outcome does not block later calls", async () => {
  const world = await startShortage(500);
  const { clock, client } = world;
  assert.equal((await errorWithin(clock, 500, world.unanswered)).outcome, "unknown");
  await clock.pass(3000);
  world.isDiskFull = false;
  await clock.pass(1000);
  for (let count = 1; count <= 20; count++) await Promise.all([call(client, String(count), 1000), clock.pass(1000)]);
});

test("during a disk shortage, settle waits until the log can answer", async () => {
  const world = await startShortage(500);
  const { clock, client } = world;
  const { request } = await errorWithin(clock, 500, world.unanswered);
  const settled = client.settle(request!);
  await clock.pass(3000);
  world.isDiskFull = false;
  await clock.pass(1000);
  assert.equal((await settled).outcome, "applied");
});

test("if a call is sent again during a disk shortage, its caller gets the reply afterwards", async () => {
  const world = await startShortage(10_000);
  const { clock, cluster } = world;
  cluster.cut(1);
  await clock.pass(3000);
  world.isDiskFull = false;
  await clock.pass(1000);
  assert.equal(new TextDecoder().decode((await world.unanswered).bytes), "done first");
  assert.deepEqual(cluster.applied, ["first"]);
});

test("during a disk shortage, new calls fail with DISK_FULL at once", async () => {
  const { clock, client, unanswered } = await startShortage(500);
  await errorWithin(clock, 3000, unanswered);
  const error = await errorWithin(clock, 0, call(client, "second", 10_000));
  assert.deepEqual([error.code, error.outcome], ["DISK_FULL", "not-applied"]);
});

test("a renewal that waits for disk space holds back no calls, even after the session's lifetime", async () => {
  const world = await startShortage(500);
  const { clock, client } = world;
  world.isDiskFull = false;
  await errorWithin(clock, 600, world.unanswered);
  world.isDiskFull = true;
  await clock.pass(15_000);
  for (let count = 0; count < 30; count++) {
    const error = await errorWithin(clock, 600, call(client, "second", 600));
    assert.match(error.message, /was refused/u);
  }
});

test("after a disk shortage, a read without an answer does not blame the disk", async () => {
  const world = await startShortage(500);
  const { clock, cluster, client } = world;
  await errorWithin(clock, 3000, world.unanswered);
  world.isDiskFull = false;
  await clock.pass(1000);
  cluster.intercept = ({ kind }) => kind === "read";
  const error = await errorWithin(clock, 500, client.read("kv", new Uint8Array(), { timeoutMs: 500 }));
  assert.equal(error.code, "DEADLINE", error.message);
});
