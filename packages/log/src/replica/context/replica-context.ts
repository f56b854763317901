import type { Clock, QuorateError } from "@quorate/base";
import type { Composite } from "@quorate/machine";
import type { Members, OrderState, Sender } from "@quorate/paxos";
import type { Done } from "../../disk/disk.ts";
import type { LogLimits } from "../../limits.ts";
import type { CheckpointImage } from "../../store/row-checkpoints.ts";
import type { RowStore } from "../../store/row-store.ts";
import type { SnapshotRows } from "../../store/snapshot-rows.ts";
import type { Step } from "../../transport/fault-messages.ts";
import type { PeerMessage, SnapshotChunk } from "../../transport/transport.ts";
import type { GroupLog, SnapshotHead } from "../../wal/group-log.ts";
import type { CallbackQueue } from "./callback-queue.ts";
import type { CheckpointQueue } from "./checkpoint-queue.ts";
import type { AppliedFile } from "./applied-file.ts";
import type { AuditBudget } from "./audit-budget.ts";
import type { RulingFile } from "./ruling-file.ts";
import type { HeardNodes } from "./heard-nodes.ts";
import type { KnownIdleTimes } from "./log-clock.ts";
import type { LogRetention } from "./log-retention.ts";
import type { PeerDirectory } from "./peer-directory.ts";
import type { ReplicaObserver } from "./replica-observer.ts";

/** Stores and loads the snapshots of all groups. */
export interface ReplicaSnapshots {
  /**
   * Writes a durable checkpoint, then allows the log to drop the entries that it covers. Always
   * releases `image`, even after an error.
   */
  checkpoint(head: SnapshotHead, image: CheckpointImage, done: Done): void;
  /** Reads the newest snapshot in chunks. `done` gets its header, or `null` if there is none. */
  read(group: number, push: (chunk: Uint8Array) => void, done: Done<SnapshotHead | null>, omitsRows?: boolean): void;
  /** See `Snapshots` for these two. */
  check(group: number, done: Done<SnapshotHead | null>): void;
  reportDamaged(head: SnapshotHead, error: QuorateError): void;
  /** The header of the newest snapshot; `null` if there is none. */
  latest(group: number): SnapshotHead | null;
  /** The size of the newest snapshot in bytes; 0 if there is none. */
  bytes(group: number): number;
  /** Reads part of the snapshot of `slot`, for a client; `null` if it was deleted. */
  readPart(group: number, slot: number, position: number, done: Done<SnapshotChunk | null>): void;
  /** Keeps the snapshot of `slot` until the returned function is called. */
  retain(group: number, slot: number): () => void;
  /** Offers the newest snapshot to a peer that lacks entries which the log no longer has. */
  offer(group: number, to: number): void;
  /** Whether a snapshot is arriving from a peer. */
  isReceiving(group: number): boolean;
}

/** What the host provides to a replica. */
export interface ReplicaContext {
  readonly group: number;
  readonly node: number;
  readonly incarnation: number;
  readonly clock: Clock;
  readonly limits: LogLimits;
  readonly callbacks: CallbackQueue;
  readonly log: GroupLog;
  /** Keeps log entries below the newest checkpoint as long as lagging peers need them. */
  readonly retention: LogRetention;
  readonly snapshots: ReplicaSnapshots;
  /** All groups of the node share these. */
  readonly rowStore: RowStore;
  readonly checkpointQueue: CheckpointQueue;
  readonly auditBudget: AuditBudget;
  readonly rulings: RulingFile;
  /** Absent without `HostOptions.nodeJs`. */
  readonly applied?: AppliedFile | undefined;
  /** See `ReplicaOptions`. */
  readonly skippedSteps: readonly Step[];
  readonly isTrusted: boolean;
  /** Each failover raises it. */
  timelineNumber(): number;
  /** Whether a failover with a loss has replaced these members. */
  areMembersLost(members: Members): boolean;
  /** Tells the operator about a failed step or a wrong state. */
  report(error: QuorateError): void;
  readonly messageEntriesMax: number;
  send(sender: Sender, to: readonly number[], message: PeerMessage): void;
  /**
   * Returns how this node identifies itself in messages: by its id, disk, process and last synced
   * write unit (rule 14).
   */
  sender(): Sender;
  /** See `HostOptions.isStopping`. */
  isStopping(): boolean;
  /** The bytes that wait to be sent to `node`. */
  queuedBytes(node: number): number;
  isDiskFull(): boolean;
  /**
   * Whether the disk is full, and the log has so little space left that it must store no new
   * batches. The remaining space is kept for the election of a new leader.
   */
  isLogNearlyFull(): boolean;
  /**
   * Whether the disk is so far behind that this node must neither store nor propose more commands
   * (see `WalLimits.unwrittenBytesMax`).
   */
  hasWriteBacklog(): boolean;
  /** The supported machines, limits and settings that this node and its peers have announced. */
  readonly directory: PeerDirectory;
  readonly heardNodes: HeardNodes;
  readonly idleTimes: KnownIdleTimes;
  isLeaseValid(validUntilMs: number): boolean;
  /**
   * Returns a number that no other read of this process has (see `Engine.read`). A replica that has
   * left its group and returned may still get answers to its earlier reads.
   */
  nextReadToken(): number;
  /**
   * Returns the members of the main group, to which all nodes of the cluster belong; `null` until
   * the replica of that group has started on this node.
   */
  mainMembers(): Members | null;
  /** See `HostOptions.mayRegainVotes`. */
  readonly mayRegainVotes?: (() => boolean) | undefined;
  /** Called when the engine reports that this replica was removed from its group. */
  onRemoved(): void;
  /** See `ReplicaOptions`. */
  onMarkRequested(): void;
  /** Makes sure that the host soon runs another turn of this replica. */
  wake(): void;
  /** The same, if the only input is a command or the end of a write. That turn may be short. */
  wakeForSlot(): void;
  /** Like `wakeForSlot`, but only when the node proposes its next wave of batches (see `Waves`). */
  joinWave(): void;
  /** Whether new versions of state machines are activated automatically. */
  readonly upgradesAutomatically: boolean;
  /** Observes the replica, for simulators and tests; `null` if there is no observer. */
  readonly observer: ReplicaObserver | null;
}

/** The state that a replica starts from: that of a snapshot, or the initial state at slot 0. */
export interface ReplicaStart {
  readonly composite: Composite;
  readonly slot: number;
  readonly orderState: OrderState;
  /** The rows that `composite` reads from its snapshot. */
  readonly files?: SnapshotRows | null;
}
