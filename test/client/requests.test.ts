import { refusalFields } from "@quorate/base";
import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { CLIENT_LIMITS } from "@quorate/client";
import { sessionResults } from "@quorate/machine";
import { clientWithSession, NO_BYTES, scriptedClient, settledAsApplied, track } from "./scripted-nodes.ts";

const { retryMsMin, retryMsMax, queuedBytesMax } = CLIENT_LIMITS;
const BY_LOG = { settled: true };
const numbersOf = (frames) => frames.map(({ number }) => number);

test("an error that the log has decided ends the call with the log's outcome, and releases its number", async () => {
  for (const [code, outcome] of [
    ["MACHINE_FAULT", "applied"],
    ["REFUSED", "not-applied"],
    ["OVERLOADED", "applied"],
    ["NOT_ACTIVE", "not-applied"],
  ]) {
    const { clock, node, session, call } = await clientWithSession();
    const first = call();
    node.refuse(node.last("call"), code, { ...BY_LOG, outcome });
    await clock.settle();
    call();
    assert.deepEqual([first.state, first.error.request], [`${code} ${outcome}`, { session: 7, number: 1 }]);
    assert.deepEqual(["reason" in first.error.detail, session.ended.aborted], [code === "REFUSED", false]);
    assert.equal(node.last("call").releasedTo, 1);
  }
});

test("the log's error counts for all copies of a call, but an ended session leaves their outcome unknown", async () => {
  for (const [code, outcome] of [
    ["REFUSED", "not-applied"],
    ["SESSION_ENDED", "unknown"],
  ]) {
    const { clock, node, call } = await clientWithSession();
    const result = call();
    node.refuse(node.last("call"), "NO_LEADER", { outcome: "unknown" });
    await clock.pass(retryMsMin);
    node.refuse(node.last("call"), code, { ...BY_LOG, outcome });
    await clock.settle();
    assert.deepEqual([result.state, node.sent("settle")], [`${code} ${outcome}`, []]);
  }
});

test("a call that the end of its session aborts is not sent in the next session", async () => {
  const { clock, node, session, call } = await clientWithSession();
  const aborted = call({ signal: session.ended });
  node.refuse(node.last("call"), "SESSION_ENDED", BY_LOG);
  await clock.settle();
  assert.equal(aborted.state, "ABORTED not-applied");
  const next = call();
  await clock.settle();
  node.reply(node.last("open"), sessionResults.encodeOpened({ session: 8, ttlMs: 10_000 }));
  await clock.settle();
  node.reply(node.last("call"), NO_BYTES);
  await clock.settle();
  assert.deepEqual([next.error, numbersOf(node.sent("call"))], [undefined, [1, 1]]);
});

test("a call is sent again after an error that this release does not know", async () => {
  const { clock, node, call } = await clientWithSession();
  const result = call();
  node.refuse(node.last("call"), "FROM_THE_FUTURE", BY_LOG);
  await clock.pass(retryMsMin);
  assert.deepEqual([result.state, numbersOf(node.sent("call"))], ["pending", [1, 1]]);
});

test("the message of a machine's refusal begins with its reason", async () => {
  const { clock, node, call } = await clientWithSession();
  const refused = call();
  node.refuse(node.last("call"), "REFUSED", {
    ...BY_LOG,
    message: "Request 1: refused",
    refusal: refusalFields("sold out"),
  });
  await clock.settle();
  assert.match(refused.error.message, /^sold out\. The call to .* was refused\.$/);
  assert.equal(refused.error.detail.reason, "sold out");
});

test("a request that times out while a further copy is out keeps the inner reason of its last refusal", async () => {
  const { clock, node, call } = await clientWithSession();
  const refused = call();
  const first = node.last("call");
  node.refuse(first, "OVERLOADED", { innerReason: "rows-missing" });
  await clock.until(() => node.last("call") !== first);
  await clock.until(() => refused.error !== undefined && refused.error !== null);
  assert.equal(refused.error.innerReason, "rows-missing");
});

test("a final refusal ends a request at once, and only a call that made its machine throw counts as applied", async () => {
  for (const [kind, code, outcome] of [
    ["call", "MACHINE_FAULT", "applied"],
    ["read", "MACHINE_FAULT", "not-applied"],
    ["call", "WRONG_GROUP", "not-applied"],
    ["read", "DISK_FULL", "not-applied"],
  ]) {
    const world = await clientWithSession();
    const result = world[kind]();
    world.node.refuse(world.node.last(kind), code);
    await world.clock.settle();
    assert.deepEqual([result.state, result.error.request === null], [`${code} ${outcome}`, kind === "read"]);
    assert.doesNotMatch(result.error.message, /settle\(\)| {2}| $/);
  }
});

