import assert from "node:assert/strict";
import { test } from "node:test";
import { DELETE_STATE, refuse } from "@quorate/machine";
import { actor, serveActors } from "@quorate/sdk";
import { PROMPT } from "../../sim/src/campaign/scenarios/workloads/worker-network.ts";
import { startCluster } from "../cluster/virtual-cluster.ts";
import { COUNTER, SESSION_MS, setUp } from "./setup.ts";

const never = () => new Promise(() => undefined);

test("a handler that throws or returns rubbish fails its own call, and changes nothing", async (t) => {
  const faults = {
    throws: (state) => {
      state.list.push("lost");
      throw new Error("no money");
    },
    rejects: () => Promise.reject(Object.create(null)),
    nothing: () => undefined,
    short: (state) => [state],
    badState: () => [{ list: [() => 1] }, 1],
    noState: () => [undefined, 1],
    badResult: () => [{ list: [] }, Symbol("x")],
    large: () => [{ list: ["x".repeat(2 ** 20)] }, 1],
  };
  const { startWorker, startCaller, errors } = await setUp(t, {
    initial: { list: [] },
    handle: (state, name) => (name in faults ? faults[name](state) : (state.list.push(name), [state, state.list])),
  });
  await startWorker("a");
  const { call } = startCaller();
  await call("one");
  for (const name of Object.keys(faults))
    await assert.rejects(call(name), { code: name === "large" ? "TOO_LARGE" : "ACTOR_FAILED", outcome: "not-applied" });
  assert.deepEqual(await call("two"), ["one", "two"]);
  assert.equal(errors.length, Object.keys(faults).length);
  assert.equal(errors[0].cause.message, "no money");
  await assert.rejects(call("throws"), /"handle" for "k" of the actor "counters" threw: no money/);
});

test("a handler that returns its list alone changes nothing", async (t) => {
  const handle = (names, name) => (names.includes(name) ? names : [[...names, name], names]);
  const { startWorker, startCaller } = await setUp(t, { initial: ["ann", "ben"], handle });
  await startWorker("a");
  const { call } = startCaller();
  await assert.rejects(call("ann"), { code: "ACTOR_FAILED", outcome: "not-applied", message: /not the state alone/ });
  assert.deepEqual(await call("cy"), ["ann", "ben"]);
});

test("a handler that hangs is given up, blocks no other key, and its successor has a higher token", async (t) => {
  const runs = [];
  const { startWorker, startCaller } = await setUp(t, {
    timeoutMs: 500,
    handle: (sum, by, context) => (runs.push(context), by === -1 ? never() : COUNTER.handle(sum, by)),
  });
  await startWorker("a", { onError: () => undefined });
  const { call } = startCaller();
  const hanging = assert.rejects(call(-1), { code: "ACTOR_FAILED", message: /within 500 ms/ });
  const waiting = call(1);
  assert.equal(await Promise.race([call(7, {}, "other"), hanging, waiting]), 7);
  await hanging;
  assert.equal(await waiting, 1);
  const [hung, next] = runs.filter(({ key }) => key === "k");
  assert.ok(hung.signal.aborted && next.token > hung.token && next.callId !== hung.callId);
});

test("a load or unload that throws or hangs harms no later message, and a late load is unloaded", async (t) => {
  const unloaded = [];
  const { world, startWorker, startCaller, errors } = await setUp(t, {
    timeoutMs: 500,
    load: () => loads.shift()(),
    unload: (resource) => (unloaded.push(resource), resource === "second" ? never() : assert.fail("on purpose")),
    handle: (sum, by, { resource }) => [sum + by, [resource, sum + by]],
  });
  const loads = [
    () => assert.fail("on purpose"),
    () => world.sleep(600).then(() => "late"),
    () => "second",
    () => "third",
  ];
  const { worker } = await startWorker("a", { idleMs: 200 });
  const { call } = startCaller();
  await assert.rejects(call(1), { code: "ACTOR_FAILED", message: /"load" .* threw/ });
  await assert.rejects(call(1), { code: "ACTOR_FAILED", message: /"load" .* within/ });
  assert.deepEqual(await call(1), ["second", 1]);
  await world.sleep(400);
  assert.deepEqual(await call(1), ["third", 2]);
  await worker.close();
  assert.deepEqual(unloaded, ["late", "second", "third"]);
  assert.equal(errors.length, 5);
});

