import assert from "node:assert/strict";
import { once } from "node:events";
import { DIRECT_ROUTE, type ServerFrame, type StatusFields } from "@quorate/client";
import { test } from "node:test";
import { SESSION_MACHINE, sessionCommands, sessionResults } from "@quorate/machine";
import { CloseCode, createClientPort } from "@quorate/net";
import { decodeServerFrames, encodeClientFrames, encodeClientHello } from "@quorate/net/codec";
import type { Access, Rights } from "@quorate/net/node";
import { WebSocket } from "ws";
import { createCounters } from "../../../packages/net/src/counters.ts";
import { guardClient, OPENINGS_MAX } from "../../../packages/net/src/server/client-guard.ts";
import type { Socket, SocketEvents } from "../../../packages/net/src/socket.ts";
import { clock, closing, FakeReplica, listening, QuorateError, rawSocket, until } from "../sockets.ts";

const RIGHTS: Rights = { isAdmin: false, isCurrent: () => true, findRefusal: () => null, countSession: () => true };

test("a client that sends forbidden requests and reads no reply is disconnected", async () => {
  const replica = new FakeReplica();
  const clients = createClientPort({ cluster: "c", node: 1, endpoints: new Map(), clock, replica: () => replica });
  // Long replies fill the buffers of the system sooner.
  const access: Access = { admit: () => ({ ...RIGHTS, findRefusal: () => ({ message: "no".repeat(400) }) }) };
  const listener = await listening({ clients, access, limits: { clientQueueBytesMax: 100_000 } });
  const socket = new WebSocket(`${listener.endpoint}/client`, ["quorate.v1"]);
  await once(socket, "open");
  socket.send(encodeClientHello({ cluster: "c", credential: "" }));
  socket.pause();
  const ids = Array.from({ length: 50_000 }, (_, index) => index + 1);
  socket.send(encodeClientFrames(ids.map((id) => ({ kind: "status", id }))));
  await until(() => listener.counters()["shed-slow-clients"] === 1);
  socket.terminate();
  await closing(listener);
});

test("a refusal that must be cut in the middle of a character reaches the client", async () => {
  const clients = createClientPort({ cluster: "c", node: 1, endpoints: new Map(), clock, replica: () => null });
  const access: Access = { admit: () => ({ ...RIGHTS, findRefusal: () => ({ message: `a${"😀".repeat(5_000)}` }) }) };
  const listener = await listening({ clients, access });
  const socket = new WebSocket(`${listener.endpoint}/client`, ["quorate.v1"]);
  await once(socket, "open");
  socket.send(encodeClientHello({ cluster: "c", credential: "" }));
  await once(socket, "message");
  socket.send(encodeClientFrames([{ kind: "status", id: 1 }]));
  const [message] = (await once(socket, "message")) as [Buffer];
  const [frame] = decodeServerFrames(message);
  assert.equal(frame?.kind === "error" && frame.code, "DENIED");
  socket.terminate();
  await closing(listener);
});

test("an error while a message is checked or a reply is encoded ends only that connection", async () => {
  const status = (): StatusFields => ({ node: Symbol("no number") as never });
  const clients = createClientPort({ cluster: "c", node: 1, endpoints: new Map(), clock, replica: () => null, status });
  const findRefusal: Rights["findRefusal"] = ({ id }) => {
    if (id === 7) throw new RangeError("this check has a bug");
    return null;
  };
  const listener = await listening({ clients, access: { admit: () => ({ ...RIGHTS, findRefusal }) } });
  const [first, second, third] = await Promise.all([1, 2, 3].map(() => rawSocket(`${listener.endpoint}/client`)));
  for (const socket of [first!, second!, third!]) socket.send(encodeClientHello({ cluster: "c", credential: "" }));
  first!.send(encodeClientFrames([{ kind: "ping", id: 7 }]));
  second!.send(encodeClientFrames([{ kind: "status", id: 1 }]));
  await until(() => first!.end !== null && second!.end !== null);
  assert.deepEqual(first!.end, {
    code: CloseCode.failed,
    reason: "the node has a bug: RangeError: this check has a bug",
  });
  assert.equal(second!.end!.code, CloseCode.failed);
  assert.equal(listener.counters()["failed-connections"], 1);
  assert.equal(clients.counters()["failed-connections"], 1);
  third!.send(encodeClientFrames([{ kind: "ping", id: 1 }]));
  await until(() => third!.heard.slice(1).some((bytes) => decodeServerFrames(bytes)[0]?.kind === "pong"));
  await closing(listener);
});

