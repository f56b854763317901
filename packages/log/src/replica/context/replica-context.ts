import type { Clock, QuorateError } from "@quorate/base";
import type { Members, OrderState, Sender } from "@quorate/paxos";
import type { LogLimits } from "../../limits.ts";
import type { Shortage } from "../../shortage.ts";
import type { GroupStore, StoredState } from "../../store/group-store.ts";
import type { SnapshotReceiver } from "../../transfer/receive.ts";
import type { SnapshotSender } from "../../transfer/send.ts";
import type { Step } from "../../transport/fault-messages.ts";
import type { PeerMessage } from "../../transport/transport.ts";
import type { GroupLog } from "../../wal/group-log.ts";
import type { CallbackQueue } from "./callback-queue.ts";
import type { CheckpointQueue } from "./checkpoint-queue.ts";
import type { AppliedFile } from "./applied-file.ts";
import type { AuditBudget } from "./audit-budget.ts";
import type { ReadTurns } from "./read-turns.ts";
import type { RulingFile } from "./ruling-file.ts";
import type { HeardNodes } from "./heard-nodes.ts";
import type { KnownIdleTimes } from "./log-clock.ts";
import type { LogRetention } from "./log-retention.ts";
import type { PeerDirectory } from "./peer-directory.ts";
import type { ReplicaObserver } from "./replica-observer.ts";

/** What the memory of the node allows its groups. */
export interface Pressure {
  /** Whether the budget would hold if all rows were changed. */
  readonly hasSpareMemory: boolean;
  /** Whether rows change faster than checkpoints save them. */
  readonly isSavingBehind: boolean;
  /** Whether the entries that wait for rows take too much memory. */
  readonly isApplyingBehind: boolean;
  /** Whether the logs may keep entries for members that are away. */
  readonly mayHoldEntries: boolean;
  /** Whether the entries that wait behind missing ones take too much memory. */
  readonly isTooFarAhead: boolean;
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
  readonly store: GroupStore;
  /** All groups of the node share these. */
  readonly snapshotSender: Pick<SnapshotSender, "offer" | "readPart">;
  readonly snapshotReceiver: Pick<SnapshotReceiver, "isReceiving" | "abort">;
  pressure(): Pressure;
  memoryShortage(): Shortage;
  readonly checkpointQueue: CheckpointQueue;
  readonly auditBudget: AuditBudget;
  readonly readTurns: ReadTurns;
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
  diskShortage(): Shortage;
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
  /** The transport or the observer may keep the bytes of an entry of up to this size, so these must never be freed. */
  readonly sharedEntryBytesMax: number;
}

/** The state that a replica starts from: that of a snapshot, or the initial state at slot 0. */
export interface ReplicaStart extends StoredState {
  readonly slot: number;
  readonly orderState: OrderState;
}