test("after a final refusal of a second copy, the log decides how the call ends", async () => {
  const settleAs = (bytes) => (node) => node.reply(node.last("settle"), bytes);
  for (const [answer, state] of [
    [settleAs(settledAsApplied()), "done"],
    [settleAs(settledAsApplied("MACHINE_FAULT")), "MACHINE_FAULT applied"],
    [settleAs(sessionResults.encodeSettled({ outcome: "not-applied" })), "DENIED not-applied"],
    [(node) => node.refuse(node.last("settle"), "SESSION_ENDED", BY_LOG), "SESSION_ENDED unknown"],
    [(node) => node.refuse(node.last("settle"), "DENIED"), "CLOSED unknown"],
  ]) {
    const { clock, node, call } = await clientWithSession();
    const result = call();
    node.refuse(node.last("call"), "NO_LEADER", { outcome: "unknown" });
    await clock.pass(retryMsMin);
    node.refuse(node.last("call"), "DENIED");
    answer(node);
    await clock.settle();
    assert.deepEqual([result.state, node.sent("settle").length], [state, 1]);
    assert.equal(/settle\(\)/.test(result.error?.message ?? ""), state.endsWith("unknown"));
  }
});

test("a call that the log refuses as overloaded gets a new number, and forgets the doubt about the old one", async () => {
  const { clock, node, call } = await clientWithSession();
  const result = call({ timeoutMs: 1000 });
  node.refuse(node.last("call"), "NO_LEADER", { outcome: "unknown" });
  await clock.pass(retryMsMin);
  node.refuse(node.last("call"), "OVERLOADED", BY_LOG);
  await clock.settle();
  assert.equal(node.sent("call").length, 2);
  await clock.pass(retryMsMax);
  assert.deepEqual([node.last("call").number, node.last("call").releasedTo], [2, 1]);
  node.refuse(node.last("call"), "DENIED");
  await clock.settle();
  assert.equal(result.state, "DENIED not-applied");
});

test("a call whose key is reserved waits alone, and is then sent under a new number", async () => {
  const { clock, node, call } = await clientWithSession();
  const reserve = () => node.refuse(node.last("call"), "OVERLOADED", { ...BY_LOG, reason: "key-reserved" });
  const controller = new AbortController();
  const result = call({ signal: controller.signal });
  reserve();
  call();
  await clock.settle();
  assert.deepEqual(numbersOf(node.sent("call")), [1, 2]);
  await clock.pass(2);
  assert.deepEqual(numbersOf(node.sent("call")), [1, 2, 3]);
  reserve();
  controller.abort();
  call();
  await clock.pass(100);
  assert.deepEqual([result.state, result.error.request], ["ABORTED not-applied", null]);
  assert.deepEqual(numbersOf(node.sent("call")), [1, 2, 3, 4]);
});

test("a read that is refused again and again is sent ever more rarely", async () => {
  const { clock, node, read } = await clientWithSession();
  read({ at: 1 });
  for (let refused = 0; refused < 4; refused++) {
    node.refuse(node.last("read"), "TOO_STALE");
    await clock.pass(refused < 3 ? 100 : 2 * retryMsMin);
  }
  assert.equal(node.sent("read").length, 4);
});

test("a timeout names the last refusal, but only if the call cannot have been applied", async () => {
  for (const [kind, outcome, state] of [
    ["call", "not-applied", "NOT_FORMED not-applied"],
    ["call", "unknown", "DEADLINE unknown"],
    ["read", "unknown", "NOT_FORMED not-applied"],
  ]) {
    const world = await clientWithSession();
    const result = world[kind]({ timeoutMs: 2, at: kind === "read" ? 1 : undefined });
    world.node.refuse(world.node.last(kind), "NOT_FORMED", { outcome });
    await world.clock.pass(retryMsMin);
    assert.deepEqual([result.state, world.node.sent("settle").length], [state, state.endsWith("unknown") ? 1 : 0]);
  }
});

