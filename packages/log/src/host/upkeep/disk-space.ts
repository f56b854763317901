import type { Capacity, MeteredDisk } from "../../disk/metered-disk.ts";
import type { LogLimits } from "../../limits.ts";
import type { GroupReplica } from "../../replica/group-replica.ts";
import { LOW_SPACE_BATCH_SHARE } from "../../replica/requests/batcher.ts";
import { type DiskShortage, isSameShortage, reaches, type Shortage } from "../../shortage.ts";
import type { SnapshotSpace } from "../../store/reserves.ts";
import type { Snapshots } from "../../store/snapshots.ts";
import type { Announcement } from "../../transport/transport.ts";
import type { GroupLog, Wal } from "../../wal/group-log.ts";
import { entryBytesMax, type WalLimits } from "../../wal/limits.ts";
import { limitHistories, limitHistoriesForPeers, type ShortenHistory } from "./history-limit.ts";
import { sum } from "./plan.ts";
import { balance, type GroupSpace, snapshotBytesMaxOf, type SpaceAccount, type SpaceFacts } from "./space-account.ts";

/** Other programs use the disk too, so it is measured this often even if the log does not grow. */
const MEASURE_MS = 1_000;
/** No node uses up its slack faster than this. So the account of a large disk is rarely drawn up. */
const SPENT_BYTES_PER_MS_MAX = 4 << 20;

/** Once older files are gone, a write that they have made fail gets this long to succeed. */
const RETRY_MS_MAX = 5_000;
const NAMED_GROUPS_MAX = 5;

/** What `DiskSpace` needs from the host. */
interface DiskSpaceContext {
  /** See `HostOptions`. */
  readonly options: {
    readonly id: number;
    readonly limits: LogLimits;
    readonly walLimits: WalLimits;
    readonly onHistoryTooLong?: ShortenHistory;
  };
  readonly meter: MeteredDisk;
  readonly wal: Wal;
  readonly snapshots: Snapshots;
  replicas(): ReadonlyMap<number, GroupReplica>;
  /** Called when the node must announce something else, or take checkpoints. */
  noteSpace(): void;
}

/** Gathers the facts of the disk, and keeps the account that follows from them (space-account.ts). All other parts ask here. */
export class DiskSpace implements SnapshotSpace {
  dueMs: number = -Infinity;
  readonly #context: DiskSpaceContext;
  #account: SpaceAccount;
  #capacityBytes = Infinity;
  #isMeasuring = false;
  #measuredMs = -Infinity;
  /** From this time on, a turn must call `rebalance`. Nothing grows without a turn, so this wakes nobody. */
  outdatedMs: number = -Infinity;
  /** Until when older files explain a failed write. */
  #explainedUntilMs = -Infinity;
  /** As of the last `rebalance`. */
  #cause: "checkpoints" | "older-files" | "pinned-log" = "checkpoints";
  /** `Wal.bytes` and `Wal.bytesWritten` at the last measurement. */
  #logBytes = 0;
  #writtenBytes = 0;

  /** @param capacityBytes - as measured at the start. The first turn draws up the account with it. */
  constructor(context: DiskSpaceContext, capacityBytes: number) {
    this.#context = context;
    this.#account = balance(this.#factsOf([]));
    this.#capacityBytes = capacityBytes;
    context.snapshots.space = this;
    context.meter.enforceBudget();
  }

  get account(): SpaceAccount {
    return this.#account;
  }

  /** While this holds, each turn must call `rebalance`. The log reports when it begins. */
  get isLogStarved(): boolean {
    const { wal } = this.#context;
    return wal.isExhausted || wal.hasFailedWrite;
  }

  /** Whether this node takes no growth, for now or until data is deleted. */
  get isFull(): boolean {
    return reaches(this.shortage, "full");
  }

  get shortage(): Shortage {
    return this.#account.shortage;
  }