test("messages run one at a time, and a worker that closes finishes the present one and hands over at once", async (t) => {
  const { world, startWorker, startCaller } = await setUp(t, {
    handle: (sum, by) => world.sleep(20).then(() => COUNTER.handle(sum, by)),
  });
  const first = await startWorker("a");
  const { call } = startCaller();
  await call(0);
  await startWorker("b");
  const beganMs = world.nowMs;
  const calls = Array.from({ length: 10 }, () => call(1));
  await calls[2];
  await first.worker.close();
  assert.deepEqual(
    (await Promise.all(calls)).sort((one, other) => one - other),
    [1, 2, 3, 4, 5, 6, 7, 8, 9, 10],
  );
  assert.ok(world.nowMs - beganMs < SESSION_MS / 2);
});

test("an idle actor is released, and leaves nothing in the cluster unless it has saved", async (t) => {
  const handle = (sum, by) => (by === null ? [DELETE_STATE, "deleted"] : COUNTER.handle(sum, by));
  const { world, startWorker, startCaller, stored } = await setUp(t, { handle });
  await startWorker("a", { idleMs: 500 });
  const { call } = startCaller();
  await Promise.all([call(0, {}, "read"), call(3)]);
  await call(null);
  await world.sleep(1000);
  const keys = [];
  for await (const key of stored.keys()) keys.push(key);
  assert.deepEqual(keys, ["counters/k"]);
  const { owner, state } = await stored.at("counters/k").read();
  assert.deepEqual([owner, state, await call(0)], [null, null, 0]);
});

test("a caller follows no redirect to a worker that is not announced, and such an owner is replaced", async (t) => {
  const { network, startWorker, startCaller, stored } = await setUp(t);
  await startWorker("a");
  const acquire = { kind: "acquire", worker: "w", url: "https://unannounced/", leaseMs: SESSION_MS, replaces: 0 };
  await stored.at("counters/k").call(acquire);
  const urls = new Set();
  const { fateOf } = network;
  network.fateOf = (url) => (urls.add(url), fateOf(url));
  const { call } = startCaller();
  await assert.rejects(call(1, { timeoutMs: 500 }), { code: "NO_WORKER", message: /is not announced/ });
  assert.equal(await call(1), 1);
  assert.deepEqual([...urls], ["https://a/"]);
});

test("a call waits for the first worker, and ends with its time, its signal or its connection", async (t) => {
  const { world, startWorker, startCaller } = await setUp(t);
  const { call, client } = startCaller();
  await assert.rejects(call(1, { timeoutMs: 300 }), { code: "NO_WORKER", outcome: "not-applied" });
  await assert.rejects(call(1, { signal: AbortSignal.abort() }), { code: "ABORTED", outcome: "not-applied" });
  const calling = call(1);
  await world.sleep(1000);
  await startWorker("a");
  assert.equal(await calling, 1);
  await client.close();
  await assert.rejects(call(1), { code: "CLOSED", outcome: "not-applied" });
});

