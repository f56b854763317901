import assert from "node:assert/strict";
import { test } from "node:test";
import type { Announcement, NodeHeartbeat, Transport } from "@quorate/log";
import { ENGINE_DEFAULTS, MAJORITY, type Members, type Sender } from "@quorate/paxos";
import { findCloseNodes, type GroupMembers } from "../../../packages/log/src/host/close-nodes.ts";
import { NodeWatch } from "../../../packages/log/src/host/node-watch.ts";
import { TestTime } from "../test-time.ts";

const { heartbeatMs, electionTimeoutMs } = ENGINE_DEFAULTS;
const RARE_MS = 800;

const range = (count: number) => Array.from({ length: count }, (_, index) => index + 1);

function membersOf(voters: readonly number[], nonVoters: readonly number[] = []): Members {
  const toMembers = (nodes: readonly number[]) => nodes.map((node) => ({ node, incarnation: node, zone: 0 }));
  return { voters: toMembers(voters), nonVoters: toMembers(nonVoters), quorum: MAJORITY, leaseMs: 0 };
}

/** The watches of a cluster. A heartbeat arrives one interval after it was sent. */
class Watches {
  /** By node. */
  readonly replicas = new Map<number, GroupMembers[]>();
  /** Nodes whose heartbeats are lost. */
  readonly muted = new Set<number>();
  readonly #time = new TestTime();
  readonly #heartbeatMs: number;
  readonly #watches = new Map<number, NodeWatch>();
  #sent: { from: Sender; to: number; message: NodeHeartbeat }[] = [];

