import assert from "node:assert/strict";
import { after, test } from "node:test";
import { type CallFrame, type ClientFrame, DIRECT_ROUTE, type ServerFrame } from "@quorate/client";
import type { Relay } from "@quorate/log";
import { Reader } from "@quorate/machine";
import { type ClientPort, createClientPort, type NetLimits } from "@quorate/net";
import type { Listener } from "@quorate/net/node";
import { decodeServerFrames, encodeClientFrames, encodeClientHello } from "@quorate/net/codec";
import { clock, closing, FakeReplica, listening, QuorateError, rawSocket, until } from "../sockets.ts";

const open: Listener[] = [];
const openPorts: ClientPort[] = [];
after(async () => {
  for (const port of openPorts) port.close();
  await Promise.all(open.map(closing));
});

const ON = { group: 1, passOn: true } as const;
const CALL: CallFrame = {
  kind: "call",
  id: 1,
  ...ON,
  session: 4,
  number: 7,
  releasedTo: 3,
  machine: "kv",
  command: Uint8Array.of(9),
};

interface Pair {
  readonly own: FakeReplica;
  readonly leader: FakeReplica;
  /** What the client has received, without the hello and the leaders. */
  received(): readonly ServerFrame[];
  send(...frames: readonly ClientFrame[]): void;
}

/** Connects a client to node 1. Node 2 leads, and `queuedBytes` wait to be sent there. */
async function connectBehind(queuedBytes = 0, limits: Partial<NetLimits> = {}): Promise<Pair> {
  const ports = new Map<number, ClientPort>();
  const replicas = [1, 2].map((node, index) => {
    const replica = new FakeReplica();
    const relay = (to: number, message: Relay): void =>
      void setImmediate(() => ports.get(to)!.receiveRelay(node, message));
    const port = createClientPort({
      cluster: "c",
      node,
      endpoints: new Map(),
      clock,
      limits,
      replica: () => replica,
      relays: { seed: index, carrier: () => ({ relay, queuedBytes: () => queuedBytes }) },
    });
    ports.set(node, port);
    openPorts.push(port);
    return replica;
  });
  const listener = await listening({ clients: ports.get(1)! });
  open.push(listener);
  const raw = await rawSocket(`${listener.endpoint}/client`);
  raw.send(encodeClientHello({ cluster: "c", credential: "" }));
  await until(() => raw.heard.length === 2);
  return {
    own: replicas[0]!,
    leader: replicas[1]!,
    received: () => raw.heard.slice(2).flatMap((bytes) => decodeServerFrames(bytes)),
    send: (...frames) => raw.send(encodeClientFrames(frames)),
  };
}

test("a call is passed on unchanged if the client lets the node do so, and to no other node otherwise", async () => {
  const { own, leader, received, send } = await connectBehind();
  send(CALL, { ...CALL, ...DIRECT_ROUTE, id: 2, number: 8 });
  await until(() => leader.asked.length === 1 && own.asked.length === 1);
  assert.deepEqual([leader.asked[0]!.request, leader.asked[0]!.bytes], [{ session: 4, number: 7 }, CALL.command]);
  assert.deepEqual(own.asked[0]!.request, { session: 4, number: 8 });
  leader.asked[0]!.done(null, { bytes: Uint8Array.of(1), revision: 9, logTimeMs: 3 });
  await until(() => received().length === 1);
  assert.deepEqual(received(), [{ kind: "reply", id: 1, revision: 9, logTimeMs: 3, bytes: Uint8Array.of(1) }]);
});

