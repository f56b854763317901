import type { Capacity, MeteredDisk } from "../../disk/metered-disk.ts";
import type { LogLimits } from "../../limits.ts";
import type { GroupReplica } from "../../replica/group-replica.ts";
import { LOW_SPACE_BATCH_SHARE } from "../../replica/requests/batcher.ts";
import type { SnapshotSpace } from "../../store/reserves.ts";
import type { Snapshots } from "../../store/snapshots.ts";
import type { Announcement } from "../../transport/transport.ts";
import type { GroupLog, Wal } from "../../wal/group-log.ts";
import { entryBytesMax, type WalLimits } from "../../wal/limits.ts";
import { limitHistories, type ShortenHistory } from "./history-limit.ts";
import { balance, type GroupSpace, snapshotBytesMaxOf, type SpaceAccount } from "./space-account.ts";

/** Other programs use the disk too, so it is measured this often even if the log does not grow. */
const MEASURE_MS = 1_000;
/** No node uses up its slack faster than this. So the account of a large disk is rarely drawn up. */
const SPENT_BYTES_PER_MS_MAX = 4 << 20;
/** If no checkpoint runs for this long, none will free an exhausted log: a replica cannot apply its entries. */
const STUCK_LOG_MS = 30_000;

const FLAGS = ["diskLow", "regainsLog", "logExhausted"] as const;
const NOTED_FIELDS = ["needsCheckpoints", "isLow", "isFull", "isOverdrawn"] as const;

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

/** Measures the disk, and keeps the node's account of it (space-account.ts). All other parts ask here. */
export class DiskSpace implements SnapshotSpace {
  dueMs: number = -Infinity;
  /** From this time on, a turn must call `rebalance`. Nothing grows without a turn, so this wakes nobody. */
  outdatedMs: number = Infinity;
  readonly #context: DiskSpaceContext;
  #account: SpaceAccount;
  #capacityBytes = Infinity;
  #isMeasuring = false;
  #measuredMs = -Infinity;
  #exhaustedSinceMs = Infinity;
  /** When a snapshot has last lacked space; `null` before the first look. */
  #lackedSpaceMs: number | null = null;
  /** `Wal.bytes` and `Wal.bytesWritten` at the last measurement. */
  #logBytes = 0;
  #writtenBytes = 0;

  constructor(context: DiskSpaceContext) {
    this.#context = context;
    this.#account = this.#balance([], false);
    context.snapshots.space = this;
  }

  get account(): SpaceAccount {
    return this.#account;
  }

  /** Whether this node takes no growth. */
  get isFull(): boolean {
    const { wal } = this.#context;
    return this.#account.isFull || wal.isExhausted || wal.hasFailedWrite;
  }

