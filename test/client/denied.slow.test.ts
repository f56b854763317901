import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { type Client, createClient } from "@quorate/client";
import { SESSION_MACHINE } from "@quorate/machine";
import { TestClock } from "../test-clock.ts";
import { FakeCluster } from "./fake-cluster.ts";

interface World {
  readonly clock: TestClock;
  readonly cluster: FakeCluster;
  readonly client: Client;
  /** Nodes whose tokens file lacks the token of the client. */
  readonly denying: Set<number>;
  /** How many times such nodes have refused the client. */
  refusals: number;
}

function createWorld(denying: readonly number[]): World {
  const clock = new TestClock();
  const cluster = new FakeCluster(clock, 3);
  const client = createClient({
    endpoints: cluster.endpoints,
    clock,
    seed: 7,
    dial: (endpoint, events) => {
      if (![...world.denying].some((node) => endpoint === `fake://${node}`)) return cluster.dial(endpoint, events);
      world.refusals += 1;
      clock.endOfTurn(() => events.closed({ code: "DENIED", why: "no node knows this token" }));
      return { send: () => undefined, queuedBytes: 0, close: () => undefined };
    },
  });
  const world: World = { clock, cluster, client, denying: new Set(denying), refusals: 0 };
  return world;
}

/** Starts a call. Returns its reply or the code of its error, which must come within `ms`. */
async function callWithin({ clock, client }: World, ms: number): Promise<string> {
  let outcome = "none";
  client.call("kv", new TextEncoder().encode("a")).then(
    ({ bytes }) => (outcome = new TextDecoder().decode(bytes)),
    (error: unknown) => (outcome = error instanceof QuorateError ? error.code : String(error)),
  );
  await clock.pass(ms);
  return outcome;
}

for (const stillDenying of [[], [1, 2], [2, 3]]) {
  const where = stillDenying.length === 0 ? "all nodes" : `all nodes except ${stillDenying.join(" and ")}`;
  test(`a running client reconnects after its token was missing for a minute and is back on ${where}`, async () => {
    const world = createWorld([]);
    const { clock, cluster, denying } = world;
    assert.equal(await callWithin(world, 10), "done a");
    for (const node of [1, 2, 3]) {
      denying.add(node);
      cluster.cut(node);
    }
    await clock.pass(60_000);
    assert.equal(await callWithin(world, 10), "DENIED");
    denying.clear();
    for (const node of stillDenying) denying.add(node);
    cluster.leader = [1, 2, 3].find((node) => !denying.has(node))!;
    await clock.pass(5000);
    assert.equal(await callWithin(world, 10), "done a");
  });
}

/** Makes all nodes refuse the client for a minute, from the first request to `machine` on. */
async function denyForMinute({ clock, cluster, denying }: World, machine: string): Promise<void> {
  cluster.intercept = (frame) => {
    if (frame.kind !== "call" || frame.machine !== machine) return false;
    cluster.intercept = null;
    for (const node of [1, 2, 3]) {
      denying.add(node);
      cluster.cut(node);
    }
    return true;
  };
  await clock.pass(60_000);
  assert.equal(denying.size, 3);
  denying.clear();
}

test("a client that makes no calls renews its session again once its token is back", async () => {
  const world = createWorld([]);
  const { clock, cluster, client } = world;
  await Promise.all([client.session(), clock.settle()]);
  await denyForMinute(world, SESSION_MACHINE);
  const before = cluster.frames.length;
  await clock.pass(5000);
  const frames = cluster.frames.slice(before).map(({ frame }) => frame);
  assert.ok(frames.some((frame) => frame.kind === "call" && frame.machine === SESSION_MACHINE));
});

test("a running watch continues once the token is back, and so does one that began without it", async () => {
  const world = createWorld([]);
  const { clock, cluster, client, denying } = world;
  const requests: string[] = [];
  cluster.intercept = (frame) => {
    if (frame.kind !== "watch") return false;
    requests.push(new TextDecoder().decode(frame.request));
    return true;
  };
  const startWatch = (name: string): { readonly error: QuorateError | null } => {
    const watch = { error: null as QuorateError | null };
    const events = client.watch("kv", () => new TextEncoder().encode(name))[Symbol.asyncIterator]();
    events.next().catch((error: unknown) => (watch.error = error as QuorateError));
    return watch;
  };
  const running = startWatch("running");
  await clock.pass(10);
  for (const node of [1, 2, 3]) {
    denying.add(node);
    cluster.cut(node);
  }
  await clock.pass(60_000);
  const late = startWatch("late");
  await clock.pass(10);
  assert.equal(late.error, null);
  denying.clear();
  await clock.pass(5000);
  assert.equal(running.error, null);
  assert.deepEqual(requests, ["running", "running", "late"]);
});

test("a call without a time limit gets its reply once the token is back", async () => {
  const world = createWorld([]);
  const { clock, client } = world;
  await Promise.all([client.session(), clock.settle()]);
  let reply = "none";
  const call = client.call("kv", new TextEncoder().encode("a"), { timeoutMs: 0 });
  void call.then(({ bytes }) => (reply = new TextDecoder().decode(bytes)));
  await denyForMinute(world, "kv");
  await clock.pass(5000);
  assert.equal(reply, "done a");
});

test("a call reaches the leader as soon as the leader has the token, too", async () => {
  const world = createWorld([2, 3]);
  world.cluster.leader = 2;
  const outcome = callWithin(world, 9000);
  world.clock.after(3000, () => world.denying.clear());
  assert.equal(await outcome, "done a");
});

test("while every node refuses the client, all calls fail at once, and cause few dials", async () => {
  const world = createWorld([1, 2, 3]);
  for (let count = 0; count < 1000; count++) assert.equal(await callWithin(world, 10), "DENIED");
  assert.ok(world.refusals <= 15, `${world.refusals} dials in 10 s`);
});

test("a client that every node has refused stops dialling once no call waits, so that its process can end", async () => {
  const world = createWorld([1, 2, 3]);
  assert.equal(await callWithin(world, 10), "DENIED");
  await world.clock.pass(10_000);
  const before = world.refusals;
  await world.clock.pass(60_000);
  assert.equal(world.refusals, before);
});

test("an error says whether the nodes refuse this client, or only one of its requests", async () => {
  const errorOf = async ({ client, clock }: World): Promise<unknown> => {
    const call = client.call("kv", new Uint8Array(0)).catch((error: unknown) => error);
    const [error] = await Promise.all([call, clock.pass(10)]);
    assert.ok(error instanceof QuorateError);
    return [error.code, error.detail["refused"]];
  };
  assert.deepEqual(await errorOf(createWorld([1, 2, 3])), ["DENIED", "client"]);
  const world = createWorld([]);
  world.cluster.intercept = (frame, connection) => {
    if (frame.kind !== "call" || frame.machine !== "kv") return false;
    world.cluster.refuse(connection, frame.id, { code: "DENIED" });
    return true;
  };
  assert.deepEqual(await errorOf(world), ["DENIED", undefined]);
});