test("an error of the log while it takes a request is not caught, so that it stops the node", () => {
  let receive: SocketEvents["message"] = () => undefined;
  const open = (events: SocketEvents): Socket => {
    receive = events.message;
    const ignore = (): void => undefined;
    return { send: ignore, queuedBytes: 0, ping: ignore, close: ignore, terminate: ignore };
  };
  const replica = new FakeReplica();
  replica.read = () => {
    throw new Error("the log is broken");
  };
  const clients = createClientPort({ cluster: "c", node: 1, endpoints: new Map(), clock, replica: () => replica });
  const limits = { clientFrameBytesMax: 1000, clientQueueBytesMax: 1000 };
  clients.accept(
    guardClient(open, {
      access: { admit: () => RIGHTS },
      owner: null,
      counters: createCounters(),
      limits,
      endOfTurn: setImmediate,
    }),
  );
  receive(encodeClientHello({ cluster: "c", credential: "" }));
  const request = { level: "stale", minRevision: 0, machine: "kv", query: new Uint8Array(0) } as const;
  const message = encodeClientFrames([{ kind: "read", id: 1, ...DIRECT_ROUTE, ...request }]);
  assert.throws(() => receive(message), { message: "the log is broken" });
  clients.close();
});

test("a client that must not open another session is refused, and its request reaches no replica", async () => {
  const replica = new FakeReplica();
  const clients = createClientPort({ cluster: "c", node: 1, endpoints: new Map(), clock, replica: () => replica });
  const counted: (readonly [group: number, number: number, ttlMs: number])[] = [];
  const countSession: Rights["countSession"] = (...session) => {
    counted.push(session);
    return false;
  };
  const listener = await listening({ clients, access: { admit: () => ({ ...RIGHTS, countSession }) } });
  const socket = new WebSocket(`${listener.endpoint}/client`, ["quorate.v1"]);
  await once(socket, "open");
  socket.send(encodeClientHello({ cluster: "c", credential: "" }));
  await once(socket, "message");
  const command = sessionCommands.encodeOpen({ ttlMs: 5_000 });
  const request = { session: 0, number: 77, releasedTo: 0, machine: SESSION_MACHINE, command };
  socket.send(encodeClientFrames([{ kind: "call", ...DIRECT_ROUTE, id: 1, ...request }]));
  const [message] = (await once(socket, "message")) as [Buffer];
  const [frame] = decodeServerFrames(message);
  assert.equal(frame?.kind === "error" && frame.code, "OVERLOADED");
  assert.deepEqual(counted, [[1, 77, 5_000]]);
  assert.equal(listener.counters()["refused-too-many-sessions"], 1);
  socket.terminate();
  await closing(listener);
});

test("a session belongs to its client in one group only, and no group waits for the sessions of others", async () => {
  const replicas = new Map([5, 6, 7].map((group) => [group, new FakeReplica()]));
  const replica = (group: number): FakeReplica | null => replicas.get(group) ?? null;
  const clients = createClientPort({ cluster: "c", node: 1, endpoints: new Map(), clock, replica });
  const listener = await listening({ clients, access: { admit: () => RIGHTS } });
  const socket = new WebSocket(`${listener.endpoint}/client`, ["quorate.v1"]);
  const frames: ServerFrame[] = [];
  await once(socket, "open");
  socket.send(encodeClientHello({ cluster: "c", credential: "" }));
  await once(socket, "message");
  socket.on("message", (message: Buffer) => frames.push(...decodeServerFrames(message)));
  const opening = {
    session: 0,
    releasedTo: 0,
    machine: SESSION_MACHINE,
    command: sessionCommands.encodeOpen({ ttlMs: 5_000 }),
  };
  const call = { session: 9, number: 1, releasedTo: 0, machine: "rooms", command: new Uint8Array(0) };
  const route = { kind: "call", passOn: false } as const;
  // The replica of group 6 never answers.
  socket.send(
    encodeClientFrames([
      { ...route, ...opening, id: 1, group: 5, number: 77 },
      { ...route, ...opening, id: 2, group: 6, number: 78 },
      { ...route, ...call, id: 3, group: 5 },
      { ...route, ...call, id: 4, group: 6 },
      { ...route, ...call, id: 5, group: 7 },
    ]),
  );
  await until(() => replicas.get(5)!.asked.length === 1);
  const bytes = sessionResults.encodeOpened({ session: 9, ttlMs: 5_000 });
  replicas.get(5)!.asked[0]!.done(null, { bytes, revision: 9, logTimeMs: 0 });
  await until(() => replicas.get(5)!.asked.length === 2);
  assert.deepEqual(replicas.get(5)!.asked[1]!.request, { session: 9, number: 1 });
  await until(() => frames.some((frame) => frame.kind === "error"));
  assert.deepEqual(
    frames.flatMap((frame) => (frame.kind === "error" ? [[frame.id, frame.code]] : [])),
    [[5, "SESSION_ENDED"]],
  );
  assert.equal(replicas.get(6)!.asked.length, 1);
  socket.terminate();
  await closing(listener);
});