test("a timeout does not name the refusal of an earlier copy", async () => {
  const { clock, node, read } = await clientWithSession();
  const result = read({ timeoutMs: 50, at: 1 });
  node.refuse(node.last("read"), "TOO_STALE");
  await clock.pass(50);
  assert.deepEqual([result.state, node.last("cancel").id], ["DEADLINE not-applied", node.last("read").id]);
});

test("each request ends at its own deadline, and one without a limit never", async () => {
  const { clock, read } = await clientWithSession();
  const results = [30, 10, 0, 20].map((timeoutMs) => read({ timeoutMs }));
  const ended = [];
  for (const ms of [9, 1, 10, 10]) {
    await clock.pass(ms);
    ended.push(results.filter(({ state }) => state !== "pending").length);
  }
  assert.deepEqual(ended, [0, 1, 2, 3]);
});

test("a request whose signal has fired is not sent, and an answered one stops listening to its signal", async () => {
  const { clock, node, call, read } = await clientWithSession();
  const controller = new AbortController();
  const { signal } = controller;
  call({ signal });
  node.reply(node.last("call"));
  assert.deepEqual([getEventListeners(signal, "abort"), node.sent("cancel")], [[], []]);
  controller.abort();
  const results = [call({ signal }), read({ signal })];
  await clock.settle();
  for (const { state } of results) assert.equal(state, "ABORTED not-applied");
  assert.deepEqual([node.sent("call").length, node.sent("read")], [1, []]);
});

test("the log is asked about an aborted call, but not about one that close has cut off", async () => {
  const { clock, client, node, call } = await clientWithSession();
  const controller = new AbortController();
  const results = [call({ signal: controller.signal }), call()];
  controller.abort();
  void client.close();
  await clock.settle();
  assert.deepEqual([results[0].state, results[1].state], ["ABORTED unknown", "CLOSED unknown"]);
  assert.deepEqual([node.sent("settle").length, node.sent("cancel").length], [1, 2]);
});

test("only waitingMax requests wait in the client, and those that have ended do not count", async () => {
  const { clock, node, call, read } = await clientWithSession({ limits: { waitingMax: 2 } });
  node.queuedBytes = queuedBytesMax;
  for (let round = 0; round < 2; round++) {
    const results = [call({ timeoutMs: 1 }), read({ timeoutMs: 1 }), read()];
    await clock.pass(1);
    assert.deepEqual(
      results.map(({ error }) => error.code),
      ["DEADLINE", "DEADLINE", "OVERLOADED"],
    );
  }
});

test("a node that answers a call with another kind of frame is left, and the call's outcome is in doubt", async () => {
  const { clock, node, call } = await clientWithSession();
  const result = call({ timeoutMs: 5 });
  node.tell({ kind: "status", id: node.last("call").id, status: {} });
  await clock.pass(5);
  assert.deepEqual([node.isClosed, result.state], [true, "DEADLINE unknown"]);
});

test("only reads of level session carry the highest revision seen, and only those for any node are passed on", async () => {
  const { node, read } = await clientWithSession({ staysAtOneNode: true });
  for (const revision of [9, 4]) {
    read({ level: "stale" });
    node.reply(node.last("read"), NO_BYTES, revision);
  }
  const frames = [{ level: "session" }, { level: "stale", at: 1 }].map((options) => (read(options), node.last("read")));
  assert.deepEqual(
    frames.map(({ minRevision, passOn }) => `${minRevision} ${passOn}`),
    ["9 true", "0 false"],
  );
});

test("a request leaves a silent node only once, and a read for that node stays", async () => {
  const { clock, node, connect, read } = await clientWithSession();
  const other = await connect(2, {});
  node.report();
  const counts = () => [node.sent("read").length, other.sent("read").length];
  read({ level: "stale" });
  read({ at: 1 });
  node.answersPings = false;
  await clock.pass(250);
  assert.deepEqual([counts(), node.sent("cancel").length], [[2, 1], 1]);
  node.report();
  [node.answersPings, other.answersPings] = [true, false];
  await clock.pass(500);
  assert.deepEqual([counts(), other.sent("cancel")], [[2, 1], []]);
});

test("a session's calls wait until the node has named its cluster, and go on if it is the same or unnamed", async () => {
  for (const introduce of [(next) => next.tell({ kind: "cluster", clusterId: 5 }).report(), (next) => next.report()]) {
    const { clock, call, reconnect } = await clientWithSession({}, 5);
    call();
    const next = await reconnect();
    next.answersPings = false;
    call();
    await clock.settle();
    assert.deepEqual([next.sent("call"), next.sent("ping").length], [[], 1]);
    introduce(next);
    await clock.settle();
    assert.deepEqual(numbersOf(next.sent("call")), [1, 2]);
  }
});

