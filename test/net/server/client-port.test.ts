import assert from "node:assert/strict";
import { after, test } from "node:test";
import { type ClientPort, type ClientPortOptions, createClientPort } from "@quorate/net";
import { dialWebSocket, type Listener } from "@quorate/net/node";
import { decodeServerFrames, decodeServerHello, encodeClientFrames, encodeClientHello } from "@quorate/net/codec";
import { type ClientFrame, DIRECT_ROUTE, type ServerFrame } from "@quorate/client";
import { TestClock } from "../../test-clock.ts";
import { clock, closing, FakeReplica, listening, type RawSocket, rawSocket, until } from "../sockets.ts";

const open: Listener[] = [];
after(() => Promise.all(open.map(closing)));

interface Served {
  readonly replica: FakeReplica;
  readonly port: ClientPort;
  readonly url: string;
}

async function serve(options: Partial<ClientPortOptions> = {}): Promise<Served> {
  const replica = new FakeReplica();
  const endpoints = new Map([[1, "ws://one"]]);
  const port = createClientPort({ cluster: "c", node: 1, endpoints, clock, replica: () => replica, ...options });
  const listener = await listening({ clients: port });
  open.push(listener);
  return { replica, port, url: `${listener.endpoint}/client` };
}

async function greeted(url: string): Promise<RawSocket> {
  const raw = await rawSocket(url);
  raw.send(encodeClientHello({ cluster: "c", credential: "" }));
  await until(() => raw.heard.length === 2);
  const [leaders] = decodeServerFrames(raw.heard.pop()!);
  assert.equal(leaders?.kind, "leaders");
  return raw;
}

const call = (id: number, text = ""): ClientFrame => ({
  kind: "call",
  id,
  ...DIRECT_ROUTE,
  session: 4,
  number: id,
  releasedTo: 0,
  machine: "kv",
  command: new TextEncoder().encode(text),
});
const frames = (raw: RawSocket): ServerFrame[] => raw.heard.slice(1).flatMap((bytes) => decodeServerFrames(bytes));

test("the hello says who answers and where the others are", async () => {
  const { url } = await serve();
  const raw = await greeted(url);
  const hello = { cluster: "c", node: 1, endpoints: [{ node: 1, endpoint: "ws://one" }] };
  assert.deepEqual(decodeServerHello(raw.heard[0]!), hello);
});

test("the replies of one turn leave as one message", async () => {
  const { replica, url } = await serve();
  const raw = await greeted(url);
  raw.send(encodeClientFrames(Array.from({ length: 100 }, (_none, index) => call(index + 1))));
  await until(() => replica.asked.length === 100);
  for (const { done, bytes } of replica.asked) done(null, { bytes, revision: 1, logTimeMs: 0 });
  await until(() => raw.heard.length > 1);
  assert.equal(raw.heard.length, 2);
  assert.equal(frames(raw).length, 100);
});

test("before there is a replica a call is refused as not applied", async () => {
  const { url } = await serve({ replica: () => null });
  const raw = await greeted(url);
  raw.send(encodeClientFrames([call(1)]));
  await until(() => raw.heard.length === 2);
  const [frame] = frames(raw);
  assert.ok(frame?.kind === "error");
  assert.equal(frame.code, "NOT_FORMED");
  assert.equal(frame.outcome, "not-applied");
});

