import { nameNodes, QuorateError } from "@quorate/base";
import {
  createEngine,
  type DurableState,
  type Engine,
  FIRST_ORDER_STATE,
  type MembershipEpoch,
  must,
  type Member,
  type Members,
} from "@quorate/paxos";
import type { Done } from "../disk/disk.ts";
import { leftGroup, limitsTooLow, logCorrupt } from "../errors.ts";
import { CheckpointQueue } from "../replica/context/checkpoint-queue.ts";
import { AuditBudget } from "../replica/context/audit-budget.ts";
import { GroupReplica } from "../replica/group-replica.ts";
import type { Replica } from "../replica/replica.ts";
import type { ReplicaContext, ReplicaStart } from "../replica/context/replica-context.ts";
import { findStartingPoint } from "../replica/starting-point.ts";
import type { LeadershipNotice } from "../transport/transport.ts";
import type { RecoveredGroup, SnapshotHead } from "../wal/group-log.ts";
import { entryBytesMax } from "../wal/limits.ts";
import { GroupStore } from "../store/group-store.ts";
import { createReplicaContext } from "./create-replica-context.ts";
import { type Failure, judgeFailure } from "./failure-scope.ts";
import { MAIN_GROUP } from "../main-group.ts";
import type { FailedGroup, StoredGroup } from "./host-interface.ts";
import type { ReplicaOptions } from "./host-options.ts";
import type { GroupsContext } from "./groups-context.ts";
import type { Identity } from "./identity.ts";
import { random48Bits } from "./keyed-random.ts";
import { LeavingGroups } from "./leaving-groups.ts";
import { findEmptyStart, obey } from "./timeline.ts";

/** Delay before the first snapshot of a group is written again to a full disk. */
const SPACE_RETRY_MS = 1_000;

/** A group that is being opened. */
interface GroupOpening {
  readonly options: ReplicaOptions;
  /** The initial members of the group. */
  readonly initialMembership: MembershipEpoch;
  readonly done: Done<Replica>;
}

/** What a running replica keeps of its options. `machine` may become its state, which a snapshot must be able to free. */
type KeptOptions = Pick<ReplicaOptions, "group"> & {
  readonly onLeft?: ReplicaOptions["onLeft"];
  readonly onFailed?: ReplicaOptions["onFailed"];
};

/** The groups of one node. Opens a group by restoring its snapshot and starting its replica. */
export class Groups {
  /** Due while a removed replica waits to leave. */
  dueMs: number = Infinity;
  readonly #context: GroupsContext;
  readonly #requestedGroups = new Set<number>();
  readonly replicas: Map<number, GroupReplica> = new Map();
  /** By group: the slot of the last snapshot that was unreadable. */
  readonly #damagedSlots = new Map<number, number>();
  /** Why groups could not be opened. */
  readonly #failures = new Map<number, QuorateError>();
  /** The replicas that were removed from their groups in this turn, and that must leave now. */
  readonly #removed = new Map<number, KeptOptions>();
  /** The options of the replicas in `replicas`. */
  readonly #options = new Map<number, KeptOptions>();
  readonly #leaving: LeavingGroups;
  readonly #checkpointQueue: CheckpointQueue;
  readonly #auditBudget = new AuditBudget();
  #lastReadToken = 0;
  readonly #nextReadToken = (): number => (this.#lastReadToken += 1);
  readonly #mainMembers = (): Members | null => this.replicas.get(MAIN_GROUP)?.members ?? null;

  constructor(context: GroupsContext) {
    this.#context = context;
    this.#checkpointQueue = new CheckpointQueue(context.wakeGroup, () => context.space.isTight);
    context.folder.rulings.onDurable = context.wakeGroup;
    this.#leaving = new LeavingGroups({ ...context, isEnded: () => context.stopError() !== null });
  }

