import type { Clock, QuorateError } from "@quorate/base";
import type { CatalogGroup } from "@quorate/catalog";
import { pause } from "@quorate/client";
import type { Done, Host, Replica, ReplicaOptions } from "@quorate/log";
import { probeRead, type ServedReplica } from "@quorate/net";
import { MAJORITY, type Members } from "@quorate/paxos";
import { FIRST_KEYED_GROUP } from "@quorate/ranges";
import { electionPriorities } from "./election-priorities.ts";
import { findKnownGroup, type KnownGroups } from "./known-groups.ts";
import type { GroupMachines } from "./group-machines.ts";

/** Milliseconds between two checks whether all replicas serve. */
const POLL_MS = 10;

/** What {@link GroupReplicas} needs from its node. */
export interface GroupReplicasContext {
  /** The id of this node. */
  readonly node: number;
  readonly clock: Clock;
  readonly machines: GroupMachines;
  readonly upgradesAutomatically: boolean;
  /** See `NodeHooks.beforeOpen`. */
  readonly beforeOpen: (options: ReplicaOptions) => ReplicaOptions;
  /** Returns the interface to a replica for clients, which counts their requests. */
  readonly observe: (replica: Replica) => ServedReplica;
  /** Called with an error that stopped the replica of a group. */
  readonly report: (error: QuorateError) => void;
}

/** Statistics about the replicas of keyed groups on this node. */
export interface GroupCounts {
  /** Number of open replicas. */
  readonly open: number;
  /** Number of groups that this node leads. */
  readonly led: number;
  /** Number of replicas that know no leader, or have stopped. */
  readonly withoutLeader: number;
}

/** A replica of a keyed group on this node. */
interface LocalReplica {
  /** Null until the replica has restored its state. */
  replica: Replica | null;
  /** The interface to the replica for clients; null if the replica is not open, or has stopped. */
  served: ServedReplica | null;
  /** The node that leads the group, as far as this replica knows; 0 if none is known. */
  leader: number;
  /** Why the replica stopped; null while it runs. */
  error: QuorateError | null;
}

/** The replicas of keyed groups that run on this node. */
export class GroupReplicas {
  readonly #context: GroupReplicasContext;
  readonly #replicas = new Map<number, LocalReplica>();
  #priorities: readonly number[] = [];

  constructor(context: GroupReplicasContext) {
    this.#context = context;
  }

  /** Returns the interface to the replica of a group for clients; null if there is none now. */
  find(group: number): ServedReplica | null {
    return this.#replicas.get(group)?.served ?? null;
  }

