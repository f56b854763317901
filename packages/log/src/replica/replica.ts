import type { QuorateError, RequestId } from "@quorate/base";
import type { MachineStop, ReadLevel, Reply, SupportedMachine, Watcher } from "@quorate/machine";
import type {
  Damage,
  MemberChangeOptions,
  Members,
  MembershipEpoch,
  OrderOptions,
  StandbyProgress,
  SyncMark,
} from "@quorate/paxos";
import type { Done } from "../disk/disk.ts";
import type { LeaseHolder } from "../store/backup-pins.ts";
import type { SnapshotChunk } from "../transport/transport.ts";
import type { PendingUpgrade } from "./apply/upgrades.ts";

/** The state of a replica at one moment. */
export interface ReplicaState {
  readonly group: number;
  readonly role: "leader" | "follower" | "non-voter" | "removed";
  /** The node that leads, as far as this node knows. 0 means that none is known. */
  readonly leader: number;
  /** The highest ballot that this node has promised. */
  readonly ballot: number;
  /** The ballot under which this node leads and accepts writes. 0 means that it accepts none. */
  readonly openBallot: number;
  readonly chosenTo: number;
  /**
   * The disk of this node has the entries of all chosen slots up to this one. If the disk is slow,
   * this is far below `chosenTo`.
   */
  readonly durableTo: number;
  /** The highest slot above `chosenTo` in which this node has a readable batch; 0 if there is none. */
  readonly undecidedBatchSlot?: number;
  /** The last slot that the leader has reported as chosen, if this node lacks it; otherwise 0. */
  readonly missingTo?: number;
  readonly appliedTo: number;
  readonly revision: number;
  readonly logTimeMs: number;
  /** A checksum over all results so far. Replicas with equal results have equal digests. */
  readonly digest: number;
  /** The membership in force. */
  readonly membership: MembershipEpoch;
  /** For how long this process has known that membership, in milliseconds. */
  readonly membershipMs: number;
  /** For how long this node has been leading, in milliseconds; 0 if it does not lead. */
  readonly leadingMs: number;
  /**
   * How many chosen slots the slowest voter lacks; Infinity if a voter does not follow this leader
   * now, for example because its node is down or its disk hangs. 0 if this node does not lead.
   */
  readonly voterLag: number;
  /** How far the standby replicas have come; null if this node does not lead, or the group has none. */
  readonly standby?: StandbyProgress | null;
  /** Number of commands that this replica has applied since it started. */
  readonly commandsApplied: number;
  /** The first slot that is still readable in the log. */
  readonly slotFirst: number;
  /** The last slot that the newest durable checkpoint covers. */
  readonly checkpointTo: number;
  /** Size of the newest snapshot file in bytes; 0 if there is none yet. */
  readonly snapshotBytes: number;
  /** Number of commands that wait for a batch. */
  readonly waiting: number;
  /** Size of the commands that wait for a batch, in bytes. */
  readonly waitingBytes: number;
  /** The longest that a command has waited for its turn in the last seconds, in milliseconds. 0 without a backlog. */
  readonly queueMs?: number;
  /** Number of batches that are proposed, but not applied yet. */
  readonly undecided: number;
  readonly watchers: number;
  /** The state machines and versions that this program supports. */
  readonly machines: readonly SupportedMachine[];
  /** The versions of the state machines that are in force, by name. */
  readonly versions: ReadonlyMap<string, number>;
  /**
   * Versions that are not in force yet, and the members that may lack them; null if there are none,
   * or if this node does not lead.
   */
  readonly upgrade: PendingUpgrade | null;
  /**
   * How many slots are unreadable here, how many were repaired since the start, and whether this
   * node must no longer vote with its present disk.
   */
  readonly damage: Damage & {};
  /**
   * Why the last checkpoint failed; null if it succeeded. While checkpoints fail, the log grows.
   */
  readonly checkpointError: QuorateError | null;
  /**
   * Why the replica refuses requests for now: a step has failed, or its state differs from those of
   * its peers. It still votes, and repairs itself if it can. Null while it serves.
   */
  readonly halt?: QuorateError | null;
  /** The machines that the log has stopped, because their replicas differ. */
  readonly stops?: readonly MachineStop[];
  /**
   * Until a majority has the same state again after a stop: the node whose state counts, or 0 if none is known to have the
   * acknowledged one. Otherwise null.
   */
  readonly keeper?: number | null;
  /** Whether this replica knows that its state of a machine differs from another one. It then takes no checkpoint. */
  readonly isInDoubt?: boolean;
  /** Why the replica stopped permanently; null while it runs. */
  readonly error: QuorateError | null;
}

/** The state of a replica, with counters of what it did since it started. */
export interface ReplicaStatus extends ReplicaState {
  /** How often each event happened, by name. */
  readonly counters: Readonly<Record<string, number>>;
  /** The sessions that have had most of the turns in the last seconds, with shares from 0 to 1. Empty without a backlog. */
  readonly busiestSessions?: readonly { readonly key: number; readonly share: number }[];
}

/**
 * This node's part of one replicated group. Commands, queries and results are bytes.
 *
 * Each `done` is called once, in a later turn. The replica keeps the byte arrays that it gets
 * without copying them. If an array is a view of a much larger buffer, pass a copy. Otherwise, the
 * whole buffer stays in memory.
 */