  /** The groups that could not be opened, and those whose replica has stopped. */
  get failures(): readonly FailedGroup[] {
    const failed = [...this.#failures].map(([group, error]) => ({ group, error }));
    for (const [group, { failure }] of this.replicas)
      if (failure !== null && failure.code !== "CLOSED") failed.push({ group, error: failure });
    return failed;
  }

  open(identity: Identity, options: ReplicaOptions, done: Done<Replica>): void {
    const { callbacks } = this.#context;
    const { group } = options;
    if (this.#requestedGroups.has(group) || !Number.isSafeInteger(group) || group < 1) {
      const words = `group ${group} cannot be opened: it is already open, or its id is not an integer of at least 1`;
      return callbacks.refuse(
        done,
        new QuorateError("BAD_OPTION", words, { outcome: "not-applied", detail: { group } }),
      );
    }
    const initialMembership = createInitialMembership(identity, options.members);
    if (initialMembership instanceof QuorateError) return callbacks.refuse(done, initialMembership);
    this.#requestedGroups.add(group);
    this.#failures.delete(group);
    this.#context.folder.roster.enrol(group, () => {
      const stopReason = this.#context.stopError();
      if (stopReason === null) this.#restoreSnapshot({ options, initialMembership, done }, identity);
      else callbacks.refuse(done, stopReason);
    });
  }

  /**
   * Takes the final checkpoints of all groups. They run in parallel, since each may take up to
   * `closeMsMax`.
   */
  saveFinalCheckpoints(done: () => void): void {
    let remaining = this.replicas.size + 1;
    const onEnded = (): void => {
      remaining -= 1;
      if (remaining === 0) done();
    };
    this.#leaving.close(onEnded);
    for (const replica of this.replicas.values())
      replica.saveFinalCheckpoint(this.#context.options.limits.closeMsMax, onEnded);
  }

  /**
   * Ends the replicas that were removed from their groups in this turn, and deletes their data. They
   * never confirm the votes that they have cast in this turn, so nobody relies on them.
   */
  leaveRemoved(): void {
    for (const [group, options] of this.#removed) {
      const replica = this.replicas.get(group);
      if (replica?.failure === null && !replica.mayLeave) continue;
      // A failover counts on the replicas that it was told of.
      if (!this.#context.timeline().isOpen) continue;
      this.#removed.delete(group);
      // The node may have become a member again in the same turn.
      if (replica === undefined || replica.failure !== null || replica.state().role !== "removed") continue;
      this.#leave(replica, options);
    }
    if (this.#removed.size === 0) this.dueMs = Infinity;
  }

  /** See `Host.supersede`. */
  supersede(group: number, emptyAt: number): boolean {
    const replica = this.replicas.get(group);
    if (replica?.failure !== null) return false;
    replica.emptyAt = emptyAt;
    // It may have installed a snapshot of the new log, and voted there.
    if (replica.state().chosenTo >= emptyAt || !this.#context.timeline().isOpen) return false;
    this.#leave(replica, this.#options.get(group)!);
    return true;
  }

  #leave(replica: GroupReplica, options: KeptOptions): void {
    const { group } = options;
    this.replicas.delete(group);
    this.#options.delete(group);
    replica.end(leftGroup(group));
    this.#leaving.leave(group, replica, (durable) => {
      this.#context.folder.log.groups.set(group, { durable, hasLeft: true });
      this.#close(options, replica.notice);
    });
  }

  /** Makes a group that this node has left ready to be opened again. */
  #close({ group, onLeft }: KeptOptions, notice: LeadershipNotice | null): void {
    this.#requestedGroups.delete(group);
    this.#context.onLeft(group, notice);
    if (onLeft !== undefined) this.#context.callbacks.add(() => onLeft(), null, undefined);
  }

  /** Returns the groups that have data on the disk, open or not. */
  findStored(): readonly StoredGroup[] {
    const { log, snapshots } = this.#context.folder;
    const stored = new Map<number, StoredGroup>();
    for (const group of snapshots.groups) stored.set(group, { group, hasLeft: false });
    for (const { group, hasLeft } of log.wal.groups) {
      // A replica that has a new snapshot is about to start again.
      stored.set(group, { group, hasLeft: hasLeft && snapshots.latest(group) === null });
    }
    return [...stored.values()].sort((one, other) => one.group - other.group);
  }

  /**
   * Returns the last slot that the replica of this node knew to be chosen when it left the group; -1
   * if it has not left.
   */
  findLeftAt(group: number): number {
    const recovered = this.#findRecovered(group);
    return recovered?.hasLeft === true ? recovered.durable.base : -1;
  }

  #findRecovered(group: number): RecoveredGroup | undefined {
    return this.#context.folder.log.groups.get(group);
  }

  /** Restores the newest snapshot, if there is one, and starts the group from it. */
  #restoreSnapshot(opening: GroupOpening, identity: Identity): void {
    const { group, machine } = opening.options;
    const { snapshots } = this.#context.folder;
    const head = snapshots.latest(group);
    const recovered = this.#findRecovered(group);
    const emptyAt = Math.max(findEmptyStart(this.#context.timeline(), group), opening.options.emptyAt ?? 0);
    if (Math.max(head?.slot ?? 0, recovered?.durable.base ?? 0) < emptyAt)
      return this.#writeEmptySnapshot(opening, identity, emptyAt);
    const slotNeeded = (recovered?.durable.base ?? 0) + (recovered?.hasLeft === true ? 1 : 0);
    if ((head?.slot ?? 0) < slotNeeded) return this.#fetchSnapshot(opening, identity, slotNeeded);
    const store = new GroupStore(group, this.#context.nodeStore);
    if (head === null)
      return this.#start(opening, identity, store, { composite: machine, slot: 0, orderState: FIRST_ORDER_STATE });
    store.restore(machine, (outcome) => {
      must(outcome.kind !== "none", "a restore begins with the snapshot that is the newest");
      const stopReason = this.#context.stopError();
      if (stopReason !== null) return this.#context.callbacks.refuse(opening.done, stopReason);
      if (outcome.kind === "damaged") return this.#replaceDamaged(opening, identity, head);
      if (outcome.kind !== "restored") return this.#refuse(opening, outcome.error);
      const { composite, files } = outcome;
      this.#start(opening, identity, store, { composite, files, slot: head.slot, orderState: head.orderState });
      outcome.release();
    });
  }

  #replaceDamaged(opening: GroupOpening, identity: Identity, head: SnapshotHead): void {
    // If this is already the second unreadable copy of the same snapshot, the disk may be
    // damaged where its file is stored. So request a newer snapshot, which is stored in
    // another file.
    const isSecond = this.#damagedSlots.get(head.group) === head.slot;
    this.#damagedSlots.set(head.group, head.slot);
    this.#fetchSnapshot(opening, identity, head.slot + (isSecond ? 1 : 0));
  }

  /** All voters write the same snapshot, in place of a log that is lost or given up (standby rule 9, rule 61). */
  #writeEmptySnapshot(opening: GroupOpening, identity: Identity, slot: number): void {
    const { options, folder, snapshotReceiver, callbacks, stopError } = this.#context;
    const { group, machine } = opening.options;
    const { revision, digest } = machine;
    const membership = { ...opening.initialMembership, slot };
    const head = { group, slot, membership, orderState: FIRST_ORDER_STATE, revision, digest };
    const unlessStopped = (run: () => void): void => {
      const stopReason = stopError();
      return stopReason === null ? run() : callbacks.refuse(opening.done, stopReason);
    };
    const open = (): void => unlessStopped(() => this.#restoreSnapshot(opening, identity));
    const write = (): void =>
      folder.snapshots.write(head, machine.image(), (error) => {
        if (error === null) open();
        else if (error.code === "DISK_FULL") options.clock.after(SPACE_RETRY_MS, open);
        else this.#refuse(opening, error);
      });
    snapshotReceiver.abort(group, () => unlessStopped(write));
  }

  /**
   * Fetches a snapshot from a peer, because the local snapshot is missing or unreadable, or because
   * the replica had left the group. The snapshot must cover all slots up to `slot`.
   *
   * The replica starts only after the snapshot has arrived. Until then, this node neither promises
   * nor accepts in this group.
   */
  #fetchSnapshot(opening: GroupOpening, identity: Identity, slot: number): void {
    const { options, folder, missingSnapshots, wakeGroup } = this.#context;
    const { group } = opening.options;
    const recovered = this.#findRecovered(group);
    const membership = recovered?.durable.memberships.at(-1) ?? opening.initialMembership;
    // A replica that had left need not be a member again, and all members that it knew may have left
    // since. So it asks nobody until a node sends a message for the group. If it is a member again,
    // the leader does that.
    const hasLeft = recovered?.hasLeft === true;
    const peers = hasLeft ? [] : nodesOf(membership).filter((node) => node !== options.id);
    if (peers.length === 0 && !hasLeft) {
      const fault = folder.snapshots.faults[0] ?? {
        file: `snapshot of group ${group}`,
        offset: 0,
        why: "the file is missing",
      };
      const why = `${fault.why}. Group ${group} has no other member to get a snapshot from`;
      return this.#refuse(opening, logCorrupt(fault.file, fault.offset, why));
    }
    missingSnapshots.fetch({
      group,
      slot,
      peers,
      onArrived: () => this.#restoreSnapshot(opening, identity),
      onUnheard: () => {
        this.#context.callbacks.refuse(opening.done, leftGroup(group));
        this.#close(opening.options, null);
      },
    });
    wakeGroup(group);
  }

  #start(opening: GroupOpening, identity: Identity, store: GroupStore, start: ReplicaStart): void {
    const { options, life, callbacks, folder, wakeGroup } = this.#context;
    const { group, priority = options.protocol.priority, leavesWhenRemoved = false } = opening.options;
    const { log, snapshots } = folder;
    const head = snapshots.latest(group);
    const recovered = this.#findRecovered(group)?.durable;
    let durable: DurableState;
    let engine: Engine;
    try {
      durable = findStartingPoint(group, recovered ?? log.initialState, head, opening.initialMembership);
      const largest = durable.accepted.reduce((most, entry) => Math.max(most, entry.bytes.length), 0);
      if (largest > entryBytesMax(options.walLimits)) return this.#refuse(opening, limitsTooLow(options.id, largest));
      const damage = this.#findIrreparableDamage(group, durable);
      if (damage !== null) return this.#refuse(opening, damage);
      const seed = random48Bits(options.seed, `engine ${group}`);
      const { incarnation } = identity;
      const protocol = { ...options.protocol, priority, isPresumedMember: leavesWhenRemoved };
      const config = { ...protocol, self: options.id, incarnation, life, seed };
      engine = createEngine(config, durable);
      const timeline = this.#context.timeline();
      if (timeline.number > 0) obey(engine, group, timeline);
    } catch (thrown) {
      return this.#refuse(opening, thrown);
    }
    const kept = { group, onLeft: opening.options.onLeft, onFailed: opening.options.onFailed };
    const groupFields = {
      store,
      onRemoved: (): void => {
        if (!leavesWhenRemoved) return;
        this.#removed.set(group, kept);
        this.dueMs = -Infinity;
      },
      nextReadToken: this.#nextReadToken,
      checkpointQueue: this.#checkpointQueue,
      auditBudget: this.#auditBudget,
      mainMembers: this.#mainMembers,
    };
    const otherMembers = (): readonly number[] => this.replicas.get(group)?.otherMembers ?? [];
    const context = createReplicaContext(this.#context, opening.options, identity, groupFields, otherMembers);
    const replica = new GroupReplica(context, engine, durable, start);
    log.groups.delete(group);
    replica.emptyAt = opening.options.emptyAt ?? 0;
    this.replicas.set(group, replica);
    trimAtStart(context, head, recovered?.base ?? 0);
    this.#options.set(group, kept);
    callbacks.add(opening.done, null, replica);
    this.#context.onStarted();
    wakeGroup(group);
  }

  /** Returns an error if the log is damaged and the group has no other member to repair it from. */
  #findIrreparableDamage(group: number, { memberships, faulty, promisedLost }: DurableState): QuorateError | null {
    if (faulty.length === 0 && !promisedLost) return null;
    if (nodesOf(memberships.at(-1)!).some((node) => node !== this.#context.options.id)) return null;
    const fault = this.#context.folder.log.faults[0] ?? {
      file: "wal",
      offset: 0,
      why: "an earlier start found damage",
    };
    return logCorrupt(fault.file, fault.offset, `${fault.why}. Group ${group} has no other member to repair it from`);
  }

  /**
   * Reports that a group cannot be opened. For example, the log of the group may be damaged and lack
   * votes of this node. Without them, the node could vote for other entries in the same slots.
   */
  #refuse({ options, done }: GroupOpening, thrown: unknown): void {
    const failure = judgeFailure(this.#context.options.id, options.group, thrown);
    this.#context.callbacks.refuse(done, failure.error);
    this.#stop(options, failure);
  }

  /** Ends a replica whose turn has thrown, and the whole node if that is necessary. */
  fail(group: number, thrown: unknown): void {
    this.#stop(this.#options.get(group)!, judgeFailure(this.#context.options.id, group, thrown));
  }

  #stop({ group, onFailed }: KeptOptions, { stops, error }: Failure): void {
    if (stops === "node") return this.#context.fail(error);
    const replica = this.replicas.get(group);
    if (replica !== undefined) replica.end(error);
    else {
      this.#requestedGroups.delete(group);
      this.#failures.set(group, error);
    }
    this.#context.callbacks.add(() => onFailed?.(error), null, undefined);
  }
}

