import assert from "node:assert/strict";
import { test } from "node:test";
import { shapeLinks, withShapes } from "../../../packages/net/src/node/shaped-links.ts";
import { TestClock } from "../../test-clock.ts";
import { eventsInto, GARBAGE, openInto } from "../scripted-socket.ts";

const shape = (isCut) => shapeLinks({ "far:1": { rttMs: 20, isCut } });

/** Opens a connection over a link with a round trip of 20 ms, in virtual time. */
function setUp(t, url = "ws://far:1/peer") {
  const [clock, sockets, log] = [new TestClock(), [], []];
  t.mock.method(performance, "now", () => clock.nowMs());
  t.mock.method(globalThis, "setTimeout", (run, ms) => clock.after(ms, run));
  t.mock.method(globalThis, "clearTimeout", (cancel) => cancel?.());
  t.mock.method(globalThis, "setImmediate", (run) => clock.endOfTurn(run));
  t.after(() => shapeLinks({}));
  shape(false);
  return { clock, sockets, log, socket: withShapes(openInto(sockets))(url, eventsInto(log)) };
}

test("a connection to an address without a shape is not wrapped", (t) => {
  const { sockets, socket } = setUp(t, "ws://near:1/peer");
  assert.equal(socket, sockets[0]);
});

test("everything takes half a round trip in each direction, and keeps its order", async (t) => {
  const { clock, sockets, log, socket } = setUp(t);
  await clock.pass(5);
  socket.send(GARBAGE);
  await clock.pass(4);
  assert.deepEqual([sockets.length, clock.timers], [0, 1]);
  await clock.pass(1);
  sockets[0].events.opened();
  sockets[0].events.drained();
  assert.deepEqual([sockets[0].sent, log], [[], ["drained"]]);
  socket.close(1000, "");
  await clock.pass(10);
  assert.deepEqual(
    [sockets[0].sent, sockets[0].ends, log, clock.timers],
    [[GARBAGE], [1000], ["drained", "opened"], 0],
  );
  sockets[0].end();
  await clock.pass(10);
  assert.equal(log.at(-1), "closed");
});

test("a cut holds messages back until it ends", async (t) => {
  const { clock, sockets, socket } = setUp(t);
  await clock.pass(10);
  shape(true);
  socket.send(GARBAGE);
  await clock.pass(1000);
  assert.deepEqual(sockets[0].sent, []);
  shape(false);
  assert.deepEqual(sockets[0].sent, [GARBAGE]);
});

test("a close during a cut breaks the connection at once, and nothing passes or stays afterwards", async (t) => {
  const { clock, sockets, log, socket } = setUp(t);
  await clock.pass(10);
  shape(true);
  socket.send(GARBAGE);
  await clock.pass(10);
  sockets[0].receive(GARBAGE);
  socket.close(1000, "");
  socket.terminate();
  socket.send(GARBAGE);
  sockets[0].events.drained();
  assert.equal(clock.timers, 0);
  shape(false);
  await clock.pass(100);
  assert.deepEqual([sockets[0].ends[0], sockets[0].sent, log], ["terminated", [], ["closed"]]);
});
