import assert from "node:assert/strict";
import { test } from "node:test";
import type { CallFrame, ClientFrame, ServerFrame, WatchFrame } from "@quorate/client";
import { type ClientPort, createClientPort } from "@quorate/net";
import { decodeServerFrames, encodeClientFrames, encodeClientHello } from "@quorate/net/codec";
import { TestClock } from "../../test-clock.ts";
import { FakeReplica, type QuorateError } from "../sockets.ts";

const CALL: CallFrame = {
  kind: "call",
  id: 1,
  group: 5,
  passOn: true,
  session: 4,
  number: 7,
  releasedTo: 3,
  machine: "rooms",
  command: Uint8Array.of(9),
};
const WATCH: WatchFrame = {
  kind: "watch",
  id: 1,
  group: 5,
  passOn: true,
  minRevision: 0,
  windowBytes: 1000,
  machine: "rooms",
  request: new Uint8Array(0),
};

/** The client ports of three nodes in memory, and a client of node 1. */
class Ports {
  readonly clock = new TestClock();
  /** The leader of each group. All nodes know it, also those without a replica of the group. */
  readonly leaders = new Map<number, number>();
  /** Nodes whose messages to other nodes are lost. */
  readonly silent = new Set<number>();
  readonly ports = new Map<number, ClientPort>();
  readonly received: ServerFrame[] = [];
  readonly #replicas = new Map<string, FakeReplica>();
  #receive: (bytes: Uint8Array) => void = () => undefined;

  constructor() {
    for (const node of [1, 2, 3]) {
      const send = (to: number, run: () => void): void =>
        this.clock.endOfTurn(() => {
          if (!this.silent.has(node) && !this.silent.has(to)) run();
        });
      const port = createClientPort({
        cluster: "c",
        node,
        endpoints: new Map(),
        clock: this.clock,
        replica: (group) => this.#replicas.get(`${node}/${group}`) ?? null,
        leaders: () => new Map(this.leaders),
        relays: {
          seed: node,
          carrier: () => ({
            relay: (to, message) => send(to, () => this.ports.get(to)!.receiveRelay(node, message)),
            queuedBytes: () => 0,
          }),
        },
        answerNodeRequest: (topic, content, done) => done(null, Uint8Array.of(node, topic.length, ...content)),
      });
      this.ports.set(node, port);
    }
    this.#connect();
  }

  /** Gives a node a replica of a group. */
  addReplica(node: number, group: number): FakeReplica {
    const replica = new FakeReplica();
    this.#replicas.set(`${node}/${group}`, replica);
    return replica;
  }

  /** Lets `node` lead a group, and waits until the nodes know it. */
  async elect(node: number, group: number): Promise<void> {
    this.leaders.set(group, node);
    await this.clock.pass(50);
  }

  async send(...frames: readonly ClientFrame[]): Promise<void> {
    this.#receive(encodeClientFrames(frames));
    await this.clock.settle();
  }

  /** Returns what the client has received since the last call, without the leaders. */
  takeReceived(): readonly ServerFrame[] {
    return this.received.splice(0).filter(({ kind }) => kind !== "leaders");
  }

  #connect(): void {
    this.ports.get(1)!.accept(({ message }) => {
      this.#receive = message;
      const ignore = (): void => undefined;
      let hasHello = false;
      return {
        send: (bytes) => {
          if (hasHello) this.received.push(...decodeServerFrames(bytes));
          hasHello = true;
        },
        queuedBytes: 0,
        ping: ignore,
        close: ignore,
        terminate: ignore,
      };
    });
    this.#receive(encodeClientHello({ cluster: "c", credential: "" }));
  }
}

const REPLY = { bytes: Uint8Array.of(1), revision: 9, logTimeMs: 3 };

test("a node without a replica of a group names the leader to a client that must ask it directly", async () => {
  const ports = new Ports();
  await ports.send({ ...CALL, passOn: false });
  await ports.elect(2, 5);
  await ports.send({ ...CALL, id: 2, passOn: false });
  assert.deepEqual(
    ports.takeReceived().map((frame) => frame.kind === "error" && [frame.code, frame.outcome, frame.leader]),
    [
      ["NOT_FORMED", "not-applied", 0],
      ["NO_LEADER", "not-applied", 2],
    ],
  );
});

test("a call that waits for a dead leader ends as unknown soon after the node has heard of the next one", async () => {
  const ports = new Ports();
  await ports.elect(2, 5);
  const leaders = [2, 3].map((node) => ports.addReplica(node, 5));
  await ports.send(CALL);
  ports.silent.add(2);
  await ports.clock.pass(100);
  assert.deepEqual(ports.takeReceived(), []);
  await ports.elect(3, 5);
  const [error] = ports.takeReceived();
  assert.ok(error?.kind === "error");
  assert.deepEqual([error.code, error.outcome, error.settled], ["NO_LEADER", "unknown", false]);
  await ports.send({ ...CALL, id: 2 });
  assert.deepEqual(leaders[1]!.asked[0]!.request, { session: 4, number: 7 });
});

