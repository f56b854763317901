import assert from "node:assert/strict";
import type { QuorateError } from "@quorate/base";
import { initialMembers, type Replica, type ReplicaOptions } from "@quorate/log";
import { compose } from "@quorate/machine";
import type { Member, Members } from "@quorate/paxos";
import { MemoryCluster, type ClusterOptions } from "../memory-cluster.ts";
import { count, GroupClient } from "./group-client.ts";

export const GROUP = 2;

/** Limits with which the log soon deletes old entries. */
export const SHORT_LOG: Partial<ClusterOptions> = {
  limits: { checkpointEntries: 10, batchBytesMax: 4_096, commandBytesMax: 4_096, batchCommandsMax: 2 },
  walLimits: { segmentBytes: 16 * 1024, unitBytesMax: 16 * 1024, recycledMax: 0 },
};

/**
 * Group 2 of a cluster in memory. The nodes 1 to 3 formed the cluster, and all other nodes have
 * joined it. Removed replicas of the group delete their data.
 */
export class SecondGroup {
  readonly cluster: MemoryCluster;
  /** The running replicas, by node. */
  readonly replicas = new Map<number, Replica>();
  /** The nodes whose replica has left, in order. */
  readonly left: number[] = [];
  /** The errors with which the group could not be opened. */
  readonly errors: QuorateError[] = [];
  readonly #first: Members;
  #client: GroupClient | null = null;

  /** @param first - the first members of the group. */
  constructor(nodes: number, first: readonly number[], options: Partial<ClusterOptions> = {}) {
    this.cluster = new MemoryCluster({ machine: () => compose([count]), ...options });
    this.cluster.startAll();
    this.cluster.awaitLeader();
    for (let id = 4; id <= nodes; id++) {
      this.cluster.add(id);
      this.cluster.start(id, true);
    }
    this.cluster.time.until("all nodes serve", () => this.cluster.replicas.length === nodes);
    this.#first = { ...initialMembers(first), voters: first.map((id) => this.member(id)) };
    for (const id of first) this.open(id);
    this.awaitLeader();
  }

  /** Waits until `met` returns true. Asks only every 5 ms, because the states of replicas are large. */
  until(what: string, met: () => boolean): void {
    const endMs = this.cluster.time.nowMs + 10_000;
    while (!met()) {
      if (this.cluster.time.nowMs > endMs) throw new Error(`${what}: not within 10 s`);
      this.cluster.time.run(5);
    }
  }

  /** The node with the disk that it has now. */
  member(id: number): Member {
    return { node: id, incarnation: this.cluster.node(id).host!.status().incarnation, zone: 0 };
  }

  open(id: number, own: Partial<ReplicaOptions> = {}): void {
    const options = {
      group: GROUP,
      machine: compose([count]),
      members: this.#first,
      leavesWhenRemoved: true,
      onLeft: () => {
        this.replicas.delete(id);
        this.left.push(id);
      },
      ...own,
    };
    this.cluster.node(id).host!.open(options, (error, replica) => {
      if (error === null) this.replicas.set(id, replica);
      else this.errors.push(error);
    });
  }

  /** Starts the process of a node again, without opening the group. */
  restart(id: number): void {
    this.kill(id);
    this.cluster.start(id, id > 3);
    this.cluster.time.until("the node serves", () => this.cluster.node(id).replica !== null);
  }

  kill(id: number): void {
    this.replicas.delete(id);
    this.cluster.kill(id);
  }

  leader(): Replica | undefined {
    return [...this.replicas.values()].find((replica) => {
      const { openBallot, versions } = replica.state();
      return openBallot !== 0 && versions.size > 0;
    });
  }

  awaitLeader(): Replica {
    this.until("the group has a leader", () => this.leader() !== undefined);
    return this.leader()!;
  }

  /** Makes these nodes the voters of the group, and waits until they are. */
  change(...ids: readonly number[]): void {
    const members = { ...this.#first, voters: ids.map((id) => this.member(id)) };
    const isDone = (): boolean => {
      const voters = this.leader()?.state().membership.members.voters ?? [];
      return voters.length === ids.length && voters.every(({ node }, index) => node === ids[index]);
    };
    this.awaitLeader().changeMembers(members, (error) => assert.equal(error, null));
    this.until(`the voters are ${ids.join(", ")}`, isDone);
  }

  write(writes: number, bytes: number = 10): void {
    this.#client ??= new GroupClient(this.cluster, () => [...this.replicas.values()]);
    for (let write = 0; write < writes; write++) this.#client.write(bytes);
  }

  awaitLeft(id: number): void {
    this.until(`node ${id} leaves`, () => this.left.includes(id));
  }

  /** Whether the disk of a node says that its replica has left; undefined without any data. */
  hasLeft(id: number): boolean | undefined {
    const stored = this.cluster.node(id).host!.storedGroups();
    return stored.find(({ group }) => group === GROUP)?.hasLeft;
  }

  /** The paths of the group's snapshot files on the disk of a node. */
  snapshotFiles(id: number): readonly string[] {
    const { disk } = this.cluster.node(id);
    return disk.paths().filter((path) => path.startsWith(`snapshot/${GROUP}`));
  }
}