  /** The last `removed` nodes are no members of the main group. */
  constructor(count: number, { removed = 0, protocol = ENGINE_DEFAULTS } = {}) {
    const nodes = range(count);
    const main = {
      members: membersOf(
        [3],
        nodes.filter((node) => node !== 3 && node <= count - removed),
      ),
      hearLeader: () => undefined,
    };
    this.#heartbeatMs = protocol.heartbeatMs;
    const send = (_group: number, from: Sender, [to]: number[], message: NodeHeartbeat): void =>
      void this.#sent.push({ from, to: to!, message });
    for (const node of nodes) {
      const watch = new NodeWatch({
        options: { clock: this.#time.clock(), transport: { send } as unknown as Transport, protocol },
        life: node,
        directory: {
          nodes: nodes.filter((other) => other !== node),
          announcementOf: () => ({}) as Announcement,
        },
        replica: (group) => (group === 1 ? main : undefined),
        replicas: () => this.replicas.get(node) ?? [],
        sender: () => ({ node, incarnation: node, life: node, unit: 0, unitAtStart: 0 }),
        greet: () => undefined,
        wakeGroup: () => undefined,
        wakeAll: () => undefined,
      });
      this.#watches.set(node, watch);
    }
    this.run(RARE_MS);
  }

  at(node: number): NodeWatch {
    return this.#watches.get(node)!;
  }

  /** Returns the heartbeats from node 1 to node 2, and whether node 1 ever took node 2 for silent. */
  run(ms: number): { heartbeats: NodeHeartbeat[]; wasSilent: boolean } {
    const result = { heartbeats: [] as NodeHeartbeat[], wasSilent: false };
    for (let passedMs = 0; passedMs < ms; passedMs += this.#heartbeatMs) {
      this.#time.run(this.#heartbeatMs);
      for (const watch of this.#watches.values()) watch.begin(this.#time.nowMs, 0);
      result.wasSilent ||= [...this.at(1).all()].some(({ from, isAlive }) => from.node === 2 && !isAlive);
      for (const { from, to, message } of this.#sent.splice(0))
        if (!this.muted.has(from.node)) this.at(to).receive(from, message);
      for (const watch of this.#watches.values()) watch.send(this.#time.nowMs);
      for (const { from, to, message } of this.#sent) if (from.node === 1 && to === 2) result.heartbeats.push(message);
    }
    return result;
  }
}

const SHARED = [{ group: 2, members: membersOf([1, 2, 3]) }];

for (const { what, nodes, removed = 0, knownAt = [], heartbeats } of [
  { what: "12 nodes send each heartbeat", nodes: 12, heartbeats: 64 },
  { what: "9 nodes that have heard 4 removed ones send each", nodes: 13, removed: 4, heartbeats: 64 },
  { what: "two of 13 nodes that share no group send one in sixteen", nodes: 13, heartbeats: 4 },
  { what: "a sender that knows of a shared group sends each", nodes: 13, knownAt: [1], heartbeats: 64 },
  { what: "a receiver that knows of a shared group gets each", nodes: 13, knownAt: [2], heartbeats: 64 },
])
  test(`${what}, and no node seems silent`, () => {
    const watches = new Watches(nodes, { removed });
    for (const node of knownAt) watches.replicas.set(node, SHARED);
    watches.run(RARE_MS);
    const result = watches.run(4 * RARE_MS);
    assert.deepEqual([result.heartbeats.length, result.wasSilent], [heartbeats, false]);
  });

for (const { intervalMs, pauseMs } of [
  { intervalMs: 10, pauseMs: 800 },
  { intervalMs: 300, pauseMs: 600 },
  { intervalMs: 700, pauseMs: 700 },
])
  test(`with an interval of ${intervalMs} ms, rare heartbeats are ${pauseMs} ms apart`, () => {
    const protocol = { ...ENGINE_DEFAULTS, heartbeatMs: intervalMs, electionTimeoutMs: 6 * intervalMs };
    const watches = new Watches(13, { protocol });
    watches.run(4 * RARE_MS);
    const [first, second] = watches.run(4 * RARE_MS).heartbeats;
    assert.equal(second!.clockMs - first!.clockMs, pauseMs);
  });

test("a distant node learns of a new leader with the next interval, and the heartbeats become rare again", () => {
  const watches = new Watches(13);
  watches.at(1).setOwnNotice({ group: 2, ballot: 5, openedTo: 0, logOffsetMs: 0, membersSlot: 0 });
  watches.run(2 * heartbeatMs);
  assert.equal(watches.at(2).leaderOf(2), 1);
  watches.run(4 * heartbeatMs);
  assert.equal(watches.run(2 * RARE_MS).heartbeats.length, 2);
});

test("a distant node may lose one heartbeat, is silent after two, and returns at once", () => {
  const watches = new Watches(13);
  watches.muted.add(2);
  watches.run(RARE_MS);
  watches.muted.clear();
  assert.equal(watches.run(2 * RARE_MS).wasSilent, false);
  watches.muted.add(2);
  assert.equal(watches.run(2 * RARE_MS + electionTimeoutMs).wasSilent, true);
  watches.run(heartbeatMs);
  watches.muted.clear();
  watches.run(2 * heartbeatMs);
  assert.equal(watches.run(RARE_MS).wasSilent, false);
});

test("whenever a node becomes close, it is silent after an election timeout, and only if it has failed", () => {
  for (let phaseMs = 0; phaseMs < RARE_MS; phaseMs += heartbeatMs)
    for (const hasFailed of [false, true]) {
      const watches = new Watches(13);
      watches.run(phaseMs);
      watches.replicas.set(1, SHARED);
      if (hasFailed) watches.muted.add(2);
      assert.equal(watches.run(heartbeatMs + electionTimeoutMs).wasSilent, hasFailed, `after ${phaseMs} ms`);
    }
});

const MAIN = membersOf([1, 2], range(13).slice(2));
const KEYED = [{ group: 2, members: membersOf([3, 4], [5]) }];

for (const { what, self = 3, main, keyed = [], close } of [
  { what: "all members of a keyed group", main: MAIN, keyed: KEYED, close: [3, 4, 5] },
  { what: "the voters of the main group, for a voter", self: 1, main: MAIN, close: [1, 2] },
  { what: "no members of the main group, for a non-voter", main: MAIN, close: [] },
  { what: "all nodes of a cluster with a standby", main: { ...MAIN, standby: {} } as Members, close: null },
  { what: "all nodes, for a node without a replica of the main group", main: undefined, close: null },
])
  test(`close are ${what}`, () => {
    const replicas = main === undefined ? keyed : [{ group: 1, members: main }, ...keyed];
    assert.deepEqual(findCloseNodes(self, main, replicas), close && new Set(close));
  });
