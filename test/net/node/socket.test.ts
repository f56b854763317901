import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import http from "node:http";
import https from "node:https";
import { test } from "node:test";
import { WebSocket, WebSocketServer } from "ws";
import { nodeSocket, wrapNodeSocket } from "../../../packages/net/src/node/socket.ts";
import { eventsInto, GARBAGE, ignore } from "../scripted-socket.ts";

/** Wraps a fake of the `ws` socket. `calls` gets the names of its methods, and `written` the callbacks of `send`. */
function wrap(readyState: number = WebSocket.OPEN) {
  const [calls, written, log] = [[], [], []];
  const methods = ["ping", "close", "terminate"].map((name) => [name, () => calls.push(name)]);
  const send = (_message, done) => written.push(done);
  const inner = Object.assign(new EventEmitter(), Object.fromEntries(methods), { readyState, send });
  return { inner, calls, written, log, socket: wrapNodeSocket(inner, eventsInto(log)) };
}

test("only binary messages of an open socket are delivered, and any other closes it", () => {
  const { inner, calls, log } = wrap();
  inner.emit("message", GARBAGE, true);
  inner.emit("message", GARBAGE, false);
  inner.emit("message", [GARBAGE], true);
  inner.readyState = WebSocket.CLOSING;
  inner.emit("message", GARBAGE, true);
  assert.deepEqual([log, calls, inner.binaryType], [["message"], ["close", "close"], "nodebuffer"]);
});

test("a socket sends and pings only while it is open, and is drained when its last message is written", () => {
  const { inner, calls, written, log, socket } = wrap();
  for (const readyState of [WebSocket.CONNECTING, WebSocket.OPEN, WebSocket.OPEN]) {
    inner.readyState = readyState;
    socket.send(GARBAGE);
    socket.ping();
  }
  assert.deepEqual(
    [written.map((done) => (done(), log.length)), calls],
    [
      [0, 1],
      ["ping", "ping"],
    ],
  );
  socket.send(GARBAGE);
  socket.close(1000, "");
  inner.readyState = WebSocket.CLOSING;
  written.at(-1)();
  assert.deepEqual([log, calls.at(-1)], [["drained"], "close"]);
});

test("a socket whose owner ignores the drain sends without a callback", () => {
  const written: unknown[] = [];
  const send = (...values: unknown[]) => written.push(values);
  const inner = Object.assign(new EventEmitter(), { readyState: WebSocket.OPEN, send });
  wrapNodeSocket(inner, { ...eventsInto([]), ignoresDrained: true }).send(GARBAGE);
  assert.deepEqual(written, [[GARBAGE, undefined]]);
});

test("a connection counts as refused only if every address has refused it, and its end names the first cause", () => {
  const refused = { code: "ECONNREFUSED", message: "refused" };
  const timedOut = { code: "ETIMEDOUT", message: "timed out" };
  for (const [errors, closeReason, reason, isRefused] of [
    [[], "", "", false],
    [[refused, timedOut], "", "refused", true],
    [[timedOut], "bye", "bye", false],
    [[{ message: "", errors: [refused, refused] }], "", "refused; refused", true],
    [[{ message: "", errors: [refused, timedOut] }], "", "refused; timed out", false],
    [[{ message: "none", errors: [] }], "", "none", false],
  ]) {
    const { inner, log } = wrap();
    for (const error of errors) inner.emit("error", error);
    inner.emit("close", 1006, Buffer.from(closeReason));
    assert.deepEqual(log.end, { code: 1006, reason, refused: isRefused });
  }
});

const OPTIONS = { frameBytesMax: 1024, connectMs: 0, skipsMasking: false, tls: null, certificateProves: "address" };

/** Returns the options of the HTTP request that would open the socket. Nothing is sent. */
function requestOf(t, url: string, options = {}) {
  let made;
  const mocks = [http, https].map((module) =>
    t.mock.method(module, "request", (given) => {
      made = { ...given, usesTls: module === https };
      return Object.assign(new EventEmitter(), { end: ignore });
    }),
  );
  nodeSocket({ ...OPTIONS, ...options })(url, eventsInto([]));
  for (const { mock } of mocks) mock.restore();
  return made;
}

test("TLS is used for wss: or if certificates are given, and frames are masked only if a proxy could see them", (t) => {
  for (const [url, options, usesTls, isMasked] of [
    ["ws://node.invalid", {}, false, true],
    ["ws://node.invalid", { skipsMasking: true }, false, false],
    ["ws://127.0.0.1", {}, false, false],
    ["wss://node.invalid", {}, true, false],
    ["ws://node.invalid", { tls: () => ({}) }, true, false],
  ]) {
    const request = requestOf(t, url, options);
    assert.deepEqual([request.usesTls, request.generateMask === undefined], [usesTls, isMasked]);
  }
  assert.equal(requestOf(t, "ws://node.invalid", { lookup: ignore }).lookup, ignore);
});