test("a session from a node that named no cluster is used at every node without delay", async () => {
  for (const introduce of [(next) => next.tell({ kind: "cluster", clusterId: 5 }), (next) => next]) {
    const { call, reconnect } = await clientWithSession();
    const next = introduce(await reconnect());
    call();
    assert.equal(next.sent("call").length, 1);
  }
});

test("no call of a session reaches another cluster: a sent one ends as unknown, a new one gets a new session", async () => {
  const { clock, session, call, reconnect } = await clientWithSession({}, 5);
  const sent = call();
  const next = (await reconnect()).tell({ kind: "cluster", clusterId: 6 });
  call();
  await clock.settle();
  assert.deepEqual([sent.state, session.ended.aborted, next.sent("call")], ["SESSION_ENDED unknown", true, []]);
  assert.deepEqual(next.sent("ping"), []);
  next.grantSession(3);
  await clock.settle();
  assert.deepEqual([next.sent("call").length, next.last("call").session], [1, 3]);
});

test("a node without a cluster ends no session, and is asked again until it has one", async () => {
  const { clock, session, call, reconnect } = await clientWithSession({}, 5);
  const next = (await reconnect()).tell({ kind: "cluster", clusterId: 0 });
  call();
  assert.deepEqual([session.ended.aborted, next.sent("call"), next.sent("ping").length], [false, [], 1]);
  next.tell({ kind: "cluster", clusterId: 5 });
  await clock.pass(retryMsMax);
  assert.deepEqual(numbersOf(next.sent("call")), [1]);
});

test("if every node refuses the client, only calls that may have been applied go on waiting", async () => {
  const { clock, nodes, node, call, read } = await clientWithSession();
  const results = [call(), read()];
  node.end();
  results.push(call());
  await clock.pass(50);
  nodes.at(1).end("DENIED");
  await clock.settle();
  assert.deepEqual(
    results.map(({ state }) => state),
    ["pending", "DENIED not-applied", "DENIED not-applied"],
  );
});

test("a request may have exactly requestBytesMax bytes", async () => {
  const { clock, client } = scriptedClient({ limits: { requestBytesMax: 3 } });
  const results = [3, 4].map((size) => track(client.read("kv", new Uint8Array(size))));
  await clock.settle();
  assert.deepEqual([results[0].state, results[1].state], ["pending", "TOO_LARGE not-applied"]);
});

test("a client that waits for a connection sleeps until something is due, and requests end at their deadlines", async (t) => {
  const { clock, client } = scriptedClient();
  const timers = t.mock.method(clock, "after");
  const results = ["stale", "lease"].map((level) => track(client.read("kv", NO_BYTES, { level, timeoutMs: 200 })));
  await clock.pass(300);
  for (const { state } of results) assert.equal(state, "NO_REPLICA not-applied");
  assert.ok(timers.mock.calls.length < 10);
  assert.equal(clock.timers, 0);
});

test("a call that waits for its number makes the client dial again", async () => {
  const { clock, nodes, node, call } = await clientWithSession();
  node.end();
  call();
  for (let failures = 0; failures < 2; failures++) {
    await clock.pass(100);
    nodes.at(1).end();
  }
  assert.deepEqual(nodes.dialled, [1, 1, 1]);
});

test("a call that ends while it waits for its key takes no other call's place in the queue", async () => {
  const { clock, node, call } = await clientWithSession();
  const controller = new AbortController();
  call({ signal: controller.signal });
  node.refuse(node.last("call"), "OVERLOADED", { ...BY_LOG, reason: "key-reserved" });
  node.queuedBytes = queuedBytesMax;
  call();
  controller.abort();
  node.queuedBytes = 0;
  await clock.pass(retryMsMin);
  assert.deepEqual(numbersOf(node.sent("call")), [1, 2]);
});

test("the log is not asked about a session command that a node has finally refused", async () => {
  const { clock, client, node } = await clientWithSession();
  track(client.settle({ session: 7, number: 9 }));
  node.refuse(node.last("settle"), "NO_LEADER", { outcome: "unknown" });
  await clock.pass(retryMsMin);
  node.refuse(node.last("settle"), "DENIED");
  await clock.pass(retryMsMax);
  assert.deepEqual(numbersOf(node.sent("settle")), [1, 1]);
});