test("a call that waits for a connection to a dead leader is refused once there is another leader", async () => {
  const ports = new Ports();
  await ports.elect(2, 5);
  ports.silent.add(2);
  await ports.send(CALL);
  assert.deepEqual(ports.takeReceived(), []);
  await ports.elect(3, 5);
  const [error] = ports.takeReceived();
  assert.ok(error?.kind === "error");
  assert.deepEqual([error.code, error.outcome], ["NO_LEADER", "not-applied"]);
});

test("when a node no longer leads one group, requests to its other groups go on", async () => {
  const ports = new Ports();
  for (const group of [5, 6]) await ports.elect(2, group);
  const [five, six] = [5, 6].map((group) => ports.addReplica(2, group)) as [FakeReplica, FakeReplica];
  await ports.send(CALL, { ...CALL, id: 2, group: 6 });
  await ports.elect(3, 5);
  assert.deepEqual(
    ports.takeReceived().map((frame) => frame.kind === "error" && [frame.id, frame.outcome]),
    [[1, "unknown"]],
  );
  for (const { done } of [...five.asked, ...six.asked]) done(null, REPLY);
  await ports.clock.settle();
  assert.deepEqual(ports.takeReceived(), [{ kind: "reply", id: 2, ...REPLY }]);
});

test("clients get the leaders of all groups, and again within a second when one has changed", async () => {
  const ports = new Ports();
  for (const [group, node] of [
    [1, 1],
    [5, 2],
  ] as const)
    ports.leaders.set(group, node);
  await ports.clock.pass(1000);
  ports.leaders.set(5, 3);
  await ports.clock.pass(3000);
  assert.deepEqual(ports.received, [
    { kind: "leaders", leaders: [] },
    {
      kind: "leaders",
      leaders: [
        { group: 1, node: 1 },
        { group: 5, node: 2 },
      ],
    },
    {
      kind: "leaders",
      leaders: [
        { group: 1, node: 1 },
        { group: 5, node: 3 },
      ],
    },
  ]);
});

test("a watch ends if the replica here has had no leader for two seconds, and an idle group is never asked", async () => {
  const ports = new Ports();
  for (const group of [5, 6]) await ports.elect(2, group);
  const [five, six] = [5, 6].map((group) => ports.addReplica(1, group)) as [FakeReplica, FakeReplica];
  await ports.send(WATCH, { ...WATCH, id: 2, group: 6 });
  await ports.clock.pass(5000);
  five.leader = 0;
  await ports.clock.pass(1000);
  assert.deepEqual(ports.takeReceived(), []);
  await ports.clock.pass(1000);
  assert.deepEqual(
    ports.takeReceived().map((frame) => [frame.kind, "id" in frame && frame.id]),
    [["watch-ended", 1]],
  );
  // This node no longer hears from the leader, although the replica still names it.
  ports.leaders.delete(6);
  await ports.clock.pass(2000);
  const ended = ports.takeReceived().filter(({ kind }) => kind === "watch-ended");
  assert.deepEqual(
    ended.map((frame) => "id" in frame && frame.id),
    [2],
  );
  assert.deepEqual([...five.asked, ...six.asked], []);
});

test("a watch that another node serves ends once that node no longer leads the group", async () => {
  const ports = new Ports();
  await ports.elect(2, 5);
  ports.addReplica(2, 5);
  await ports.send(WATCH);
  ports.silent.add(2);
  ports.leaders.set(5, 3);
  await ports.clock.pass(1000);
  assert.deepEqual(
    ports.takeReceived().map((frame) => [frame.kind, "id" in frame && frame.id]),
    [["watch-ended", 1]],
  );
});

test("a request to a node that does not answer fails, and says whether it was sent", async () => {
  const ports = new Ports();
  const errors: (QuorateError | null)[] = [];
  const ask = (): void => ports.ports.get(1)!.askNode(2, "load", new Uint8Array(0), (error) => void errors.push(error));
  ask();
  await ports.clock.settle();
  ports.silent.add(2);
  ask();
  await ports.clock.pass(3000);
  ask();
  await ports.clock.pass(3000);
  assert.deepEqual(
    errors.map((error) => error && [error.code, error.outcome]),
    [null, ["NO_REPLICA", "unknown"], ["NO_REPLICA", "not-applied"]],
  );
});
