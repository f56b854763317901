import type { Clock } from "@quorate/base";
import type { RowTable } from "@quorate/machine";
import type { LogLimits } from "../../limits.ts";
import type { Pressure } from "../../replica/context/replica-context.ts";
import type { GroupReplica } from "../../replica/group-replica.ts";
import { NO_SPACE_USE, type SpaceUse } from "../../store/dead-data.ts";
import type { NodeStore } from "../../store/group-store.ts";
import type { Wal } from "../../wal/group-log.ts";
import type { DiskSpace } from "./disk-space.ts";
import { Eviction, markSaved } from "./eviction.ts";
import { limitHistories, type ShortenHistory } from "./history-limit.ts";
import { OldestSegment } from "./oldest-segment.ts";
import {
  fitsInMemory,
  type GroupFacts,
  historyBytesMaxOf,
  type MemoryFacts,
  type NodeFacts,
  type Occasion,
  planCheckpoints,
  planEntries,
  planPressure,
  sum,
} from "./plan.ts";

/** The pause between two rounds of eviction, unless work is left. A node with many groups and memory to spare has time. */
const ROUND_MS = 100;
const CALM_ROUND_MS_PER_GROUP = 0.5;
const SECOND_MS = 1_000;
/** While the disk is full, all groups that have changed take a checkpoint this often. Large ones wait longer. */
const FULL_CHECKPOINT_MS = { min: 5_000, max: 60_000 };
const FULL_CHECKPOINT_BYTES_PER_MS = 64 << 10;
/** A node asks for entries at most this often. */
const ENTRY_REQUEST_MS = 10_000;
/** A node is quiet once the entries to replay have grown by at most so many bytes in several seconds in a row. */
const QUIET_BYTES_MAX = 64 * 1024;
/** Nor may more rows change. The source of a move deletes a whole slice with one small entry. */
const QUIET_CHANGES_MAX = 256;
const QUIET_SECONDS = 3;

/** The memory that an entry takes in the index of the log. */
const INDEXED_ENTRY_BYTES = 150;
/** An idle group can pin a log of millions of small entries. It takes a checkpoint once their index is this large. */
const TRIMMED_INDEX_BYTES_MAX = 16 << 20;

const NO_TABLES: readonly RowTable[] = [];

/** Where the data of a node is. The counters count from the start of the process. */
export interface DataStatus {
  /** The size of the newest snapshots of all groups. */
  readonly diskBytes: number;
  /** An estimate of the memory that rooms and keyspaces take, with the blocks that are cached. */
  readonly memoryBytes: number;
  /** The number of groups of which some rooms or keys are only on disk. */
  readonly coldGroups: number;
  /** The size of all files that checkpoints have written. */
  readonly checkpointBytes: number;
  /** The reads of blocks, and the time that they have taken in all. */
  readonly coldReads: number;
  readonly coldReadMs: number;
  /** The reads that have blocked the process, because they had not been requested in time. */
  readonly unforeseenReads: number;
}

/** What `Upkeep` needs from the host. */
export interface UpkeepContext {
  /** See `HostOptions`. */
  readonly options: {
    readonly clock: Clock;
    readonly limits: LogLimits;
    readonly walLimits: { readonly segmentBytes: number };
    readonly onEntryNeeded?: (group: number) => void;
    readonly dataBytesMax?: (usedBytes: number) => number;
    readonly onHistoryTooLarge?: ShortenHistory;
  };
  readonly wal: Wal;
  readonly space: Pick<DiskSpace, "isLogTooLong" | "isFull" | "account">;
  readonly nodeStore: NodeStore;
  readonly replicas: ReadonlyMap<number, GroupReplica>;
  wakeAll(): void;
}