test("an error of the leader comes back with its outcome, its leader, and whether the log decided it", async () => {
  const { leader, received, send } = await connectBehind();
  const request = { session: 4, number: 7 };
  const errors = [
    new QuorateError("NO_LEADER", "no more", { outcome: "unknown", detail: { leader: 3 } }),
    new QuorateError("NO_LEADER", "not here", { outcome: "not-applied", detail: { leader: 0 } }),
    new QuorateError("BURNT", "burnt", { outcome: "not-applied", detail: { revision: 0 }, request }),
  ];
  send(...errors.map((_error, index) => ({ ...CALL, id: index + 1 })));
  await until(() => leader.asked.length === 3);
  for (const [index, error] of errors.entries()) leader.asked[index]!.done(error, undefined as never);
  await until(() => received().length === 3);
  const frame = { kind: "error", reason: null, settled: false } as const;
  assert.deepEqual(received(), [
    { ...frame, id: 1, code: "NO_LEADER", outcome: "unknown", message: "no more", leader: 3 },
    { ...frame, id: 2, code: "NO_LEADER", outcome: "not-applied", message: "not here", leader: 0 },
    { ...frame, id: 3, code: "BURNT", outcome: "not-applied", settled: true, message: "burnt", leader: 2 },
  ]);
  assert.equal(leader.asked.length, 3);
});

test("the leader learns that a client has cancelled a read of a room that was passed on", async () => {
  const { own, leader, send } = await connectBehind();
  send({ kind: "read", id: 1, ...ON, level: "stale", minRevision: 0, machine: "quorate.app", query: Uint8Array.of(1) });
  await until(() => own.asked.length === 1);
  own.asked[0]!.done(new QuorateError("TOO_STALE", "at revision 4", { outcome: "not-applied" }), undefined as never);
  await until(() => leader.asked.length === 1);
  send({ kind: "cancel", id: 1 });
  await until(() => Reader.of(leader.asked[0]!.bytes)!.hasGivenUp);
});

test("a watch goes to the leader if this replica lags, and its revisions are those of the leader", async () => {
  const { own, leader, received, send } = await connectBehind();
  own.watchError = new QuorateError("TOO_STALE", "at revision 4", { outcome: "not-applied" });
  own.revision = 99;
  leader.revision = 12;
  send({ kind: "watch", id: 1, ...ON, minRevision: 5, windowBytes: 1000, machine: "kv", request: new Uint8Array(0) });
  await until(() => leader.watches.length === 1);
  const [watch] = leader.watches;
  watch!.queue.push(Uint8Array.of(1), Uint8Array.of(2));
  watch!.wake();
  await until(() => received().length === 2);
  assert.deepEqual(received(), [
    { kind: "event", id: 1, revision: 0, bytes: Uint8Array.of(1) },
    { kind: "event", id: 1, revision: 12, bytes: Uint8Array.of(2) },
  ]);
  send({ kind: "cancel", id: 1 });
  await until(() => watch!.closed);
});

test("if too many events from the leader wait for slow clients, the watch that has waited longest starts again", async () => {
  const { own, leader, received, send } = await connectBehind(0, { relayedEventBytesMax: 2500 });
  own.watchError = new QuorateError("NO_LEADER", "no replica here", { outcome: "not-applied" });
  const watch = { kind: "watch", ...ON, minRevision: 0, windowBytes: 1, machine: "kv" } as const;
  send(...[1, 2, 3].map((id) => ({ ...watch, id, request: new Uint8Array(0) })));
  await until(() => leader.watches.length === 3);
  const sendEvent = (index: number, bytes: number): void => {
    leader.watches[index]!.queue.push(new Uint8Array(bytes));
    leader.watches[index]!.wake();
  };
  // The first event uses up the window of its watch, so the next one waits at node 1.
  for (const index of [0, 1, 2]) sendEvent(index, 1);
  await until(() => received().length === 3);
  for (const index of [0, 1, 2]) sendEvent(index, 1000);
  await until(() => leader.watches.some(({ closed }) => closed));
  assert.deepEqual(
    leader.watches.map(({ closed }) => closed),
    [true, false, false],
  );
  assert.equal(received().length, 3, "a client that accepts no events does not start its watch again yet");
  send(...[1, 2, 3].map((id) => ({ kind: "more", id, bytes: 2000 }) as const));
  await until(() => received().length === 6);
  assert.deepEqual(
    received()
      .slice(3)
      .map(({ kind }) => kind),
    ["watch-ended", "event", "event"],
  );
  // The other clients have got their events, so there is space again.
  for (const index of [1, 2]) sendEvent(index, 900);
  await until(() => received().length === 8);
  assert.deepEqual(
    leader.watches.map(({ closed }) => closed),
    [true, false, false],
  );
});
