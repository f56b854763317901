/** The connections of `dialOver`, over sockets that the test plays. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeTuple } from "@quorate/base";
import { CloseCode, dialOver } from "@quorate/net";
import { decodeClientFrames, decodeClientHello, encodeServerFrames, encodeServerHello } from "@quorate/net/codec";
import { ClientTag } from "../../packages/net/src/codec/tags.ts";
import { TestClock } from "../test-clock.ts";
import { frameOf, GARBAGE, openInto } from "./scripted-socket.ts";

const HELLO = encodeServerHello({ cluster: "c", node: 1, endpoints: [] });
const pongs = (...ids) => encodeServerFrames(ids.map((id) => ({ kind: "pong", id })));

function setUp(options = {}, onFrame = (_connection) => undefined) {
  const [clock, sockets, log] = [new TestClock(), [], []];
  const connection = dialOver({ clock, openSocket: openInto(sockets), helloMs: 1000, ...options })("ws://node/", {
    opened: () => log.push("opened"),
    received: ({ id }) => (log.push(id), onFrame(connection)),
    closed: ({ code }) => log.push(`closed ${code}`.trim()),
  });
  return { clock, socket: sockets[0], log, connection };
}

test("frames wait for the node's hello, and close sends those that are left", () => {
  const { clock, socket, log, connection } = setUp({ credential: "token" });
  connection.send(frameOf("ping", 1));
  socket.events.opened();
  socket.receive(HELLO);
  connection.send(frameOf("call", 2, { command: new Uint8Array(7) }));
  assert.deepEqual([socket.url, connection.queuedBytes, clock.timers], ["ws://node/client", 7, 0]);
  connection.close();
  connection.close();
  socket.end();
  assert.deepEqual(decodeClientHello(socket.sent[0]), { cluster: "", credential: "token" });
  assert.deepEqual(
    [decodeClientFrames(socket.sent[1]).map(({ id }) => id), socket.ends, log],
    [[1, 2], [1000], ["opened"]],
  );
});

test("the calls of one turn share an item", async () => {
  const { clock, socket, connection } = setUp();
  socket.receive(HELLO);
  for (const id of [1, 2]) connection.send(frameOf("call", id, { number: id }));
  await clock.settle();
  const [, ...items] = decodeTuple(socket.sent.at(-1)) as number[][];
  assert.deepEqual(
    items.map(([tag]) => tag),
    [ClientTag.calls],
  );
});

test("a connection that the client has closed says no hello, and delivers nothing more", () => {
  const early = setUp();
  early.connection.close();
  early.socket.events.opened();
  early.socket.receive(HELLO);
  assert.deepEqual([early.socket.sent, early.log, early.clock.timers], [[], [], 0]);
  const { socket, log } = setUp({}, (connection) => connection.close());
  socket.receive(HELLO).receive(pongs(1, 2));
  assert.deepEqual(log, ["opened", 1]);
});

test("nothing is sent on a connection that has ended", async () => {
  const { clock, socket, connection } = setUp();
  socket.receive(HELLO).end();
  connection.send(frameOf("ping", 1));
  await clock.settle();
  assert.deepEqual(socket.sent, []);
});

test("a node of another cluster, or one that breaks the protocol, is closed and reported once", () => {
  for (const [cluster, messages, code, expected] of [
    ["d", [HELLO], CloseCode.wrongCluster, ["closed WRONG_CLUSTER"]],
    ["c", [GARBAGE], CloseCode.badFrame, ["closed"]],
    ["c", [HELLO, GARBAGE], CloseCode.badFrame, ["opened", "closed"]],
  ] as const) {
    const { socket, log } = setUp({ cluster });
    for (const message of [...messages, pongs(1)]) socket.receive(message);
    socket.end();
    assert.deepEqual([socket.ends, log], [[code], expected]);
  }
});

test("a node without a hello is given up after helloMs, but gets more time if the client was busy", async () => {
  for (const [lateMs, waitsAgain] of [
    [100, false],
    [101, true],
  ]) {
    const { clock, socket, log } = setUp();
    clock.freeze(1000 + lateMs);
    await clock.settle();
    assert.deepEqual(log, waitsAgain ? [] : ["closed"]);
    await clock.pass(1000);
    assert.deepEqual([log, socket.ends], [["closed"], [CloseCode.silent]]);
  }
});

test("the end of a connection is explained by its reason, its code, or the refusal", () => {
  for (const [end, why] of [
    [{ reason: "the node stops" }, "the node stops"],
    [{}, "connection ended (1006)"],
    [{ refused: true }, "connection refused: no process listens there"],
  ]) {
    const [sockets, ends] = [[], []];
    dialOver({ clock: new TestClock(), openSocket: openInto(sockets) })("ws://node", {
      closed: (each) => ends.push(each),
    });
    sockets[0].end(end);
    assert.deepEqual(ends, [{ code: "", why }]);
  }
});