test("requests of too many bytes are refused until the replica has answered earlier ones, cancelled or not", async () => {
  const { replica, port, url } = await serve({ limits: { inFlightBytesMax: 10 } });
  const raw = await greeted(url);
  const refused = (): readonly number[] =>
    frames(raw).flatMap((frame) => (frame.kind === "error" && frame.code === "OVERLOADED" ? [frame.id] : []));
  // Within one session, a refusal would also hold back the later calls.
  const ownCall = (id: number, text: string) => ({ ...call(id, text), session: id });
  raw.send(encodeClientFrames([ownCall(1, "12345678"), ownCall(2, "123"), ownCall(3, "12")]));
  await until(() => refused().length === 1);
  raw.send(encodeClientFrames([{ kind: "cancel", id: 1 }, ownCall(4, "1")]));
  await until(() => refused().length === 2);
  assert.deepEqual(refused(), [2, 4]);
  assert.equal(port.counters()["refused-in-flight"], 2);
  replica.asked[0]!.done(null, { bytes: new Uint8Array(0), revision: 1, logTimeMs: 0 });
  replica.asked[1]!.done(null, { bytes: new Uint8Array(0), revision: 1, logTimeMs: 0 });
  raw.send(encodeClientFrames([ownCall(5, "more than 10 bytes")]));
  await until(() => replica.asked.length === 3);
  assert.deepEqual(refused(), [2, 4]);
});

for (const [what, bytes, code, counter] of [
  ["bytes that are no frame", Uint8Array.of(255, 1, 2), 4000, "bad-frames"],
  ["a frame of another version", Uint8Array.of(0x81, 2), 4001, "refused-wrong-version"],
  ["an id that is in use", encodeClientFrames([call(1), call(1)]), 4000, "bad-frames"],
  ["a text message", "hello", 4000, ""],
] as const) {
  test(`${what}: that connection is closed with a reason, and nobody else notices`, async () => {
    const { replica, port, url } = await serve();
    replica.echoes = true;
    const bad = await greeted(url);
    const good = await greeted(url);
    bad.send(bytes);
    await until(() => bad.end !== null);
    assert.equal(bad.end?.code, code);
    assert.notEqual(bad.end.reason, "");
    if (counter !== "") assert.equal(port.counters()[counter], 1);
    good.send(encodeClientFrames([call(1)]));
    await until(() => frames(good).length === 1);
    assert.equal(port.connections(), 1);
  });
}

test("the clients of another node share a link, so the limits for one client do not apply to it", async () => {
  const fakeClock = new TestClock();
  const replica = new FakeReplica();
  const options = { cluster: "c", node: 1, endpoints: new Map(), clock: fakeClock, limits: { inFlightMax: 1 } };
  const port = createClientPort({ ...options, replica: () => replica });
  const ignore = (): void => undefined;
  for (const accept of [port.accept.bind(port), port.acceptNode.bind(port)]) {
    accept((events) => {
      fakeClock.endOfTurn(() => {
        events.message(encodeClientHello({ cluster: "c", credential: "" }));
        events.message(encodeClientFrames([call(1), call(2), call(3)]));
      });
      return { send: ignore, queuedBytes: 0, ping: ignore, close: ignore, terminate: ignore };
    });
    await fakeClock.settle();
  }
  assert.equal(replica.asked.length, 1 + 3);
});

test("by default, a connection may have 16,384 unanswered requests", async () => {
  const { replica, url } = await serve();
  const raw = await greeted(url);
  raw.send(encodeClientFrames(Array.from({ length: 16_385 }, (_, index) => call(index + 1))));
  await until(() => frames(raw).length > 0);
  assert.partialDeepStrictEqual(frames(raw), [{ id: 16_385, code: "OVERLOADED" }]);
  assert.equal(replica.asked.length, 16_384);
  raw.close();
});

test("a message that is too long ends its connection", async () => {
  const replica = new FakeReplica();
  const port = createClientPort({ cluster: "c", node: 1, endpoints: new Map(), clock, replica: () => replica });
  const listener = await listening({ clients: port, limits: { clientFrameBytesMax: 1000 } });
  open.push(listener);
  const raw = await greeted(`${listener.endpoint}/client`);
  raw.send(encodeClientFrames([call(1, "x".repeat(2000))]));
  await until(() => raw.end !== null);
  assert.equal(raw.end?.code, 1009);
  assert.equal(replica.asked.length, 0);
});

