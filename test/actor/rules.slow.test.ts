import assert from "node:assert/strict";
import { test } from "node:test";
import { leasedRunsOf } from "@quorate/base";
import { actorsMachine } from "@quorate/sdk";
import { RESULT_LIFETIME_MS } from "../../packages/actor/src/machine/results.ts";
import { COUNTER, SESSION_MS, setUp } from "./setup.ts";

test("Q1: another worker takes over within the session lifetime, with the state and a higher token", async (t) => {
  const tokens = [];
  const { world, startWorker, startCaller } = await setUp(t, { load: (_, { token }) => void tokens.push(token) });
  const first = await startWorker("a");
  const { call } = startCaller();
  assert.equal(await call(5), 5);
  await startWorker("b");
  first.client.process.end();
  const killedMs = world.nowMs;
  assert.equal(await call(1), 6);
  assert.ok(world.nowMs - killedMs < SESSION_MS + 1000);
  assert.ok(tokens.length === 2 && tokens[1] > tokens[0]);
});

test("Q1: an idle owner with a live session keeps its actors, and other workers redirect to it", async (t) => {
  let loads = 0;
  const { world, startWorker, startCaller } = await setUp(t, {
    load: () => {
      loads++;
    },
  });
  const keys = ["k", "l", "m", "n", "o", "p"];
  await startWorker("a");
  const early = startCaller();
  for (const key of keys) await early.call(1, {}, key);
  await world.sleep(3 * SESSION_MS);
  await Promise.all([startWorker("b"), startWorker("c")]);
  const late = startCaller();
  for (const key of keys) assert.equal(await late.call(1, {}, key), 2);
  assert.equal(loads, keys.length);
});

test("Q1: the machine refuses every command with an old token", async (t) => {
  const { stored } = await setUp(t);
  const key = stored.at("counters/k");
  const acquire = { kind: "acquire", worker: "w", url: "https://a/", leaseMs: 1000, replaces: 0 };
  const { token } = await key.call(acquire);
  await key.call(acquire);
  const call = { caller: "c", number: 1, releasedTo: 0, stampMs: 1 };
  for (const kind of ["save", "renew", "release"])
    assert.deepEqual(await key.call({ kind, token, state: Uint8Array.of(1), call, result: Uint8Array.of(1) }), {
      kind: "fenced",
    });
  assert.equal((await key.read()).state, null);
  await assert.rejects(key.call({ kind: "save", token }), { code: "BAD_COMMAND" });
});

test("a stored actor cannot be part of a transaction, which has no session", () => {
  const { reducer } = actorsMachine();
  const at = { revision: 1, logTimeMs: 1, session: 0, version: 1 };
  assert.throws(() => reducer.apply(reducer.initial, { kind: "renew", token: 1 }, at), /transaction/);
});

test("Q2: no reply comes before the save is acknowledged", async (t) => {
  const { world, startWorker, startCaller, isCommandOf } = await setUp(t);
  const { client } = await startWorker("a");
  const { call } = startCaller();
  await call(1);
  const saves = world.hold(isCommandOf(client));
  const calling = call(1);
  assert.equal(await Promise.race([calling, world.sleep(50)]), undefined);
  assert.equal(saves.packets.length, 1);
  saves.end();
  assert.equal(await calling, 2);
});

test("Q2: a call whose reply is lost changes the state once, also at the next worker", async (t) => {
  const { world, startWorker, startCaller, nextFates } = await setUp(t);
  const first = await startWorker("a");
  const { call } = startCaller();
  nextFates({ requestMs: 1, replyMs: Infinity, resetMs: 200 });
  assert.equal(await call(1), 1);
  await startWorker("b");
  nextFates({ requestMs: 1, replyMs: Infinity });
  const calling = call(1);
  await world.sleep(200);
  await first.worker.close();
  assert.equal(await calling, 2);
  assert.equal(await call(0), 2);
});

test("Q2: a late copy of a call that was answered without a change changes nothing", async (t) => {
  const handle = (sum, by) => (sum + by < 0 ? [sum, "too little"] : [sum + by, sum + by]);
  const { world, startWorker, startCaller, nextFates } = await setUp(t, { handle });
  await startWorker("a");
  const [ann, ben] = [startCaller(), startCaller()];
  nextFates({ requestMs: 1000, replyMs: 1, resetMs: 5 });
  assert.equal(await ann.call(-5), "too little");
  await ben.call(7);
  await world.sleep(1500);
  assert.equal(await ben.call(0), 7);
});

test("Q2: a late copy changes nothing after its result was released, or dropped for space", async (t) => {
  const handle = (sum, by) => [sum + by, by === 100 ? new Uint8Array(2 ** 20 - 5) : sum + by];
  const limits = { segmentBytes: 8 << 20, unitBytesMax: 4 << 20, batchBytesMax: 2 << 20, commandBytesMax: 2 << 20 };
  const { world, startWorker, startCaller, nextFates, stored } = await setUp(t, { handle }, { limits });
  await startWorker("a");
  const [ann, ben] = [startCaller(), startCaller()];
  for (const [other, by, sum] of [
    [ann, 10, 11],
    [ben, 100, 112],
  ]) {
    nextFates({ requestMs: 1000, replyMs: 1, resetMs: 5 });
    await ann.call(1);
    await other.call(by);
    assert.equal((await stored.at("counters/k").read()).results.kept.length, 1);
    await world.sleep(1500);
    assert.equal(await ben.call(0), sum);
  }
  ann.client.process.clocks.jumpWallClock(-3_600_000);
  assert.equal(await ann.call(1), 113, "a caller whose clock is behind gets a new stamp");
});

