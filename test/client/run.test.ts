import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { CLIENT_LIMITS } from "@quorate/client";
import { sessionCommands } from "@quorate/machine";
import { clientWithSession, NO_BYTES, track } from "./scripted-nodes.ts";

const numbersOf = (frames) => frames.map(({ number }) => number);

test("each call of a turn has its own result, error, deadline and signal", async () => {
  const { clock, node, call } = await clientWithSession();
  node.answersPings = true;
  const controller = new AbortController();
  const calls = [call(), call(), call(), call({ signal: controller.signal }), call(), call({ timeoutMs: 50 })];
  const frames = node.sent("call");
  controller.abort();
  node.reply(frames[4], Uint8Array.of(5));
  node.refuse(frames[2], "REFUSED", { settled: true });
  node.reply(frames[0], Uint8Array.of(1));
  await clock.pass(50);
  assert.deepEqual(
    calls.map(({ state, value }) => value?.bytes[0] ?? state),
    [1, "pending", "REFUSED not-applied", "ABORTED unknown", 5, "DEADLINE unknown"],
  );
});

test("a signal ends the open calls of a turn, also one that waits for its retry, and is let go by the others", async () => {
  const { clock, node, call } = await clientWithSession();
  node.answersPings = true;
  const [controller, spared] = [new AbortController(), new AbortController()];
  const signals = [undefined, undefined, controller.signal, controller.signal, controller.signal, spared.signal];
  const calls = signals.map((signal) => call({ signal }));
  const frames = node.sent("call");
  node.reply(frames[2]);
  node.reply(frames[5]);
  node.refuse(frames[3], "NO_LEADER");
  controller.abort();
  calls.push(call({ signal: controller.signal }));
  await clock.settle();
  assert.deepEqual(
    calls.slice(2).map(({ state }) => state),
    ["done", "ABORTED not-applied", "ABORTED unknown", "done", "ABORTED not-applied"],
  );
  assert.deepEqual(getEventListeners(spared.signal, "abort"), []);
});

test("the calls of a turn keep their order among reads and calls with other options", async () => {
  const { node, call, read } = await clientWithSession();
  const before = node.frames.length;
  for (const start of [call, call, call, read, call, () => call({ timeoutMs: 50 }), call]) start();
  assert.deepEqual(
    node.frames.slice(before).map((frame) => ("number" in frame ? frame.number : frame.kind)),
    [1, 2, 3, "read", 4, 5, 6],
  );
});

test("after a lost connection, only the unanswered calls of a turn are sent again", async () => {
  const { clock, node, call, reconnect } = await clientWithSession();
  for (let count = 0; count < 5; count++) call();
  node.reply(node.sent("call")[2]);
  const next = await reconnect();
  await clock.pass(CLIENT_LIMITS.retryMsMax);
  assert.deepEqual(numbersOf(next.sent("call")), [1, 2, 4, 5]);
});

test("a call does not join calls that were answered earlier in its turn", async () => {
  const { clock, node, call } = await clientWithSession();
  const calls = [call(), call()];
  for (const frame of node.sent("call")) node.reply(frame);
  calls.push(call());
  node.reply(node.last("call"));
  await clock.settle();
  assert.deepEqual(new Set(calls.map(({ state }) => state)), new Set(["done"]));
});

test("a call does not join those of an earlier turn, because the session may have expired since", async () => {
  const { clock, node, call } = await clientWithSession();
  call({ timeoutMs: 0 });
  call({ timeoutMs: 0 });
  await clock.settle();
  clock.freeze(60_000);
  call({ timeoutMs: 0 });
  assert.equal(node.sent("call").length, 2);
});

test("the calls of a turn stop at the window of their session, which an unanswered call holds back", async () => {
  const { node, call } = await clientWithSession({ limits: { windowMax: 8 } });
  for (let count = 0; count < 5; count++) call();
  for (const frame of node.sent("call").slice(1)) node.reply(frame);
  for (let count = 0; count < 10; count++) call();
  assert.equal(node.sent("call").length, 8);
});

test("the calls of a turn stop at a full connection", async () => {
  const { node, call } = await clientWithSession();
  for (let count = 0; count < 3; count++) call();
  node.queuedBytes = CLIENT_LIMITS.queuedBytesMax;
  call();
  assert.equal(node.sent("call").length, 3);
});