test("bad arguments and requests are refused at once", async (t) => {
  const { cluster, definition, startWorker, startCaller } = await setUp(t);
  const q = cluster.connect();
  const bad = { code: "BAD_OPTION" };
  for (const change of [{ name: "a/b" }, { handle: 1 }, { timeoutMs: 0 }, { initial: () => 1 }])
    assert.throws(() => actor({ ...COUNTER, ...change }), bad);
  assert.throws(() => q.actor(COUNTER), bad);
  assert.throws(() => q.actor(definition, { headers: { a: "b\r\nc: d" } }), bad);
  assert.throws(() => q.actor(definition, { header: { a: "b" } }), bad);
  await assert.rejects(serveActors(q, [definition], { url: "https://a/", onerror: console.log }), bad);
  for (const key of ["", "k".repeat(441), "\ud800"]) assert.throws(() => q.actor(definition).at(key), bad);
  for (const url of ["a:80", "ftp://a/", "https://user:word@a/"])
    await assert.rejects(serveActors(q, [definition], { url }), bad);
  await assert.rejects(serveActors(q, [definition, definition], { url: "https://a/" }), bad);
  await assert.rejects(startCaller().call(new (class Order {})()), { code: "BAD_COMMAND" });
  const { worker } = await startWorker("a");
  await assert.rejects(worker.receive(Uint8Array.of(0xa0)), { code: "BAD_COMMAND" });
  await assert.rejects(worker.receive(new Uint8Array(2 ** 21)), { code: "TOO_LARGE" });
});

test("a worker does not start on a cluster without actors", async (t) => {
  const cluster = await startCluster(t, { nodes: 1 });
  await assert.rejects(serveActors(cluster.connect(), [actor(COUNTER)], { url: "https://a/" }), {
    code: "UNKNOWN_MACHINE",
    message: /--actors/,
  });
});

for (const [what, isSilent] of [
  ["refuses connections", false],
  ["never answers", true],
] as const) {
  test(`an actor moves to another worker if its owner lives, but ${what}`, async (t) => {
    const { network, startWorker, startCaller } = await setUp(t, {
      handle: (sum, by, { token }) => [sum + by, { sum: sum + by, token }],
    });
    await startWorker("a");
    const { call } = startCaller();
    const before = await call(1);
    await Promise.all([startWorker("b"), startWorker("c")]);
    const lost = { requestMs: Infinity, replyMs: 1, ...(isSilent ? {} : { resetMs: 1 }) };
    network.fateOf = (url) => (url === "https://a/" ? lost : PROMPT);
    const after = await call(1);
    assert.equal(after.sum, 2);
    assert.ok(after.token > before.token);
    assert.deepEqual(await startCaller().call(1), { sum: 3, token: after.token });
  });
}

test("an owner that other callers keep busy is not replaced for a caller that cannot reach it", async (t) => {
  const { cluster, world, network, definition, startWorker, startCaller } = await setUp(t, {
    handle: (sum, by, { token }) => [sum + by, token],
  });
  await startWorker("a");
  const { call } = startCaller();
  const token = await call(1);
  await startWorker("b");
  const client = cluster.connect();
  const send = network.sendFrom(client.process);
  const walled = client.actor(definition, {
    send: (url, ...rest) => (url === "https://a/" ? Promise.reject(new Error("no route")) : send(url, ...rest)),
  });
  const failing = assert.rejects(walled.at("k").call(1, { timeoutMs: 3 * SESSION_MS }), { code: "NO_WORKER" });
  for (let round = 0; round < 12; round++) {
    await world.sleep(SESSION_MS / 4);
    assert.equal(await call(1), token);
  }
  await failing;
});

test("the code and data of a handler's refusal reach the caller", async (t) => {
  const refused = { code: "SOLD_OUT", data: { next: new Date(0) } };
  const { startWorker, startCaller } = await setUp(t, { handle: () => refuse("x".repeat(2_000), refused) });
  await startWorker("a");
  await assert.rejects(startCaller().call(1), { code: "REFUSED", refused });
});

test("a handler's refusal reaches the caller with its reason first, and is no error of the worker", async (t) => {
  const { startWorker, startCaller, errors } = await setUp(t, { handle: () => refuse("sold out") });
  await startWorker("a");
  await assert.rejects(startCaller().call(1), {
    code: "REFUSED",
    outcome: "not-applied",
    message: 'sold out. The call to "k" of the actor "counters" was refused.',
    detail: { actor: "counters", key: "k", reason: "sold out" },
  });
  assert.deepEqual(errors, []);
});