  get announced(): Pick<Announcement, "disk" | "logExhausted"> {
    return {
      ...(reaches(this.shortage, "low") ? { disk: this.shortage } : {}),
      ...(this.#context.wal.isExhausted ? { logExhausted: true } : {}),
    };
  }

  isAnnouncedIn({ disk, logExhausted }: Announcement): boolean {
    return isSameShortage(disk, this.shortage) && (logExhausted === true) === this.#context.wal.isExhausted;
  }

  /** Infinity if it is unknown. */
  get capacityBytes(): number {
    return this.#capacityBytes;
  }

  /** What `HostStatus` says while the disk is full. */
  get status(): DiskShortage {
    const { shortage, bytesToDelete, bytesToAdd } = this.#account;
    return { ...shortage, bytesToDelete, bytesToAdd, waitsFor: this.#describeWait() };
  }

  #describeWait(): string {
    const { wal, replicas } = this.#context;
    if (this.#cause === "older-files") return "the removal of snapshot files that newer ones have replaced";
    const pinning = wal.findPinningGroups().map(({ group }) => group);
    if (this.#cause === "pinned-log")
      return `${nameGroups(pinning)} to apply the oldest entries of the log, which no checkpoint can free before`;
    const writing = [...replicas().values()].filter((one) => one.checkpointingTo > 0).map(({ group }) => group);
    return `a checkpoint of ${nameGroups(writing.length > 0 ? writing : pinning)}`;
  }

  /** Whether the log takes no entries, and this node's own checkpoints may never change that. */
  get isStuck(): boolean {
    const { wal } = this.#context;
    return (wal.isExhausted || wal.holdsEntriesBack) && (!this.isFull || reaches(this.shortage, "overdrawn"));
  }

  /** Whether the oldest segment of the log must go, whoever still wants its entries. */
  get isLogTooLong(): boolean {
    const { wal, options } = this.#context;
    const hasOldSegment = wal.bytesWritten > options.walLimits.segmentBytes;
    return wal.isDiskFull || (hasOldSegment && this.#account.bytesToRegain > 0);
  }

  get isTight(): boolean {
    return this.#account.spareSnapshots < 2;
  }

  /**
   * A file that fits elsewhere must leave the shared reserve alone. It would cut the reserve down to its own size, and its
   * checkpoint would end only once the whole reserve is written again.
   */
  needsReserve(group: number, keptBytes: number): boolean {
    if (!this.isTight) return false;
    const log = [...this.#context.wal.groups].find((one) => one.group === group);
    return log === undefined || this.#spaceOf(log).nextBytes - keptBytes > this.#account.unreservedBytes;
  }

  get checkpointsFit(): boolean {
    return this.#account.checkpointsFit;
  }

  get leasedBytesMax(): number {
    return this.#account.leasedBytesMax;
  }

  snapshotBytesMax(otherBytes: readonly number[]): number {
    const { segmentBytes } = this.#context.options.walLimits;
    return snapshotBytesMaxOf({ capacityBytes: this.#capacityBytes, segmentBytes }, otherBytes);
  }

  admits(group: number, bytes: number): boolean {
    const { wal, snapshots, replicas } = this.#context;
    const replica = replicas().get(group);
    // Always accept the snapshot if this node votes in the group, or stores it already.
    if (snapshots.groups.has(group) || this.#isVoter(replica)) return true;
    const others = [...wal.groups].filter((log) => log.group !== group).map((log) => this.#spaceOf(log));
    const facts = this.#factsOf([
      ...others,
      { hasRows: true, savedBytes: 0, nextBytes: bytes, dataBytes: bytes, historyBytes: 0 },
    ]);
    return !reaches(balance(facts).shortage, "overdrawn");
  }

  #isVoter(replica: GroupReplica | undefined): replica is GroupReplica {
    return replica?.members.voters.some(({ node }) => node === this.#context.options.id) === true;
  }

  /** Call when the log has grown or shrunk. */
  reschedule(): void {
    const { wal, options } = this.#context;
    const hasChanged =
      wal.bytes !== this.#logBytes ||
      8 * Math.abs(wal.bytesWritten - this.#writtenBytes) > options.walLimits.segmentBytes ||
      (wal.hasFailedWrite && !reaches(this.shortage, "overdrawn"));
    if (!this.#isMeasuring) this.dueMs = this.#measuredMs + (hasChanged ? options.limits.tickMs : MEASURE_MS);
  }

  turn(nowMs: number): void {
    const { wal, meter, replicas, options } = this.#context;
    this.#isMeasuring = true;
    this.dueMs = Infinity;
    this.#measuredMs = nowMs;
    this.#writtenBytes = wal.bytesWritten;
    meter.measureCapacity((capacity) => {
      this.#isMeasuring = false;
      this.#capacityBytes = closestTo(this.#capacityBytes, capacity);
      this.#logBytes = wal.bytes;
      this.rebalance(nowMs);
      this.reschedule();
      limitHistories(replicas().values(), this.#account.historyBytesMax, options.onHistoryTooLong);
      limitHistoriesForPeers(replicas().values(), options.walLimits.segmentBytes, options.onHistoryTooLong);
    });
  }

  rebalance(nowMs: number): void {
    const { wal, snapshots, replicas, noteSpace } = this.#context;
    const before = this.#account;
    const isMeasured = this.#capacityBytes < Infinity;
    const groups = isMeasured ? Array.from(wal.groups, (log) => this.#spaceOf(log)) : [];
    const hasFailedCheckpoint = isMeasured && [...replicas().values()].some((one) => one.lacksCheckpointSpace);
    const hasFailure = hasFailedCheckpoint || wal.hasFailedWrite;
    if (hasFailure && snapshots.hasOlderFiles) {
      this.#explainedUntilMs = nowMs + RETRY_MS_MAX;
      snapshots.revokeLeases(() => undefined);
    }
    const facts: SpaceFacts = {
      ...this.#factsOf(groups),
      hasFailedWrite: wal.hasFailedWrite,
      hasFailedCheckpoint,
      hasOlderFiles: hasFailure && nowMs < this.#explainedUntilMs,
      isLogExhausted: wal.isExhausted,
    };
    let account = balance(facts);
    // A pinned log matters only in a shortage, and the test for it may visit all votes of a segment.
    const isShort = isMeasured && reaches(account.shortage, "full");
    this.#cause = facts.hasOlderFiles ? "older-files" : "checkpoints";
    if (isShort && wal.isPinned((group) => this.#findCoverableSlot(group))) {
      account = balance({ ...facts, isLogPinned: true });
      this.#cause = "pinned-log";
    }
    this.#account = account;
    const hasSlack = account.shortage.level === "none" && !this.isLogStarved;
    this.outdatedMs = nowMs + (hasSlack ? account.slackBytes / SPENT_BYTES_PER_MS_MAX : 0);
    wal.allowGrowth(account.spareSegments > 0);
    const hasNeedChanged = account.bytesToRegain > 0 !== before.bytesToRegain > 0;
    if (hasNeedChanged || !isSameShortage(account.shortage, before.shortage)) noteSpace();
  }

  /** The last slot of `group` that a checkpoint of this node can cover, without a snapshot from a peer. */
  #findCoverableSlot(group: number): number {
    const { wal, snapshots, replicas } = this.#context;
    const replica = replicas().get(group);
    if (replica?.takesCheckpoints !== true) return snapshots.latest(group)?.slot ?? 0;
    if (replica.isPaused) return replica.appliedTo;
    // An exhausted log cannot store the entries that fill a gap, or that replace a vote.
    return wal.isExhausted ? replica.state().chosenTo : Infinity;
  }

  #refusedBytesOf(replica: GroupReplica | undefined): number {
    return this.#isVoter(replica) ? replica.store.refusedBytes(replica.appliedTo) : 0;
  }

  /** The facts of a disk with these groups, on which nothing has gone wrong. */
  #factsOf(groups: readonly GroupSpace[]): SpaceFacts {
    const { limits, walLimits } = this.#context.options;
    const { bytes, bytesWritten } = this.#context.wal;
    const undecidedBytesMax = limits.batchesUndecidedMax * Math.max(limits.batchBytesMax, limits.commandBytesMax);
    return {
      capacityBytes: this.#capacityBytes,
      logBytes: bytes,
      oldLogBytes: bytesWritten - (bytesWritten % walLimits.segmentBytes),
      segmentBytes: walLimits.segmentBytes,
      batchBytesMax: Math.max(limits.commandBytesMax, LOW_SPACE_BATCH_SHARE * entryBytesMax(walLimits)),
      unwrittenBytesMax: Math.min(walLimits.unwrittenBytesMax, groups.length * undecidedBytesMax),
      groups,
      hasFailedWrite: false,
      hasFailedCheckpoint: false,
      hasOlderFiles: false,
      isLogExhausted: false,
      isLogPinned: false,
    };
  }

  /** The entries count from the vote on. The state shows what small commands and timers have made of them. */
  #spaceOf({ group, liveBytes }: GroupLog): GroupSpace {
    const snapshot = this.#context.snapshots.newest(group);
    const replica = this.#context.replicas().get(group);
    const store = replica?.isServing === true ? replica.store : null;
    const savedBytes = snapshot?.bytes ?? 0;
    const refusedBytes = this.#refusedBytesOf(replica);
    const nextBytes = Math.max(refusedBytes, savedBytes + Math.max(liveBytes, store?.unsavedBytes ?? 0));
    const hasRows = store === null ? snapshot?.hasRows === true : store.rows !== null;
    const sizes = { hasRows, savedBytes, nextBytes };
    if (replica?.takesCheckpoints !== true || refusedBytes > 0)
      return { ...sizes, dataBytes: nextBytes, historyBytes: 0 };
    const historyBytes = sum(replica.histories, ({ bytes }) => bytes);
    // A slot has only one snapshot, so even dead data stays until another entry is applied.
    const hasUnsavedEntries = replica.appliedTo > (snapshot?.head.slot ?? 0);
    const dataBytes = Math.max(0, savedBytes - (hasUnsavedEntries ? replica.store.droppableBytes : historyBytes));
    const canShorten = this.#context.options.onHistoryTooLong !== undefined;
    if (canShorten) return { ...sizes, dataBytes, historyBytes };
    return { ...sizes, dataBytes: Math.min(savedBytes, dataBytes + historyBytes), historyBytes: 0 };
  }
}

function nameGroups(groups: readonly number[]): string {
  if (groups.length === 0) return "its groups";
  const rest = groups.length > NAMED_GROUPS_MAX ? ` and ${groups.length - NAMED_GROUPS_MAX} more` : "";
  return `${groups.length === 1 ? "group" : "groups"} ${groups.slice(0, NAMED_GROUPS_MAX).join(", ")}${rest}`;
}

/** The node's own writes blur a measurement, but must not look like those of another program. The first is cautious. */
function closestTo(bytes: number, { bytesMin, bytesMax }: Capacity): number {
  return bytes === Infinity ? bytesMin : Math.min(Math.max(bytes, bytesMin), bytesMax);
}