export interface Replica {
  /** The id of the group. */
  readonly group: number;
  /**
   * Submits one command to the log. A request that is already waiting is not submitted again;
   * `done` then gets the same result.
   *
   * If `done` gets an error with the outcome `not-applied`, this call never changes the state. But
   * copies of the request that were sent earlier may still be applied. If the outcome is `unknown`,
   * send the request again under the same number, to this node or another one. If the error is
   * `NO_LEADER`, `detail.leader` is the node to try, or 0 if it is unknown.
   *
   * @param releasedTo - the client has received the results of all its requests up to this number,
   * so the replicas need not store these results any longer.
   */
  submit(request: RequestId, releasedTo: number, machine: string, command: Uint8Array, done: Done<Reply>): void;
  /**
   * Answers a query from the state of this replica, whether it leads or not.
   *
   * @param minRevision - for level `session` only: the last revision that the session saw.
   */
  read(level: ReadLevel, minRevision: number, machine: string, query: Uint8Array, done: Done<Reply>): void;
  /**
   * Opens a watcher once revision `minRevision` is applied here. A replica that cannot catch up
   * with its group closes its watchers, and refuses new ones with `TOO_STALE`.
   *
   * @param wake - called at the end of a turn in which the watcher got new events, or was closed by
   * the replica. Then call `pull`, which returns the events or throws `CLOSED`.
   */
  watch(
    minRevision: number,
    machine: string,
    request: Uint8Array,
    wake: () => void,
    done: Done<Watcher<Uint8Array>>,
  ): void;
  /**
   * Reads part of a snapshot file, from byte `position` on.
   *
   * If `slot` is 0, reads the newest snapshot that includes `minRevision`, and takes a checkpoint
   * if there is none. To read more of the same snapshot, pass its slot.
   *
   * The snapshot is kept for the next read: for a minute, until some seconds after the connection
   * of `holder` has ended, or until the disk needs the space, whichever comes first.
   *
   * Errors: `TOO_STALE` if the revision was not applied in time; `COMPACTED` if the snapshot of
   * `slot` was deleted; `DISK_FULL` if there was no space for a checkpoint.
   */
  snapshot(slot: number, position: number, minRevision: number, done: Done<SnapshotChunk>, holder?: LeaseHolder): void;
  /**
   * Freezes the present state, and returns the slot at which `snapshot` reads it. It is kept as after a
   * read, but for up to an hour. Errors: `TOO_STALE` if no state can be frozen now.
   */
  freeze?(done: Done<number>, holder?: LeaseHolder): void;
  /** Keeps the snapshot of `slot` for the next 15 seconds, and no longer unless this is repeated. */
  renewSnapshot?(slot: number, holder?: LeaseHolder): void;
  /** Whether too few voters have disk space, so that the group takes no more data. */
  lacksSpace?(): boolean;
  /** Whether too few voters have any disk margin left, so that the group also refuses locks. */
  lacksMargin?(): boolean;
  /**
   * Starts a change of the group's members.
   *
   * `done` reports success as soon as the engine has accepted the first step. The change is
   * complete when `status().membership` shows `target`.
   *
   * Errors: `NO_LEADER` if this node does not lead. `BAD_OPTION` if `target` is invalid, if the group
   * could not write afterwards (the option `force` skips this check), or if the members have changed
   * since the request was planned (`plannedAtSlot`).
   */
  changeMembers(target: Members, done: Done, options?: MemberChangeOptions): void;
  /**
   * Starts to hand over leadership to `node`. `done` reports whether the engine has accepted the
   * request. Errors: as for `changeMembers`.
   */
  transferTo(node: number, done: Done, options?: OrderOptions): void;
  /**
   * Activates, for each state machine, the newest version that all voters of this group and of the
   * main group support. `done` is called once these versions are in force. By default, new versions
   * are activated automatically.
   *
   * Errors: `NOT_ACTIVE` names the nodes that lack the versions. `NO_LEADER` means that this node
   * does not lead; ask the leader instead.
   *
   * @param force - activates the newest versions that this node supports, if a quorum supports them
   * too. The other nodes cannot serve again until they run a release that supports these versions.
   */
  activate(force: boolean, done: Done): void;
  /**
   * Lets a stopped machine run again, with the state that the replicas have settled on. If none of them has the acknowledged
   * state, that of this node counts. `done` is called once the machine runs, and at once if it is not stopped.
   *
   * Errors: `NO_LEADER` means that this node does not lead; ask the leader instead.
   */
  resumeMachine?(machine: string, done: Done): void;
  /** Gives up leadership if this node leads. */
  stepDown(): void;
  /** Continues without the standby replicas, if `mark` is still the latest request (see `Engine.fallBack`). */
  fallBack(mark: SyncMark): void;
  /**
   * Calls `changed` at the end of each turn in which this node heard of another leader, or lost its
   * leader.
   *
   * @param changed - gets the node that leads now; 0 if none is known.
   */
  followLeader(changed: (leader: number) => void): void;
  /** Returns the state without the counters. This is cheaper than `status`. */
  state(): ReplicaState;
  status(): ReplicaStatus;
  /** Returns roughly how large a snapshot would be now. A state machine must not call this. */
  estimateBytes?(): number;
}