test("each call of a turn counts towards the window, until the calls that share its ticket have ended", async () => {
  const { clock, client, node } = await clientWithSession();
  const send = () => Array.from({ length: 8 }, () => track(client.call("kv", new Uint8Array(64 << 10))));
  for (let round = 0; round < 2; round++) {
    const before = node.sent("call").length;
    const calls = send();
    if (round === 0) assert.equal(node.sent("call").length, 4, "the first window has 256 KiB");
    for (let index = before; index < before + calls.length; index++) node.reply(node.sent("call")[index], NO_BYTES);
    await clock.settle();
    assert.ok(calls.every(({ state }) => state === "done"));
  }
});

test("a call in a run ends at its own deadline, is cancelled, and is settled under its own number", async () => {
  const { clock, node, call } = await clientWithSession();
  node.answersPings = true;
  const calls = [call(), call(), call({ timeoutMs: 2_000 }), call({ timeoutMs: 1_000 }), call({ timeoutMs: 0 })];
  const frames = node.sent("call");
  await clock.pass(1_000);
  assert.deepEqual(
    calls.map(({ state }) => state),
    ["pending", "pending", "pending", "DEADLINE unknown", "pending"],
  );
  assert.deepEqual(
    node.sent("cancel").map(({ id }) => id),
    [frames[3].id],
  );
  await clock.pass(1_000);
  assert.deepEqual(sessionCommands.decode(node.sent("settle")[0].command), { kind: "settle", number: 4 });
  node.reply(frames[4]);
  await clock.settle();
  assert.deepEqual([calls[2].state, calls[4].state], ["DEADLINE unknown", "done"]);
});

test("closing the client ends the calls and reads of runs", async () => {
  const { clock, client, call, read } = await clientWithSession();
  const requests = [call(), call(), call(), read(), read()];
  track(client.close());
  await clock.settle();
  assert.deepEqual(
    requests.map(({ state }) => state),
    [...Array(3).fill("CLOSED unknown"), ...Array(2).fill("CLOSED not-applied")],
  );
});

test("after a refusal, nothing is sent to another node while a run is in flight, and the retries keep their order", async () => {
  const { clock, node, nodes, call } = await clientWithSession();
  node.answersPings = true;
  for (let count = 0; count < 5; count++) call();
  const frames = node.sent("call");
  for (const frame of frames.slice(0, 3)) node.refuse(frame, "NO_LEADER");
  call();
  await clock.pass(CLIENT_LIMITS.retryMsMax);
  assert.equal(nodes.connections.flatMap((each) => each.sent("call")).length, 5);
  for (const frame of frames.slice(3)) node.refuse(frame, "NO_LEADER");
  await clock.pass(CLIENT_LIMITS.retryMsMax);
  assert.deepEqual(numbersOf(node.sent("call").slice(5)), [1, 2, 3, 4, 5, 6]);
});

test("the reads of a turn keep their levels, and a lost one is sent again", async () => {
  const { clock, node, call, read, reconnect } = await clientWithSession();
  call();
  node.tell({ kind: "reply", id: node.last("call").id, revision: 70, logTimeMs: 0, bytes: NO_BYTES });
  const levels = ["session", "session", "session", "stale", "linearizable", "linearizable", "linearizable", "lease"];
  const reads = levels.map((level) => read({ level }));
  const frames = node.sent("read");
  assert.deepEqual(
    frames.map(({ level, minRevision }) => [level, minRevision]),
    levels.map((level) => [level, level === "session" ? 70 : 0]),
  );
  for (const frame of frames.filter((_, index) => index !== 6)) node.reply(frame);
  const next = await reconnect();
  await clock.pass(CLIENT_LIMITS.retryMsMax);
  assert.equal(next.sent("read").length, 1);
  next.reply(next.last("read"));
  await clock.settle();
  assert.deepEqual(new Set(reads.map(({ state }) => state)), new Set(["done"]));
});

test("a read of level session sees the revision of a call that was answered in a run", async () => {
  const { node, call, read } = await clientWithSession();
  for (let count = 0; count < 3; count++) call();
  node.tell({ kind: "reply", id: node.last("call").id, revision: 70, logTimeMs: 0, bytes: NO_BYTES });
  read({ level: "session" });
  assert.equal(node.last("read").minRevision, 70);
});