test("a caller whose clock is behind loses one call to a missing reply, and not every later one", async (t) => {
  const { world, startWorker, startCaller, nextFates } = await setUp(t);
  await startWorker("a");
  await startCaller().call(1);
  world.time.skip(RESULT_LIFETIME_MS.value);
  await startCaller().call(1);
  const { client, call } = startCaller();
  client.process.clocks.jumpWallClock(-3_600_000);
  const lost = { requestMs: Infinity, replyMs: 1, resetMs: 1 };
  nextFates(lost);
  await assert.rejects(call(10), { code: "RELEASED", outcome: "unknown" });
  nextFates(lost);
  assert.equal(await call(100), 102);
});

test("a caller whose clock is far ahead leaves no stamp that would bar others", async (t) => {
  const { startWorker, startCaller, stored, cluster } = await setUp(t);
  await startWorker("a");
  const { client, call } = startCaller();
  client.process.clocks.jumpWallClock(86_400_000);
  assert.equal(await call(1), 1);
  const [{ stampMs }] = (await stored.at("counters/k").read()).results.kept;
  assert.ok(stampMs <= cluster.node(1).clocks.wallMs());
});

test("Q3: after a save without an answer, the worker reads the state again", async (t) => {
  const { world, startWorker, startCaller, stored, cluster } = await setUp(t);
  const { client } = await startWorker("a");
  const { call } = startCaller();
  await call(1);
  const before = (await stored.at("counters/k").read()).owner.token;
  // The session lives on, but the reply to the save is missing.
  const requests = world.record((packet) => packet.from === client && packet.frame?.machine === "quorate.actors");
  const isSaveReply = ({ to, frame }) => to === client && requests.packets.some((sent) => sent.frame.id === frame.id);
  const replies = world.drop((packet) => packet.from === cluster.node(1) && isSaveReply(packet));
  await assert.rejects(call(10, { timeoutMs: 100 }), { code: "DEADLINE", outcome: "unknown" });
  await world.sleep(SESSION_MS);
  replies.end();
  assert.equal(await call(100), 111);
  assert.ok((await stored.at("counters/k").read()).owner.token > before);
});

test("Q4: reads need no command while the lease lasts, and one after it", async (t) => {
  const { world, startWorker, startCaller, isCommandOf } = await setUp(t);
  const { client } = await startWorker("a");
  const { call } = startCaller();
  await call(1);
  const commands = world.record(isCommandOf(client));
  assert.equal(await call(0), 1);
  assert.equal(commands.packets.length, 0);
  await world.sleep(SESSION_MS);
  assert.equal(await call(0), 1);
  assert.equal(commands.packets.length, 1);
});

test("Q4: a worker whose machine has slept does not answer from memory", async (t) => {
  const { world, cluster, startWorker, startCaller } = await setUp(t);
  const { process } = (await startWorker("a")).client;
  const [stale, fresh] = [startCaller(), startCaller()];
  await stale.call(1);
  world.cut(stale.client, cluster.nodes);
  process.clocks.sleep();
  process.stop();
  await startWorker("b");
  assert.equal(await fresh.call(1), 2);
  process.clocks.wake();
  process.resume();
  await assert.rejects(stale.call(0, { timeoutMs: 1000 }), { code: "NO_WORKER", outcome: "not-applied" });
});

test("Q5: if the owner's session ends early, the next worker waits for its lease", async (t) => {
  const { world, cluster, startWorker, startCaller } = await setUp(t);
  const first = await startWorker("a");
  const [stale, fresh] = [startCaller(), startCaller()];
  await stale.call(1);
  const savedMs = world.nowMs;
  world.cut(stale.client, cluster.nodes);
  // Ends the sessions without telling the worker.
  t.mock.method(leasedRunsOf(first.client.client), "close", (_clock, closeClient) => closeClient());
  await Promise.all([startWorker("b"), first.client.close()]);
  assert.equal(await stale.call(0), 1, "the owner has not noticed");
  assert.equal(await fresh.call(1), 2);
  assert.ok(world.nowMs - savedMs > SESSION_MS - 10);
});

test("a handler that outlasts the lease keeps the actor, and is stopped before another worker gets it", async (t) => {
  const events = [];
  const { world, cluster, startWorker, startCaller } = await setUp(t, {
    timeoutMs: 60_000,
    async handle(sum, by, { signal }) {
      events.push("start");
      if (events.length === 1) await new Promise((resolve) => signal.addEventListener("abort", resolve));
      if (signal.aborted) events.push("stop");
      return COUNTER.handle(sum, by);
    },
  });
  const first = await startWorker("a");
  const calling = startCaller().call(1);
  await world.sleep(3 * SESSION_MS);
  await startWorker("b");
  assert.deepEqual(events, ["start"]);
  world.cut(first.client, cluster.nodes);
  assert.equal(await calling, 1);
  assert.deepEqual(events, ["start", "stop", "start"]);
});
