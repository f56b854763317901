import assert from "node:assert/strict";
import { test } from "node:test";
import type { ConnectionEnd, ServerFrame } from "@quorate/client";
import { type ClientPort, type ClientPortOptions, createClientPort, dialInProcess } from "@quorate/net";
import { createInProcessOpener } from "../../packages/net/src/in-process-sockets.ts";
import { TestClock } from "../test-clock.ts";
import { eventsInto, frameOf, scriptedPort } from "./scripted-socket.ts";
import { clock, FakeReplica, until } from "./sockets.ts";

function createPort(options: Partial<ClientPortOptions> = {}): ClientPort {
  const replica = new FakeReplica();
  return createClientPort({ cluster: "c", node: 1, endpoints: new Map(), clock, replica: () => replica, ...options });
}

function dial(port: ClientPort): {
  frames: ServerFrame[];
  ends: ConnectionEnd[];
  send(id: number): void;
  call(id: number, command: Uint8Array, number?: number): void;
  close(): void;
} {
  const frames: ServerFrame[] = [];
  const ends: ConnectionEnd[] = [];
  const connection = dialInProcess({ clock, cluster: "c", port })("ws://ignored", {
    opened: () => undefined,
    received: (frame) => {
      if (frame.kind !== "leaders") frames.push(frame);
    },
    closed: (end) => ends.push(end),
  });
  const route = { group: 1, passOn: false };
  const call = (id: number, command: Uint8Array, number: number = id): void =>
    connection.send({ kind: "call", id, ...route, session: 1, number, releasedTo: 0, machine: "m", command });
  return { frames, ends, call, send: (id) => connection.send({ kind: "ping", id }), close: () => connection.close() };
}

test("a client in the process of a port gets all replies in order, and the port sees that it leaves", async () => {
  const port = createPort();
  const client = dial(port);
  for (let id = 1; id <= 3; id++) client.send(id);
  assert.deepEqual(client.frames, [], "nothing arrives in the turn in which it was sent");
  await until(() => client.frames.length === 3);
  assert.deepEqual(
    client.frames,
    [1, 2, 3].map((id) => ({ kind: "pong", id })),
  );
  assert.equal(port.connections(), 1);
  client.close();
  await until(() => port.connections() === 0);
  assert.deepEqual(client.ends, []);
});

test("a port that closes ends its connections inside the process once, and refuses new ones", async () => {
  const port = createPort();
  const client = dial(port);
  client.send(1);
  await until(() => client.frames.length === 1);
  port.close();
  client.send(2);
  const late = dial(port);
  await until(() => client.ends.length > 0 && late.ends.length > 0);
  for (const { ends } of [client, late]) assert.deepEqual(ends, [{ code: "", why: "the node stops" }]);
  assert.equal(client.frames.length, 1);
});

test("a port that accepts no more clients still serves its own process", async () => {
  const port = createPort({ limits: { connectionsMax: 0 } });
  const client = dial(port);
  client.send(1);
  await until(() => client.frames.length + client.ends.length > 0);
  assert.deepEqual(client.ends, []);
  client.close();
});

test("calls and replies inside the process keep their order among other frames, and share no bytes", async () => {
  const replica = new FakeReplica();
  const client = dial(createPort({ replica: () => replica }));
  const commands = [Buffer.of(1), Buffer.of(2), Buffer.of(3)];
  client.call(1, commands[0]!);
  await until(() => replica.asked.length === 1);
  client.call(2, commands[1]!);
  client.send(9);
  client.call(3, commands[2]!);
  await until(() => client.frames.length === 1);
  for (const command of commands) command.fill(0);
  assert.deepEqual(
    replica.asked.map(({ request, bytes }) => [request!.number, bytes]),
    [1, 2, 3].map((number) => [number, Uint8Array.of(number)]),
  );

  for (const { bytes, done } of replica.asked) done(null, { bytes, revision: 7, logTimeMs: 0.5 });
  await until(() => client.frames.length === 4);
  for (const { bytes } of replica.asked) bytes.fill(0);
  assert.deepEqual(
    client.frames.slice(1),
    [1, 2, 3].map((id) => ({ kind: "reply", id, revision: 7, logTimeMs: 0.5, bytes: Uint8Array.of(id) })),
  );
  client.close();
});

test("an invalid call inside the process ends its connection, and does not reach the replica", async () => {
  const replica = new FakeReplica();
  const client = dial(createPort({ replica: () => replica }));
  client.call(1, Uint8Array.of(1), 0);
  await until(() => client.ends.length > 0);
  assert.deepEqual(replica.asked, []);
});

async function openPair() {
  const [time, logs, sockets] = [new TestClock(), [[], []], []];
  sockets[0] = createInProcessOpener(time, (make) => (sockets[1] = make(eventsInto(logs[1]))))("", eventsInto(logs[0]));
  await time.settle();
  assert.deepEqual(
    logs.map((log) => log.splice(0)),
    [["opened"], []],
  );
  return { time, logs, sockets };
}

test("bytes count as queued until the other end has them, and then the sender is drained once", async () => {
  const { time, logs, sockets } = await openPair();
  for (const size of [1, 2, 2]) sockets[0].send(new Uint8Array(size));
  assert.equal(sockets[0].queuedBytes, 5);
  await time.settle();
  assert.deepEqual([sockets[0].queuedBytes, logs], [0, [["drained"], ["message", "message", "message"]]]);
});

test("after its close, an end neither sends nor receives, and each end hears of the close once", async () => {
  for (const closes of [[0], [0, 0], [0, 1]]) {
    const { time, logs, sockets } = await openPair();
    sockets[1].send(new Uint8Array(1));
    for (const index of closes) sockets[index].terminate();
    sockets[0].send(new Uint8Array(1));
    assert.equal(sockets[0].queuedBytes, 0);
    await time.settle();
    sockets[1].close(1000, "");
    await time.settle();
    assert.deepEqual(
      [logs[0], logs[1].filter((name) => name !== "drained"), sockets[0].queuedBytes],
      [["closed"], ["closed"], 0],
    );
  }
});

test("a client in the process of a port learns no addresses of other nodes", async () => {
  const endpoints = new Map([[2, "ws://two"]]);
  const { clock: time, port } = scriptedPort({ endpoints });
  const got = [];
  const events = { opened: (hello) => got.push(hello.endpoints), received: ({ kind }) => got.push(kind) };
  dialInProcess({ clock: time, cluster: "c", port })("self", events).send(frameOf("ping", 1));
  await time.settle();
  endpoints.set(3, "ws://three");
  await time.pass(1000);
  assert.deepEqual(got, [[], "leaders", "pong"]);
});
