import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCbor, VALUES_MAX } from "@quorate/base";
import { CloseCode, guardClient, NET_LIMITS } from "@quorate/net";
import { decodeClientFrames, encodeClientFrames } from "@quorate/net/codec";
import { listOf, WAYS_IN } from "../fuzz/bloat.ts";
import { frameOf, ignore, ScriptedClient, scriptedPort } from "../scripted-socket.ts";

const EMPTY = new Uint8Array(0);

/** Sends frames on a new connection. Returns the answers, and how many requests have got beyond the port. */
async function send(frames, options = {}) {
  let nodeRequests = 0;
  const { clock, replica, connect } = scriptedPort({
    answerNodeRequest: () => {
      nodeRequests++;
    },
    ...options,
  });
  const client = connect().say(...frames);
  await clock.settle();
  return { answers: client.takeShort(), passed: replica.asked.length + replica.watchers.length + nodeRequests };
}

for (const [way, frameWith] of Object.entries(WAYS_IN)) {
  test(`${way} with too many values is refused before anything decodes it, and a smaller one passes`, async () => {
    assert.deepEqual(await send([frameWith(EMPTY)]), { answers: ["1 TOO_LARGE"], passed: 0 });
    assert.deepEqual(await send([frameWith(EMPTY, VALUES_MAX - 100)]), { answers: [], passed: 1 });
  });
}

test("no effect that a room can send is refused", async () => {
  const frame = WAYS_IN["an effect"]!({ 1000: 0 });
  assert.deepEqual(await send([frame]), { answers: [], passed: 1 });
});

test("a typed array passes whatever its bytes spell, but no query or watch above 4 MiB does", async () => {
  assert.equal((await send([frameOf("call", 1, { command: encodeCbor(listOf({})) })])).passed, 1);
  const large = encodeCbor(new Uint8Array(4 << 20));
  for (const frame of [frameOf("read", 1, { query: large }), frameOf("watch", 1, { request: large })])
    assert.deepEqual(await send([frame]), { answers: ["1 TOO_LARGE"], passed: 0 });
});

test("the rights of a client are not checked for a request with too many values, because that decodes it", () => {
  const rights = { isCurrent: () => true, findRefusal: () => assert.fail("the request was decoded") };
  const options = { owner: null, counters: { add: ignore }, limits: NET_LIMITS, endOfTurn: ignore };
  const client = new ScriptedClient();
  scriptedPort().port.accept(guardClient(client.make, { ...options, access: { admit: () => rights } }));
  client.hello().take();
  assert.deepEqual(client.say(WAYS_IN["a command"]!(EMPTY)).takeShort(), ["1 TOO_LARGE"]);
});

test("a message with too many values closes its connection, also in place of the hello", () => {
  const { accept, connect } = scriptedPort();
  for (const client of [accept(), connect()]) {
    client.receive(listOf(EMPTY, 3 * VALUES_MAX));
    assert.deepEqual(client.ends, [CloseCode.badFrame]);
    assert.match(client.reason, /values in a message/u);
  }
});

test("a message of 1 MiB may be full of the smallest requests", () => {
  const frames = Array.from({ length: 104_000 }, (_, index) => frameOf("read", index + 1, { machine: "" }));
  const message = encodeClientFrames(frames);
  assert.ok(message.length > 1e6 && message.length <= 1 << 20);
  assert.equal(decodeClientFrames(message).length, frames.length);
});

test("the statuses that one message asks for are limited like the send queue", async () => {
  const frames = Array.from({ length: 100 }, (_, index) => frameOf("status", index + 1));
  const { answers } = await send(frames, { limits: { clientQueueBytesMax: 100_000 } });
  assert.deepEqual([answers[0], answers.at(-1), answers.length], ["1 status", "100 OVERLOADED", 100]);
});

test("the requests of open watches are limited in bytes, and an ended watch frees its share", async () => {
  const watch = (id: number) => frameOf("watch", id, { request: new Uint8Array(10_000) });
  const frames = [watch(1), watch(2), watch(3), frameOf("watch", 4), frameOf("cancel", 1), watch(5)];
  assert.deepEqual(await send(frames, { limits: { inFlightBytesMax: 25_000 } }), {
    answers: ["3 OVERLOADED"],
    passed: 4,
  });
});