for (const [what, hello, code, counter] of [
  ["another cluster", { cluster: "d", credential: "secret" }, 4002, "refused-wrong-cluster"],
  ["a wrong credential", { cluster: "c", credential: "secreT" }, 4004, "refused-denied"],
  ["no credential", { cluster: "", credential: "" }, 4004, "refused-denied"],
] as const) {
  test(`a client that expects ${what} is refused, and counted`, async () => {
    const { port, url } = await serve({ credential: "secret" });
    const raw = await rawSocket(url);
    raw.send(encodeClientHello(hello));
    await until(() => raw.end !== null);
    assert.equal(raw.end?.code, code);
    assert.equal(port.counters()[counter], 1);
    assert.equal(port.connections(), 0);
  });
}

test("a close reason that is too long ends with a whole character", async () => {
  const { url } = await serve();
  const raw = await rawSocket(url);
  raw.send(encodeClientHello({ cluster: `xx${"😀".repeat(100)}`, credential: "" }));
  await until(() => raw.end !== null);
  assert.equal(raw.end?.reason, `this is cluster "c", not "xx${"😀".repeat(23)}`);
});

test("a client beyond the number from its address is told why, until another one leaves", async () => {
  const { port, url } = await serve({ limits: { connectionsPerAddressMax: 1 } });
  const first = await greeted(url);
  const elsewhere = await rawSocket(url, undefined, {}, "127.0.0.2");
  const ends: string[] = [];
  const events = { opened: () => ends.push("opened"), received: () => undefined };
  const dial = dialWebSocket({ clock });
  dial(url.replace("/client", ""), { ...events, closed: ({ why }) => ends.push(why) });
  await until(() => ends.length === 1);
  assert.deepEqual(ends, ["your address has too many connections (limit 1): ask another replica"]);
  assert.equal(port.counters()["refused-too-many-from-address"], 1);
  assert.equal(elsewhere.end, null);
  first.close();
  await until(() => port.connections() === 1);
  await greeted(url);
});

test("a watch sends no more than its window, and goes on when told", async () => {
  const { replica, url } = await serve();
  const raw = await greeted(url);
  const watch = {
    kind: "watch",
    id: 1,
    ...DIRECT_ROUTE,
    minRevision: 0,
    windowBytes: 10,
    machine: "kv",
    request: new Uint8Array(0),
  } as const;
  raw.send(encodeClientFrames([watch]));
  await until(() => replica.pulls > 0);
  const [served] = replica.watches;
  for (let index = 0; index < 20; index++) served!.queue.push(new Uint8Array(4));
  served!.wake();
  raw.send(encodeClientFrames([{ kind: "ping", id: 2 }]));
  await until(() => frames(raw).some(({ kind }) => kind === "pong"));
  const before = frames(raw).filter(({ kind }) => kind === "event").length;
  assert.ok(before >= 2 && before <= 3, String(before));
  raw.send(encodeClientFrames([{ kind: "more", id: 1, bytes: 1000 }]));
  await until(() => frames(raw).filter(({ kind }) => kind === "event").length === 20);
});

test("reads whose answers have no room are answered once the client has taken the others, and nothing is shed", async () => {
  const { replica, port, url } = await serve({ limits: { readHighWaterBytes: 1000, clientQueueBytesMax: 4000 } });
  const raw = await greeted(url);
  const read = (id: number): ClientFrame => ({
    kind: "read",
    ...DIRECT_ROUTE,
    id,
    level: "linearizable",
    minRevision: 0,
    machine: "kv",
    query: Uint8Array.of(id),
  });
  raw.send(encodeClientFrames(Array.from({ length: 20 }, (_none, index) => read(index + 1))));
  await until(() => replica.asked.length === 20);
  let answered = 0;
  await until(() => {
    for (const { done } of replica.asked.slice(answered)) {
      answered += 1;
      done(null, { bytes: new Uint8Array(800), revision: 1, logTimeMs: 0 });
    }
    return frames(raw).length === 20;
  });
  assert.deepEqual(new Set(frames(raw).map((frame) => "id" in frame && frame.id)).size, 20);
  assert.ok(answered > 20 && answered < 40, `each was asked at most twice: ${answered}`);
  assert.equal(port.connections(), 1);
});