  /** The replicas that are open. */
  get all(): readonly Replica[] {
    return [...this.#replicas.values()].flatMap(({ replica }) => replica ?? []);
  }

  /** The numbers of the groups whose replicas know no leader, or have stopped. */
  get groupsWithoutLeader(): readonly number[] {
    return [...this.#replicas].filter(([, { leader }]) => leader === 0).map(([group]) => group);
  }

  get counts(): GroupCounts {
    const replicas = [...this.#replicas.values()];
    return {
      open: replicas.filter(({ replica }) => replica !== null).length,
      led: replicas.filter(({ leader }) => leader === this.#context.node).length,
      withoutLeader: replicas.filter(({ leader }) => leader === 0).length,
    };
  }

  /** Returns why the replica of a group has stopped; null if it runs, or if there is none. */
  errorOf(group: number): QuorateError | null {
    return this.#replicas.get(group)?.error ?? null;
  }

  /** The numbers of the groups whose replicas have stopped. */
  get stoppedGroups(): readonly number[] {
    return [...this.#replicas].filter(([, { error }]) => error !== null).map(([group]) => group);
  }

  /** The errors of the replicas that have stopped. */
  get errors(): readonly QuorateError[] {
    return [...this.#replicas.values()].flatMap(({ error }) => error ?? []);
  }

  /** The error of the first replica that has stopped, or is halted; null if all of them run. */
  get error(): QuorateError | null {
    for (const { error } of this.#replicas.values()) if (error !== null) return error;
    for (const { replica } of this.#replicas.values()) {
      const halt = replica?.state().halt ?? null;
      if (halt !== null) return halt;
    }
    return null;
  }

  /** Opens the replica of a group. Does nothing if it is open already. */
  open(host: Host, group: number, knownGroups: KnownGroups): void {
    const record = findKnownGroup(knownGroups, group);
    if (this.#replicas.has(group) || record === undefined) return;
    const { node, machines, upgradesAutomatically, beforeOpen, observe, report } = this.#context;
    if (this.#priorities.length < knownGroups.groups.length)
      this.#priorities = electionPriorities(knownGroups.groups, node);
    const local: LocalReplica = { replica: null, served: null, leader: 0, error: null };
    this.#replicas.set(group, local);
    const options = {
      group,
      machine: machines.composeKeyedGroup(group, knownGroups),
      members: firstMembersOf(record),
      emptyAt: record.emptyAt ?? 0,
      upgradesAutomatically,
      priority: this.#priorities[group - FIRST_KEYED_GROUP]!,
      leavesWhenRemoved: true,
      onLeft: () => this.#replicas.delete(group),
      onFailed: (error: QuorateError): void => {
        markStopped(local, error);
        report(error);
      },
    };
    host.open(beforeOpen(options), (error, replica) => {
      if (error === null) {
        local.replica = replica;
        local.served = withConfirmedRefusals(withFreshSnapshots(observe(replica)));
        replica.followLeader((leader) => this.#handleLeader(local, leader));
        this.#handleLeader(local, replica.state().leader);
      } else markStopped(local, error);
    });
  }

  /**
   * Resolves once each replica either knows a leader or has stopped. Also resolves if some replicas
   * still know no leader `leaderMsMax` milliseconds after all of them were opened.
   *
   * @param isFetching - returns whether a replica waits for the snapshot of another node, which may
   * be down.
   */
  async untilServed(leaderMsMax: number, isFetching: (group: number) => boolean): Promise<void> {
    const { clock } = this.#context;
    let openedMs: number | null = null;
    for (;;) {
      const running = [...this.#replicas].filter(([group, { error }]) => error === null && !isFetching(group));
      if (running.every(([, { leader }]) => leader !== 0)) return;
      if (running.every(([, { replica }]) => replica !== null)) openedMs ??= clock.nowMs();
      if (openedMs !== null && clock.nowMs() - openedMs >= leaderMsMax) return;
      await pause(clock, POLL_MS);
    }
  }

  #handleLeader(local: LocalReplica, leader: number): void {
    local.leader = leader;
    // A replica that ends with its node, or leaves its group, has no leader any more.
    const error = leader === 0 ? local.replica!.state().error : null;
    if (error !== null) markStopped(local, error);
  }
}

function markStopped(local: LocalReplica, error: QuorateError): void {
  local.error ??= error;
  // From now on, the client port passes requests on to the leader, as if this node had no replica.
  local.served = null;
}

/**
 * Changes how a replica answers requests for snapshots: a new snapshot contains everything that was
 * acknowledged before the request. Otherwise, a backup would first have to ask each group for its
 * revision.
 */
function withFreshSnapshots(replica: ServedReplica): ServedReplica {
  return {
    ...replica,
    snapshot: (slot, position, minRevision, done, holder) => {
      if (slot > 0) return replica.snapshot(slot, position, minRevision, done, holder);
      probeRead(replica, (error) => {
        if (error !== null) return done(error, undefined as never);
        replica.snapshot(slot, position, Math.max(minRevision, replica.status().revision), done, holder);
      });
    },
  };
}

/**
 * Lets a replica catch up before it refuses a read or a watch with `WRONG_GROUP`. It may only lag behind
 * an import. A client that routes by `map` alone would then wait for a newer map, which never comes.
 */
function withConfirmedRefusals(replica: ServedReplica): ServedReplica {
  const confirm = <T>(send: (done: Done<T>) => void, done: Done<T>): void =>
    send((error, value) => {
      if (error?.code !== "WRONG_GROUP") return done(error, value);
      probeRead(replica, (failure) => (failure === null ? send(done) : done(failure, value)));
    });
  return {
    ...replica,
    read: (level, minRevision, machine, query, done) => {
      if (level === "linearizable") return replica.read(level, minRevision, machine, query, done);
      confirm((end) => replica.read(level, minRevision, machine, query, end), done);
    },
    watch: (minRevision, machine, request, wake, done) =>
      confirm((end) => replica.watch(minRevision, machine, request, wake, end), done),
  };
}

function firstMembersOf({ firstMembers, standby, timeline }: CatalogGroup): Members {
  return {
    voters: firstMembers.map((member) => ({ ...member, zone: 0 })),
    nonVoters: standby?.replicas.map((member) => ({ ...member, zone: 0, isStandby: true })) ?? [],
    quorum: MAJORITY,
    // A group with leases is never idle, because the leader must renew its lease all the time.
    leaseMs: 0,
    ...(standby === undefined ? {} : { standby: { mode: standby.mode, arbiter: standby.arbiter } }),
    ...(timeline === undefined ? {} : { timeline }),
  };
}