test("an address that is no URL is refused at once", () => {
  assert.throws(() => nodeSocket(OPTIONS)("no url", eventsInto([])), SyntaxError);
});

test("the certificate of a peer must name a node, and that of a replica is checked by its address", (t) => {
  const { checkServerIdentity } = requestOf(t, "wss://node.invalid", { certificateProves: "node" });
  const names = ["URI:quorate://c/node/1", "URI:quorate://c/client/app", "DNS:node.invalid"];
  assert.deepEqual(
    names.map((subjectaltname) => checkServerIdentity("node.invalid", { subjectaltname }) === undefined),
    [true, false, false],
  );
  assert.equal(requestOf(t, "wss://node.invalid").checkServerIdentity, undefined);
});

test("a peer that has shown no certificate is not heard", async (t) => {
  const server = new WebSocketServer({ host: "127.0.0.1", port: 0 });
  t.after(() => server.close());
  await once(server, "listening");
  server.on("connection", (socket) => (socket.send(GARBAGE), socket.close()));
  for (const [certificateProves, expected] of [
    ["address", ["opened", "message"]],
    ["node", ["opened"]],
  ]) {
    const log = [];
    const open = nodeSocket({ ...OPTIONS, certificateProves });
    await new Promise((closed) => open(`ws://127.0.0.1:${server.address().port}`, { ...eventsInto(log), closed }));
    assert.deepEqual(log, expected);
  }
});

test("the bytes of a message are released only after a write that has succeeded", () => {
  const { written, socket } = wrap();
  const released: string[] = [];
  for (const name of ["failed", "written"]) socket.send(GARBAGE, () => released.push(name));
  assert.deepEqual(released, []);
  written[0](new Error("the connection broke"));
  written[1](null);
  assert.deepEqual(released, ["written"]);
});

test("messages of all sizes arrive intact, although their chunks and they are freed", async (t) => {
  const lengths = [300_000, 1, 65_536, 65_526, 9_000, 9_000, 40_000, 1_000_000, 0, 200_000, 5];
  const messages = lengths.map((length, index) => new Uint8Array(length).map((_, at) => at * 31 + index));
  const server = new WebSocketServer({ host: "127.0.0.1", port: 0 });
  t.after(() => server.close());
  await once(server, "listening");
  const [chunks, views, copies] = [[], [], []];
  const { promise: ended, resolve: closed } = Promise.withResolvers();
  server.on("connection", (socket, { socket: stream }) => {
    const message = (bytes) => (views.push(bytes), copies.push(new Uint8Array(bytes)));
    wrapNodeSocket(socket, { ...eventsInto([]), message, closed }, stream);
    stream.on("data", (chunk) => chunks.push(chunk));
  });
  const sender = new WebSocket(`ws://127.0.0.1:${server.address().port}`);
  await once(sender, "open");
  for (const message of messages) sender.send(message);
  // A control frame may come between the fragments of a message.
  sender.send(messages[0].subarray(0, 200_000), { fin: false });
  sender.ping();
  sender.send(messages[0].subarray(200_000));
  sender.close();
  await ended;
  assert.deepEqual(copies, [...messages, messages[0]]);
  assert.ok(views[0].buffer.detached, "a large message is freed");
  assert.ok(
    chunks.some((chunk) => chunk.buffer.detached),
    "consumed chunks are freed",
  );
});

for (const [mask, isZero] of [
  ["zeros", true],
  ["random bytes", false],
])
  test(`short and long messages arrive whole and in order in both directions, with a mask of ${mask}`, async (t) => {
    const messages = [0, 1, 125, 126, 70_000, 255, 256, 4_000, 4_001, 2].map((length) =>
      Buffer.from(Array.from({ length }, (_, index) => index + length)),
    );
    const server = new WebSocketServer({ host: "127.0.0.1", port: 0 });
    t.after(() => server.close());
    await once(server, "listening");
    const [echoed, masks] = [[], []];
    server.on("connection", (inner, { socket: connection }) => {
      connection.prependOnceListener("data", (chunk) => masks.push(chunk.readUInt32BE(2)));
      const events = { ...eventsInto([]), message: (bytes) => accepted.send(Buffer.from(bytes)) };
      const accepted = wrapNodeSocket(inner, events, connection);
    });
    // Only an address that is not known to be loopback gets a random mask.
    const lookup = (_name, _options, found) => found(null, [{ address: "127.0.0.1", family: 4 }]);
    const open = nodeSocket({ ...OPTIONS, frameBytesMax: 100_000, skipsMasking: isZero, lookup });
    await new Promise((closed) => {
      const dialled = open(`ws://node.invalid:${server.address().port}`, {
        ...eventsInto([]),
        opened: () => messages.forEach((message) => (dialled.send(Buffer.from(message)), dialled.ping())),
        message: (bytes) => echoed.push(Buffer.from(bytes)) === messages.length && dialled.close(1000, ""),
        closed,
      });
    });
    assert.deepEqual(echoed, messages);
    assert.equal(masks[0] === 0, isZero);
  });