  /** What the node announces besides `isFull`. */
  get flags(): Pick<Announcement, (typeof FLAGS)[number]> {
    return {
      ...(this.#account.isLow ? { diskLow: true } : {}),
      ...(this.isFull && !this.#account.isOverdrawn ? { regainsLog: true } : {}),
      ...(this.#context.wal.isExhausted ? { logExhausted: true } : {}),
    };
  }

  isAnnouncedIn(announcement: Announcement): boolean {
    const { flags } = this;
    return announcement.diskFull === this.isFull && FLAGS.every((flag) => announcement[flag] === flags[flag]);
  }

  get shortage(): Pick<SpaceAccount, "bytesToDelete" | "bytesToAdd"> {
    const { bytesToDelete, bytesToAdd } = this.#account;
    return { bytesToDelete, bytesToAdd };
  }

  /** Whether the oldest segment of the log must go, whoever still wants its entries. */
  get isLogTooLong(): boolean {
    const { wal, options } = this.#context;
    const hasOldSegment = wal.bytesWritten > options.walLimits.segmentBytes;
    return wal.isDiskFull || (hasOldSegment && this.#account.needsCheckpoints);
  }

  get isTight(): boolean {
    return this.#account.isTight;
  }

  get checkpointsFit(): boolean {
    return this.#account.checkpointsFit;
  }

  snapshotBytesMax(otherBytes: readonly number[]): number {
    const { segmentBytes } = this.#context.options.walLimits;
    return snapshotBytesMaxOf({ capacityBytes: this.#capacityBytes, segmentBytes }, otherBytes);
  }

  admits(group: number, bytes: number): boolean {
    const { wal, snapshots, replicas } = this.#context;
    const replica = replicas().get(group);
    // A voter's, or one that replaces damaged files, is no new burden.
    if (snapshots.groups.has(group) || this.#isVoter(replica)) return true;
    const others = [...wal.groups].filter((log) => log.group !== group).map((log) => this.#spaceOf(log));
    return !this.#balance([...others, { hasRows: true, savedBytes: 0, nextBytes: bytes }], false).isOverdrawn;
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
      (wal.hasFailedWrite && !this.#account.isOverdrawn);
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
    });
  }

  rebalance(nowMs: number): void {
    const { wal, noteSpace } = this.#context;
    const before = this.#account;
    const isMeasured = this.#capacityBytes < Infinity;
    const groups = isMeasured ? Array.from(wal.groups, (log) => this.#spaceOf(log)) : [];
    const account = this.#balance(groups, wal.hasFailedWrite || (isMeasured && this.#isStuck(nowMs)));
    this.#account = account;
    this.outdatedMs = nowMs + (account.isLow ? 0 : account.slackBytes / SPENT_BYTES_PER_MS_MAX);
    wal.allowGrowth(account.mayAddSegment);
    wal.allowLoan(!account.isTight || !this.#mayLackSnapshotSpace(nowMs));
    if (NOTED_FIELDS.some((field) => account[field] !== before[field])) noteSpace();
  }

  /** Whether a snapshot has lacked space lately. A node that has just started must assume so, until its replicas have tried. */
  #mayLackSnapshotSpace(nowMs: number): boolean {
    const lacksSpace = [...this.#context.replicas().values()].some(
      (one) => one.failure === null && (one.lacksCheckpointSpace || this.#refusedBytesOf(one) > 0),
    );
    if (lacksSpace || this.#lackedSpaceMs === null) this.#lackedSpaceMs = nowMs;
    return nowMs - this.#lackedSpaceMs < STUCK_LOG_MS;
  }

  #refusedBytesOf(replica: GroupReplica | undefined): number {
    return this.#isVoter(replica) ? replica.store.refusedBytes(replica.appliedTo) : 0;
  }

  /** Whether checkpoints fail to free the log, whatever the figures say. */
  #isStuck(nowMs: number): boolean {
    const { wal, snapshots } = this.#context;
    const replicas = [...this.#context.replicas().values()];
    const isBeingFreed =
      !wal.isExhausted || replicas.some((one) => one.checkpointingTo > 0 && !one.lacksCheckpointSpace);
    this.#exhaustedSinceMs = isBeingFreed ? Infinity : Math.min(this.#exhaustedSinceMs, nowMs);
    if (nowMs - this.#exhaustedSinceMs >= STUCK_LOG_MS) return true;
    // Pinned files will give their space back.
    return replicas.some((one) => one.lacksCheckpointSpace) && !snapshots.hasOlderFiles;
  }

  #balance(groups: readonly GroupSpace[], hasFailedWrite: boolean): SpaceAccount {
    const { limits, walLimits } = this.#context.options;
    const { bytes, bytesWritten } = this.#context.wal;
    const undecidedBytesMax = limits.batchesUndecidedMax * Math.max(limits.batchBytesMax, limits.commandBytesMax);
    return balance({
      capacityBytes: this.#capacityBytes,
      logBytes: bytes,
      oldLogBytes: bytesWritten - (bytesWritten % walLimits.segmentBytes),
      segmentBytes: walLimits.segmentBytes,
      batchBytesMax: Math.max(limits.commandBytesMax, LOW_SPACE_BATCH_SHARE * entryBytesMax(walLimits)),
      unwrittenBytesMax: Math.min(walLimits.unwrittenBytesMax, groups.length * undecidedBytesMax),
      groups,
      hasFailedWrite,
    });
  }

  /** The entries count from the vote on. The state shows what small commands and timers have made of them. */
  #spaceOf({ group, liveBytes }: GroupLog): GroupSpace {
    const snapshot = this.#context.snapshots.newest(group);
    const replica = this.#context.replicas().get(group);
    const store = replica?.isServing === true ? replica.store : null;
    const savedBytes = snapshot?.bytes ?? 0;
    const refusedBytes = this.#refusedBytesOf(replica);
    return {
      hasRows: store === null ? snapshot?.hasRows === true : store.rows !== null,
      savedBytes,
      nextBytes: Math.max(refusedBytes, savedBytes + Math.max(liveBytes, store?.unsavedBytes ?? 0)),
    };
  }
}

/** The node's own writes blur a measurement, but must not look like those of another program. The first is cautious. */
function closestTo(bytes: number, { bytesMin, bytesMax }: Capacity): number {
  return bytes === Infinity ? bytesMin : Math.min(Math.max(bytes, bytesMin), bytesMax);
}