test("a client may try again to prove its session, even if it has proven another one in the same group", async () => {
  const replica = new FakeReplica();
  const clients = createClientPort({ cluster: "c", node: 1, endpoints: new Map(), clock, replica: () => replica });
  const listener = await listening({ clients, access: { admit: () => RIGHTS } });
  const socket = await rawSocket(`${listener.endpoint}/client`);
  socket.send(encodeClientHello({ cluster: "c", credential: "" }));
  const request = { kind: "call", ...DIRECT_ROUTE, releasedTo: 0, machine: SESSION_MACHINE } as const;
  const opening = { ...request, session: 0, command: sessionCommands.encodeOpen({ ttlMs: 5_000 }) };
  const renewal = { ...request, number: 1, command: sessionCommands.encodeRenew() };
  const refusals = (): unknown[] =>
    socket.heard
      .slice(1)
      .flatMap((bytes) => decodeServerFrames(bytes))
      .flatMap((frame) => (frame.kind === "error" ? [[frame.id, frame.code]] : []));
  socket.send(
    encodeClientFrames([
      { ...opening, id: 1, number: 77 },
      { ...renewal, id: 2, session: 9 },
      { ...opening, id: 3, number: 78 },
      { ...renewal, id: 4, session: 10 },
    ]),
  );
  await until(() => replica.asked.length === 2);
  replica.asked[0]!.done(new QuorateError("NO_LEADER", "not here", { outcome: "not-applied" }), null as never);
  const bytes = sessionResults.encodeOpened({ session: 10, ttlMs: 5_000 });
  replica.asked[1]!.done(null, { bytes, revision: 10, logTimeMs: 0 });
  await until(() => replica.asked.length === 3 && refusals().length === 2);
  assert.deepEqual(replica.asked[2]!.request, { session: 10, number: 1 });
  assert.deepEqual(refusals(), [
    [1, "NO_LEADER"],
    [2, "NO_LEADER"],
  ]);

  // The log has ended session 9 meanwhile, so the same request opens another session.
  socket.send(
    encodeClientFrames([
      { ...opening, id: 5, number: 77 },
      { ...renewal, id: 6, session: 9 },
    ]),
  );
  await until(() => replica.asked.length === 4);
  const otherBytes = sessionResults.encodeOpened({ session: 11, ttlMs: 5_000 });
  replica.asked[3]!.done(null, { bytes: otherBytes, revision: 11, logTimeMs: 0 });
  await until(() => refusals().length === 3);
  assert.deepEqual(refusals()[2], [6, "SESSION_ENDED"]);
  socket.close();
  await closing(listener);
});

test("a client that has opened very many sessions on one connection must connect again", async () => {
  const replica = new FakeReplica();
  replica.submit = (request, _releasedTo, _machine, _command, done) => {
    const bytes = sessionResults.encodeOpened({ session: request.number, ttlMs: 100 });
    setImmediate(() => done(null, { bytes, revision: 1, logTimeMs: 0 }));
  };
  // Every second request names a group that does not exist, and is refused.
  const findReplica = (group: number): FakeReplica | null => (group % 2 === 1 ? replica : null);
  const clients = createClientPort({ cluster: "c", node: 1, endpoints: new Map(), clock, replica: findReplica });
  const listener = await listening({ clients, access: { admit: () => RIGHTS } });
  const socket = new WebSocket(`${listener.endpoint}/client`, ["quorate.v1"]);
  await once(socket, "open");
  socket.send(encodeClientHello({ cluster: "c", credential: "" }));
  await once(socket, "message");
  let replies = 0;
  socket.on("message", (message: Buffer) => {
    replies += decodeServerFrames(message).filter(({ kind }) => kind === "reply" || kind === "error").length;
  });
  const command = sessionCommands.encodeOpen({ ttlMs: 100 });
  const request = { kind: "call", passOn: false, session: 0, releasedTo: 0, machine: SESSION_MACHINE } as const;
  const ids = Array.from({ length: OPENINGS_MAX }, (_, index) => index + 1);
  socket.send(encodeClientFrames(ids.map((id) => ({ ...request, id, group: id, number: id, command }))));
  await until(() => replies === OPENINGS_MAX);
  const last = OPENINGS_MAX + 1;
  socket.send(encodeClientFrames([{ ...request, id: last, group: last, number: last, command }]));
  const [code] = (await once(socket, "close")) as [number];
  assert.equal(code, CloseCode.goingAway);
  await closing(listener);
});