/** Keeps the log, the replay and the rows of a node within their limits. It measures, asks the plan, and carries that out. */
export class Upkeep {
  dueMs: number = -Infinity;
  readonly #context: UpkeepContext;
  readonly #eviction = new Eviction();
  readonly #oldestSegment: OldestSegment;
  #pressure: Pressure = {
    hasSpareMemory: false,
    isSavingBehind: false,
    isApplyingBehind: false,
    mayHoldEntries: true,
    isTooFarAhead: false,
  };
  /** These three are as of the last round. */
  #memory: MemoryFacts = { bytesMax: Infinity, rowBytes: 0, wholeBytes: 0, coldGroups: 0 };
  #coldBytes = 0;
  #aheadBytes = 0;
  /** The memory that the index of the log spends on trimmed entries, as of the last second. */
  #trimmedIndexBytes = 0;
  #nextLogCheckMs = -Infinity;
  #nextRoundMs = -Infinity;
  /** Whether a group has had a turn since the last round. */
  #hasWorked = false;
  /** Whether the last round has found memory to spare, and nothing to do. */
  #isCalm = false;
  #turnMs = -Infinity;
  #nextSecondMs = -Infinity;
  #nextSweepMs = -Infinity;
  #nextEntryRequestMs = -Infinity;
  #fullCheckpointMs = Infinity;
  #lastFullCheckpointMs = -Infinity;
  #lastReplayBytes = 0;
  #lastChangeCount = 0;
  #quietSeconds = 0;

  constructor(context: UpkeepContext) {
    const { options, wal, replicas } = context;
    this.#context = context;
    this.#oldestSegment = new OldestSegment(
      wal,
      (group) => replicas.get(group)?.failure === null,
      options.clock.nowMs(),
    );
  }

  get pressure(): Pressure {
    return this.#pressure;
  }

  /** The sum of `GroupStore.checkpointCost` over all groups. */
  get checkpointCost(): number {
    return this.#context.nodeStore.snapshots.totalBytes - this.#coldBytes;
  }

  get status(): DataStatus {
    const { snapshots, blocks } = this.#context.nodeStore;
    return {
      diskBytes: snapshots.totalBytes,
      memoryBytes: this.#memory.rowBytes + blocks.bytes,
      coldGroups: this.#memory.coldGroups,
      checkpointBytes: snapshots.writtenBytes,
      ...blocks.counts,
    };
  }

  /** Call when the size of the log or the free space has changed. */
  noteSpace(): void {
    this.dueMs = Math.min(this.dueMs, this.#turnMs + this.#context.options.limits.tickMs);
  }

  /** Call when a group has had a turn, because only that adds rows. */
  noteWork(): void {
    this.#hasWorked = true;
    this.dueMs = Math.min(this.dueMs, this.#nextRoundMs);
  }

  turn(nowMs: number): void {
    this.#turnMs = nowMs;
    this.#checkFullDisk(nowMs);
    this.#checkLog(nowMs);
    if (nowMs >= this.#nextSecondMs) this.#checkGroups(nowMs);
    if (nowMs >= this.#nextRoundMs) this.#checkMemory(nowMs);
    const roundMs = this.#isCalm && !this.#hasWorked ? Infinity : this.#nextRoundMs;
    this.dueMs = Math.min(this.#fullCheckpointMs, this.#nextLogCheckMs, this.#nextSecondMs, roundMs);
  }

  /** Deleted and overwritten data counts until its group has taken a checkpoint, even if no segment waits for that. */
  #checkFullDisk(nowMs: number): void {
    const { space, replicas, nodeStore, options } = this.#context;
    const isUrgent = space.account.bytesToRegain > 0 && !space.isLogTooLong;
    this.#fullCheckpointMs = Infinity;
    if (!isUrgent && !space.isFull) return;
    const restMs = nodeStore.snapshots.totalBytes / FULL_CHECKPOINT_BYTES_PER_MS;
    // A checkpoint that is not expected to free anything must not make the backup of a full disk fail.
    const routineMs =
      !space.account.shortage.isPassing && nodeStore.snapshots.hasLeases
        ? FULL_CHECKPOINT_MS.max
        : FULL_CHECKPOINT_MS.min;
    const pauseMs = Math.min(FULL_CHECKPOINT_MS.max, restMs + (isUrgent ? options.limits.tickMs : routineMs));
    const isDue = nowMs >= this.#lastFullCheckpointMs + pauseMs;
    if (isDue) this.#lastFullCheckpointMs = nowMs;
    this.#fullCheckpointMs = this.#lastFullCheckpointMs + pauseMs;
    if (!isDue) return;
    this.#request(
      "full-disk",
      Array.from(replicas.values(), (replica) => factsOf(replica, 0, spaceUseOf(replica))),
    );
  }

  #checkLog(nowMs: number): void {
    const { options, wal, space, replicas } = this.#context;
    // With a target below the cost, a large state would be written again and again to remove a little of the log.
    const isOverTarget = wal.bytes > options.limits.logBytesMax && wal.bytes > this.checkpointCost;
    const isIndexTooLarge =
      this.#trimmedIndexBytes > Math.max(TRIMMED_INDEX_BYTES_MAX, this.checkpointCost) &&
      wal.bytesWritten > 2 * options.walLimits.segmentBytes;
    const mustShrink = isOverTarget || isIndexTooLarge || space.isLogTooLong || wal.hasDamagedSegment;
    this.#nextLogCheckMs = mustShrink ? nowMs + options.limits.tickMs : Infinity;
    if (!mustShrink) return this.#oldestSegment.logIsShort(nowMs);
    const pinningGroups = wal.findPinningGroups();
    if (pinningGroups.length === 0) return;
    this.#oldestSegment.logIsLong(pinningGroups, nowMs);
    const groups = pinningGroups.flatMap(({ group, slot }) => {
      const replica = replicas.get(group);
      return replica === undefined ? [] : factsOf(replica, slot);
    });
    this.#request("long-log", groups);
  }

  #checkGroups(nowMs: number): void {
    const { options, wal, nodeStore, replicas } = this.#context;
    this.#nextSecondMs = nowMs + SECOND_MS;
    this.#trimmedIndexBytes = INDEXED_ENTRY_BYTES * sum([...replicas.values()], (one) => one.trimmedEntries);
    // A backup or a transfer may have released its files, and the next checkpoint may be far off.
    nodeStore.snapshots.removeOlder(() => undefined);
    const pinning = this.#nodeFacts.isQuiet && this.#nodeFacts.extraLogBytes > 0 ? wal.findPinningGroups() : [];
    const pinnedSlots = new Map(pinning.map(({ group, slot }) => [group, slot]));
    const groups = Array.from(replicas.values(), (replica) =>
      factsOf(replica, pinnedSlots.get(replica.group), spaceUseOf(replica)),
    );
    this.#countQuietSecond(groups);
    this.#request("second", groups);
    if (nowMs < this.#nextEntryRequestMs) return;
    for (const group of planEntries(this.#nodeFacts, groups)) {
      this.#nextEntryRequestMs = nowMs + ENTRY_REQUEST_MS;
      options.onEntryNeeded?.(group);
    }
  }

  #countQuietSecond(groups: readonly GroupFacts[]): void {
    const bytes = sum(groups, ({ replayBytes }) => replayBytes);
    const changeCount = sum([...this.#context.replicas.values()].flatMap(tablesOf), (table) => table.changeCount);
    // If the sum has fallen, a checkpoint has begun, which hides the growth.
    const isLogQuiet = bytes >= this.#lastReplayBytes && bytes - this.#lastReplayBytes <= QUIET_BYTES_MAX;
    const isQuiet = isLogQuiet && changeCount - this.#lastChangeCount <= QUIET_CHANGES_MAX;
    this.#quietSeconds = isQuiet ? this.#quietSeconds + 1 : 0;
    this.#lastReplayBytes = bytes;
    this.#lastChangeCount = changeCount;
  }

  #checkMemory(nowMs: number): void {
    const all = [...this.#context.replicas.values()];
    this.#aheadBytes = sum(all, ({ aheadBytes }) => aheadBytes);
    const withRows = all.filter(({ store }) => store.rows !== null);
    // The tables of the others may be in the middle of a step.
    const serving = withRows.filter(({ isServing }) => isServing);
    const hasWork = this.#fitRows(withRows, serving);
    const groups = serving.map((replica) => factsOf(replica));
    this.#request("memory", groups);
    const wasBehind = this.#pressure.isSavingBehind;
    this.#pressure = planPressure(this.#nodeFacts, groups);
    if (wasBehind && !this.#pressure.isSavingBehind) this.#context.wakeAll();
    if (nowMs >= this.#nextSweepMs) this.#sweep(serving, nowMs);
    const { rowBytes, bytesMax } = this.#memory;
    const mustGoOn = hasWork || this.#pressure.isSavingBehind;
    this.#isCalm = !mustGoOn && 4 * rowBytes <= bytesMax;
    this.#hasWorked = false;
    const pauseMs = Math.max(ROUND_MS, this.#isCalm ? CALM_ROUND_MS_PER_GROUP * withRows.length : 0);
    this.#nextRoundMs = nowMs + (mustGoOn ? this.#context.options.limits.tickMs : pauseMs);
  }

  /** Measures the rows, and drops or loads some. Returns whether it must go on soon. */
  #fitRows(withRows: readonly GroupReplica[], serving: readonly GroupReplica[]): boolean {
    const { options, nodeStore } = this.#context;
    const { blocks } = nodeStore;
    const cold = withRows.filter(({ store }) => store.isCold);
    const tables = serving.flatMap(tablesOf);
    const rowBytes = sum(tables, ({ memoryBytes }) => memoryBytes);
    const bytesMax = options.dataBytesMax?.(rowBytes + blocks.bytes) ?? Infinity;
    const wholeBytes = sum(withRows.flatMap(tablesOf), (table) => table.wholeBytes);
    blocks.limitTo(bytesMax);
    const hasUnmarked = markSaved(tables);
    const excessBytes = rowBytes + blocks.bytes - bytesMax;
    const freedBytes = this.#eviction.evict(tables, excessBytes);
    this.#coldBytes = sum(cold, ({ store }) => store.bytes);
    this.#memory = { bytesMax, rowBytes: rowBytes - freedBytes, wholeBytes, coldGroups: cold.length };
    const loading = fitsInMemory(this.#memory) ? serving.find(({ store }) => store.isCold) : undefined;
    loading?.store.load();
    return hasUnmarked || (freedBytes > 0 && freedBytes < excessBytes) || loading !== undefined;
  }

  #sweep(serving: readonly GroupReplica[], nowMs: number): void {
    this.#nextSweepMs = nowMs + SECOND_MS;
    for (const { store } of serving) if (store.isCold) store.rows!.sweep();
    limitHistories(serving, historyBytesMaxOf(this.#memory), this.#context.options.onHistoryTooLarge);
  }

  get #nodeFacts(): NodeFacts {
    const { options, wal, nodeStore } = this.#context;
    return {
      limits: options.limits,
      memory: this.#memory,
      diskBytes: nodeStore.snapshots.totalBytes,
      deadBytesMax: this.#context.space.account.deadBytesMax,
      isQuiet: this.#quietSeconds >= QUIET_SECONDS,
      aheadBytes: this.#aheadBytes,
      extraLogBytes: wal.bytesWritten - 2 * options.walLimits.segmentBytes,
    };
  }

  #request(occasion: Occasion, groups: readonly GroupFacts[]): void {
    for (const [group, why] of planCheckpoints(occasion, this.#nodeFacts, groups)) {
      const replica = this.#context.replicas.get(group)!;
      replica.requestCheckpoint(replica.appliedTo, why);
    }
  }
}

function tablesOf({ store }: GroupReplica): readonly RowTable[] {
  return store.rows?.tables ?? NO_TABLES;
}

function spaceUseOf({ isServing, store }: GroupReplica): SpaceUse {
  return isServing ? store.spaceUse : NO_SPACE_USE;
}

function factsOf(replica: GroupReplica, pinnedSlot: number = 0, spaceUse: SpaceUse = NO_SPACE_USE): GroupFacts {
  const { store, checkpointingTo } = replica;
  const tables = tablesOf(replica);
  return {
    group: replica.group,
    appliedTo: replica.appliedTo,
    coveredTo: Math.max(store.head?.slot ?? 0, checkpointingTo),
    pinnedSlot,
    isRequested: replica.isCheckpointRequested,
    isWriting: checkpointingTo > 0,
    checkpointCost: store.checkpointCost,
    coldBytes: store.isCold ? store.bytes : 0,
    storedBytes: spaceUse.storedBytes,
    liveBytes: spaceUse.liveBytes,
    replayBytes: replica.replayBytes,
    replayMs: replica.replayMs,
    limitShare: replica.limitShare,
    changedBytes: sum(tables, ({ changedBytes }) => changedBytes),
    changedCount: tables[0]?.changedCount ?? 0,
    hasUnmarked: tables.some(({ hasUnmarked }) => hasUnmarked),
    queuedBytes: replica.queuedBytes,
    heldEntries: replica.heldEntries,
  };
}
