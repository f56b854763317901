import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeClientFrames, encodeServerFrames, encodeServerHello } from "@quorate/net/codec";
import { NodeLink } from "../../../packages/net/src/server/node-link.ts";
import { TestClock } from "../../test-clock.ts";
import { ignore, openInto } from "../scripted-socket.ts";

function setUp(isClusterLarge = () => false) {
  const [clock, sockets, got] = [new TestClock(), [], []];
  const options = { cluster: "c", node: 2, clock, seed: 1, isClusterLarge };
  const link = new NodeLink({ ...options, sockets: { open: openInto(sockets) } });
  const use = () => link.whenOpen((open) => got.push(open !== null));
  const answer = () => sockets.at(-1).receive(encodeServerHello({ cluster: "c", node: 2, endpoints: [] }));
  return { clock, sockets, got, link, use, answer };
}

test("requests share one attempt to connect, and are refused at once in the pause after it has failed", () => {
  const { clock, sockets, got, use, answer } = setUp();
  use();
  use();
  sockets[0].end();
  use();
  assert.deepEqual([got.splice(0), sockets.length], [[false, false, false], 1]);
  clock.freeze(20);
  use();
  answer();
  use();
  assert.deepEqual([got, sockets.length, clock.timers], [[true, true], 2, 1]);
});

test("a connection to a silent node ends within about a second, and the next request dials at once", async () => {
  const { clock, sockets, link, use, answer } = setUp();
  use();
  answer();
  link.whenOpen((open) => open.ask((id) => ({ kind: "status", id }), { lost: use }));
  await clock.pass(1500);
  assert.deepEqual([sockets[0].ends.length, sockets.length], [1, 2]);
});

/** Returns a connection in a large cluster, for which two requests wait after it has been idle. */
async function useAfterRest() {
  const parts = setUp(() => true);
  parts.use();
  const socket = parts.answer();
  const sent = [];
  socket.send = (bytes) => sent.push(...decodeClientFrames(bytes));
  await parts.clock.pass(10_000);
  assert.deepEqual([parts.got.splice(0), sent, socket.ends], [[true], [], []]);
  parts.use();
  parts.use();
  await parts.clock.pass(1);
  assert.deepEqual([parts.got, sent.map(({ kind }) => kind)], [[], ["ping"]]);
  return { ...parts, socket, pingId: sent[0].id };
}

test("in a large cluster, an idle connection is not pinged, and the next requests wait for one pong", async () => {
  const { got, use, socket, pingId } = await useAfterRest();
  socket.receive(encodeServerFrames([{ kind: "pong", id: pingId }]));
  use();
  assert.deepEqual(got, [true, true, true]);
});

test("if such a connection has ended unnoticed, the requests get a new one", async () => {
  const { got, sockets, socket, answer } = await useAfterRest();
  socket.end();
  answer();
  assert.deepEqual([got, sockets.length], [[true, true], 2]);
});

test("if its node is silent, the requests are refused without being sent", async () => {
  const { got, clock } = await useAfterRest();
  await clock.pass(2600);
  assert.deepEqual(got, [false, false]);
});

test("an unused connection is closed, and then no timer is left", async () => {
  const { clock, sockets, use, answer } = setUp();
  use();
  const socket = answer();
  socket.send = () => socket.receive(encodeServerFrames([{ kind: "pong", id: 1 }]));
  socket.ping = ignore;
  await clock.pass(29_000);
  assert.deepEqual(socket.ends, []);
  await clock.pass(1300);
  assert.deepEqual([socket.ends.length, sockets.length, clock.timers], [1, 1, 0]);
});
