import assert from "node:assert/strict";
import { test } from "node:test";
import type { Announcement, NodeHeartbeat, Transport } from "@quorate/log";
import { ENGINE_DEFAULTS, MAJORITY, type Members, type Sender } from "@quorate/paxos";
import { findCloseNodes, type GroupMembers } from "../../../packages/log/src/host/close-nodes.ts";
import { NodeWatch } from "../../../packages/log/src/host/node-watch.ts";
import { TestTime } from "../test-time.ts";

const { heartbeatMs, electionTimeoutMs } = ENGINE_DEFAULTS;
const RARE_MS = 16 * heartbeatMs;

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
  readonly #watches = new Map<number, NodeWatch>();
  #sent: { from: Sender; to: number; message: NodeHeartbeat }[] = [];

  /** @param older - a node that does not announce rare heartbeats. */
  constructor(count: number, older = 0) {
    const nodes = Array.from({ length: count }, (_, index) => index + 1);
    const send = (_group: number, from: Sender, [to]: number[], message: NodeHeartbeat): void =>
      void this.#sent.push({ from, to: to!, message });
    for (const node of nodes) {
      const watch = new NodeWatch({
        options: { clock: this.#time.clock(), transport: { send } as unknown as Transport, protocol: ENGINE_DEFAULTS },
        life: node,
        directory: {
          nodes: nodes.filter((other) => other !== node),
          announcementOf: (other) => (other === older ? {} : { rareHeartbeats: true }) as Announcement,
        },
        replica: () => undefined,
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
    for (let passedMs = 0; passedMs < ms; passedMs += heartbeatMs) {
      this.#time.run(heartbeatMs);
      for (const watch of this.#watches.values()) watch.begin(this.#time.nowMs);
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

for (const { what, nodes, knownAt = [], heartbeats } of [
  { what: "12 nodes send each heartbeat", nodes: 12, heartbeats: 64 },
  { what: "two of 13 nodes that share no group send one in sixteen", nodes: 13, heartbeats: 4 },
  { what: "a sender that knows of a shared group sends each", nodes: 13, knownAt: [1], heartbeats: 64 },
  { what: "a receiver that knows of a shared group gets each", nodes: 13, knownAt: [2], heartbeats: 64 },
])
  test(`${what}, and no node seems silent`, () => {
    const watches = new Watches(nodes);
    for (const node of knownAt) watches.replicas.set(node, SHARED);
    watches.run(RARE_MS);
    const result = watches.run(4 * RARE_MS);
    assert.deepEqual([result.heartbeats.length, result.wasSilent], [heartbeats, false]);
  });

test("an older release gets each heartbeat, without the field that it cannot decode", () => {
  const { heartbeats } = new Watches(13, 2).run(RARE_MS);
  assert.equal(heartbeats.length, 16);
  assert.ok(heartbeats.every((heartbeat) => !("allowsRare" in heartbeat)));
});

test("a distant node learns of a new leader with the next interval, and the heartbeats become rare again", () => {
  const watches = new Watches(13);
  watches.at(1).setOwnClaim({ group: 2, ballot: 5, openedTo: 0, logOffsetMs: 0, membersSlot: 0 });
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

const MAIN = membersOf([1, 2], [3, 4]);

for (const { what, self, group, members, close } of [
  { what: "all members of a keyed group", self: 3, group: 2, members: MAIN, close: [1, 2, 3, 4] },
  { what: "the voters of the main group, for a voter", self: 1, group: 1, members: MAIN, close: [1, 2] },
  { what: "no members of the main group, for a non-voter", self: 3, group: 1, members: MAIN, close: [] },
  {
    what: "all members of a main group with a standby",
    self: 3,
    group: 1,
    members: { ...MAIN, standby: {} } as Members,
    close: [1, 2, 3, 4],
  },
])
  test(`close are ${what}`, () => assert.deepEqual([...findCloseNodes(self, [{ group, members }])], close));