/** The snapshot is newer than the last trim if the earlier process has kept entries for peers, or has crashed. */
function trimAtStart({ log, retention, clock }: ReplicaContext, head: SnapshotHead | null, base: number): void {
  if (head === null || head.slot <= base) return;
  // Without the trim, a start that finds the snapshot damaged would replay unchosen votes.
  if (log.findChosenAbove(head.slot) > base) return log.trim(head.slot, head.membership);
  retention.restarts(clock.nowMs(), base);
  retention.trim(head.slot, head.membership);
}

function nodesOf({ members }: MembershipEpoch): readonly number[] {
  return [...members.voters, ...members.nonVoters].map(({ node }) => node);
}

/**
 * Returns the initial members of a group. Members with incarnation 0 get the incarnation that they
 * had when the cluster was formed.
 */
function createInitialMembership(identity: Identity, members: Members): MembershipEpoch | QuorateError {
  const missingNodes: number[] = [];
  const withIncarnation = (member: Member): Member => {
    if (member.incarnation !== 0) return member;
    const initialMember = identity.members.find((each) => each.node === member.node);
    if (initialMember === undefined) missingNodes.push(member.node);
    return { ...member, incarnation: initialMember?.incarnation ?? 0 };
  };
  const voters = members.voters.length > 0 ? members.voters : identity.members.map((each) => ({ ...each, zone: 0 }));
  const completeMembers: Members = {
    ...members,
    voters: voters.map(withIncarnation),
    nonVoters: members.nonVoters.map(withIncarnation),
  };
  if (missingNodes.length > 0 || completeMembers.voters.length === 0) {
    const words =
      `a group cannot start with ${nameNodes(completeMembers.voters.map(({ node }) => node))}, because the cluster was formed by ` +
      `${nameNodes(identity.members.map(({ node }) => node))}. Start with those, and change the members afterwards`;
    return new QuorateError("BAD_OPTION", words, { outcome: "not-applied", detail: { node: missingNodes[0] ?? 0 } });
  }
  return { members: completeMembers, slot: 0, floor: 0 };
}
