import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { encodeCbor } from "@quorate/base";
import { initialMembers, type Replica, type Transport } from "@quorate/log";
import { compose, SESSION_MACHINE, sessionCommands } from "@quorate/machine";
import { ballotOf, ENGINE_DEFAULTS, counterOf } from "@quorate/paxos";
import type { GroupReplica } from "../../../packages/log/src/replica/group-replica.ts";
import { MemoryCluster } from "../memory-cluster.ts";
import { count } from "./group-client.ts";

const NODES = [1, 2, 3];
const GROUPS = [2, 3, 4, 5, 6, 7, 8, 9];

/** A cluster whose groups have been idle for some seconds. */
class IdleCluster extends MemoryCluster {
  readonly replicasOf = new Map<number, Map<number, Replica>>(GROUPS.map((group) => [group, new Map()]));

  /** While set, all messages of this group to this node are lost. */
  lostGroup: { readonly group: number; readonly to: number } | null = null;

  constructor(seed: number) {
    super({ seed, machine: () => compose([count]), transport: (network) => this.#lossy(network) });
    this.startAll();
    this.awaitLeader();
    for (const id of NODES) this.openGroups(id);
    this.awaitLeaders();
    this.time.run(5_000);
  }

  openGroups(id: number): void {
    for (const group of GROUPS) {
      const options = { group, machine: compose([count]), members: initialMembers(NODES) };
      this.node(id).host!.open(options, (error, replica) => {
        assert.equal(error, null);
        this.replicasOf.get(group)!.set(id, replica);
      });
    }
  }

  leaderOf(group: number): number {
    let [leader, ballot] = [0, 0];
    for (const [id, replica] of this.replicasOf.get(group)!) {
      const { openBallot } = replica.state();
      if (this.node(id).host !== null && openBallot > ballot) [leader, ballot] = [id, openBallot];
    }
    return leader;
  }

  awaitLeaders(): void {
    this.time.until("every group has a leader", () => GROUPS.every((group) => this.leaderOf(group) !== 0));
  }

  visits(): number {
    return NODES.reduce((sum, id) => sum + (this.node(id).host?.status().groupVisits ?? 0), 0);
  }

  messagesSent(): number {
    const replicas = GROUPS.flatMap((group) => [...this.replicasOf.get(group)!.values()]);
    return replicas.reduce((sum, replica) => sum + replica.status().counters["messages-sent"]!, 0);
  }

  #lossy(network: Transport): Transport {
    return {
      announce: (sender, announcement) => network.announce(sender, announcement),
      send: (group, sender, to, message) => {
        const isLost = (node: number): boolean => this.lostGroup?.group === group && this.lostGroup.to === node;
        network.send(
          group,
          sender,
          to.filter((node) => !isLost(node)),
          message,
        );
      },
      endTurn: () => network.endTurn(),
      queuedBytes: (node) => network.queuedBytes(node),
      open: (receive, refused) => network.open(receive, refused),
      close: () => network.close(),
    };
  }

  /** Returns how long it takes until each group answers a linearizable read at some node. */
  answerMs(): number[] {
    const beganMs = this.time.nowMs;
    const answeredMs = new Map<number, number>();
    while (answeredMs.size < GROUPS.length) {
      assert.ok(this.time.nowMs < beganMs + 20_000, "a group does not answer");
      for (const group of GROUPS) {
        for (const [id, replica] of this.replicasOf.get(group)!) {
          if (this.node(id).host === null || answeredMs.has(group)) continue;
          replica.read("linearizable", 0, "count", encodeCbor(null), (error) => {
            if (error === null && !answeredMs.has(group)) answeredMs.set(group, this.time.nowMs - beganMs);
          });
        }
      }
      this.time.run(10);
    }
    return [...answeredMs.values()];
  }
}

/** Stops one replica, as if its state were damaged. Its node goes on. */
function stopReplica(replica: Replica | undefined): void {
  (replica as GroupReplica).end(null);
}

const LINKS = [
  [1, 2],
  [1, 3],
  [2, 3],
] as const;

/** Single faults, each at every place where it can happen. */
const FAULTS: Readonly<Record<string, readonly ((cluster: IdleCluster) => void)[]>> = {
  "one link is cut in one direction": [...LINKS, ...LINKS.map(([one, other]) => [other, one] as const)].map(
    ([from, to]) =>
      (cluster) =>
        cluster.network.cut(from, to),
  ),
  "one link is cut in both directions": LINKS.map(([one, other]) => (cluster) => {
    cluster.network.cut(one, other);
    cluster.network.cut(other, one);
  }),
  "one node is cut off": NODES.map((id) => (cluster) => cluster.isolate(id)),
  "one node is killed": NODES.map((id) => (cluster) => cluster.kill(id)),
  "one node is killed and starts again at once": NODES.map((id) => (cluster) => {
    cluster.kill(id);
    cluster.start(id);
    cluster.openGroups(id);
  }),
  "the replicas of one node are stopped": NODES.map((id) => (cluster) => {
    for (const group of GROUPS) stopReplica(cluster.replicasOf.get(group)!.get(id));
  }),
};

describe("idle groups", () => {
  it("Get no turns and send nothing, also while one of three nodes is dead.", () => {
    const cluster = new IdleCluster(1);
    const activityIn = (ms: number): readonly number[] => {
      const before = [cluster.visits(), cluster.messagesSent()] as const;
      cluster.time.run(ms);
      return [cluster.visits() - before[0], cluster.messagesSent() - before[1]];
    };
    assert.deepEqual(activityIn(10_000), [0, 0]);
    cluster.kill(2);
    cluster.time.run(10_000);
    assert.deepEqual(activityIn(10_000), [0, 0]);
    cluster.start(2);
    cluster.openGroups(2);
    cluster.time.run(10_000);
    assert.deepEqual(activityIn(10_000), [0, 0]);
  });

  it("Keep their leaders.", () => {
    const cluster = new IdleCluster(2);
    const ballots = (): readonly number[] =>
      GROUPS.flatMap((group) => [...cluster.replicasOf.get(group)!.values()].map((replica) => replica.state().ballot));
    const before = ballots();
    for (const idleMs of [1_000, 10_000, 100_000]) {
      cluster.time.run(idleMs);
      assert.ok(Math.max(...cluster.answerMs()) < 50);
    }
    assert.deepEqual(ballots(), before);
  });

  for (const [name, faults] of Object.entries(FAULTS)) {
    it(`Answer within two election timeouts if ${name}.`, () => {
      for (const [index, fault] of faults.entries()) {
        const cluster = new IdleCluster(10 + index);
        fault(cluster);
        const answerMs = cluster.answerMs();
        assert.ok(Math.max(...answerMs) <= 2 * ENGINE_DEFAULTS.electionTimeoutMs, `${index}: ${answerMs.join(" ")}`);
      }
    });
  }

  it("Bring a node up to date that was cut off while they worked.", () => {
    const cluster = new IdleCluster(3);
    cluster.isolate(3);
    cluster.time.run(5_000);
    for (const group of GROUPS) {
      const leader = cluster.replicasOf.get(group)!.get(cluster.leaderOf(group))!;
      const openSession = sessionCommands.encodeOpen({ ttlMs: 3_600_000 });
      leader.submit({ session: 0, number: 1 }, 0, SESSION_MACHINE, openSession, () => undefined);
    }
    cluster.time.run(10_000);
    cluster.network.healAll();
    cluster.time.run(1_000);
    for (const [group, replicas] of cluster.replicasOf) {
      const revisions = new Set([...replicas.values()].map((replica) => replica.state().revision));
      assert.equal(revisions.size, 1, `group ${group}`);
    }
  });

  it("Replace a leader that a member cannot follow, because it has promised a higher ballot.", () => {
    const cluster = new IdleCluster(4);
    for (const group of GROUPS) {
      const leader = cluster.leaderOf(group);
      const [candidate, member] = NODES.filter((id) => id !== leader) as [number, number];
      const { incarnation, life, walUnit } = cluster.node(candidate).host!.status();
      const sender = { node: candidate, incarnation, life, unit: walUnit, unitAtStart: 0 };
      const ballot = ballotOf(counterOf(cluster.replicasOf.get(group)!.get(leader)!.state().ballot) + 5, candidate);
      const message = { kind: "prepare", ballot, slotFrom: 1, chosenTo: 0 } as const;
      cluster.network.inject(candidate, member, [{ group, sender, message }]);
      cluster.time.until(
        "the leader has a higher ballot",
        () => [...cluster.replicasOf.get(group)!.values()].some((replica) => replica.state().openBallot > ballot),
        3 * ENGINE_DEFAULTS.electionTimeoutMs,
      );
    }
  });

  it("Tell a member that it was removed, even if all messages about it were lost.", () => {
    const cluster = new IdleCluster(5);
    const [group] = GROUPS as [number];
    const leader = cluster.leaderOf(group);
    const removed = NODES.find((id) => id !== leader)!;
    const replicas = cluster.replicasOf.get(group)!;
    cluster.lostGroup = { group, to: removed };
    const { members } = replicas.get(leader)!.state().membership;
    const remaining = { ...members, voters: members.voters.filter(({ node }) => node !== removed) };
    replicas.get(leader)!.changeMembers(remaining, (error) => assert.equal(error, null));
    cluster.time.run(1_000);
    assert.equal(replicas.get(leader)!.state().membership.members.voters.length, 2);
    assert.equal(replicas.get(removed)!.state().role, "follower");
    cluster.lostGroup = null;
    cluster.time.run(3_000);
    assert.equal(replicas.get(removed)!.state().role, "removed");
  });

  it("Do not rely on the vote of a replica that has stopped while its node is alive.", () => {
    const cluster = new IdleCluster(6);
    for (const group of GROUPS) {
      const leader = cluster.leaderOf(group);
      const replicas = cluster.replicasOf.get(group)!;
      const [stopped, healthy] = NODES.filter((id) => id !== leader) as [number, number];
      stopReplica(replicas.get(stopped));
      cluster.time.run(10_000);
      replicas.get(leader)!.transferTo(stopped, () => undefined);
      const { members } = replicas.get(leader)!.state().membership;
      const withoutHealthy = { ...members, voters: members.voters.filter(({ node }) => node !== healthy) };
      cluster.time.run(2_000);
      replicas.get(leader)!.changeMembers(withoutHealthy, () => undefined);
      cluster.time.run(5_000);
      assert.equal(cluster.leaderOf(group), leader);
      assert.equal(replicas.get(leader)!.state().membership.members.voters.length, 3);
    }
  });
});
