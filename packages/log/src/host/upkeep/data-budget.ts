import { Knob } from "@quorate/base";
import type { RowTable } from "@quorate/machine";
import type { Pressure } from "../../replica/context/replica-context.ts";
import type { GroupReplica } from "../../replica/group-replica.ts";
import type { BlockReader } from "../../store/block-reader.ts";
import { BLOCK_BYTES } from "../../format/write-part.ts";
import type { Snapshots } from "../../store/snapshots.ts";
import { limitHistories } from "./history-limit.ts";
import type { DataStatus } from "../host-interface.ts";
import type { HostOptions } from "../host-options.ts";

/** The pause between two rounds, unless work is left. A node with many groups and memory to spare has time. */
const ROUND_MS = 100;
const CALM_ROUND_MS_PER_GROUP = 0.5;
const SWEEP_MS = 1_000;
/** These limit the pause that one round causes. */
const MARKED_BYTES_MAX = new Knob("rows.markedBytesMax", 2 << 20);
const VISITS_MAX = 8_192;
const VISITS_PER_TURN = 64;
/** Below this budget, changes, queues and histories keep their shares of it, so that the groups still get on. */
const WORKING_BYTES_MIN = new Knob("rows.workingBytesMin", 16 << 20);

/** The shares of the budget. Groups load their rows while all of them would fit into `whole`. */
const SHARES = { whole: 0.8, changed: 1 / 2, behind: 7 / 8, queues: 1 / 8, histories: 1 / 8, held: 1 / 4 };
/** Checkpoints are requested until this share of a limit is left, so that they do not come one by one. */
const REMAINING_SHARE = 3 / 4;
/** After a crash, a node may read this share of its data to replay its log, or `replayBytesMax`. */
const REPLAYED_SHARE = 0.01;
/** The memory that an entry takes in the index of the log. */
const HELD_ENTRY_BYTES = 150;

/** A replica that may keep rows on disk. */
interface Group {
  readonly replica: GroupReplica;
  readonly tables: readonly RowTable[];
  readonly fileBytes: number;
}

/** What `DataBudget` needs from the host. */
export interface DataBudgetContext {
  readonly options: Pick<HostOptions, "clock" | "limits" | "dataBytesMax" | "onHistoryTooLarge">;
  readonly blocks: BlockReader;
  readonly snapshots: Snapshots;
  readonly replicas: ReadonlyMap<number, GroupReplica>;
  wakeAll(): void;
}

/**
 * Keeps the rooms and keyspaces of all groups within one budget of memory. It drops unchanged rows, has changed ones
 * saved, and loads rows again if all of them fit.
 */
export class DataBudget {
  /** The size of the snapshots of the cold groups. Their checkpoints write little of it. */
  coldBytes = 0;
  readonly pressure: Record<keyof Pressure, boolean> = {
    hasSpareMemory: false,
    isSavingBehind: false,
    isApplyingBehind: false,
    mayHoldEntries: true,
  };
  readonly #context: DataBudgetContext;
  #rowBytes = 0;
  #coldGroups = 0;
  #evictionTurn = 0;
  #nextRoundMs = -Infinity;
  #nextSweepMs = -Infinity;

  constructor(context: DataBudgetContext) {
    this.#context = context;
  }

  get status(): DataStatus {
    const { blocks, snapshots } = this.#context;
    return {
      diskBytes: snapshots.totalBytes,
      memoryBytes: this.#rowBytes + blocks.bytes,
      coldGroups: this.#coldGroups,
      checkpointBytes: snapshots.writtenBytes,
      ...blocks.counts,
    };
  }

  /** Call at each tick. */
  tick(): void {
    const { options, blocks } = this.#context;
    const nowMs = options.clock.nowMs();
    if (nowMs < this.#nextRoundMs) return;
    const groups = this.#listGroups();
    const cold = groups.filter(({ replica }) => replica.isCold);
    this.coldBytes = sum(cold, ({ fileBytes }) => fileBytes);
    this.#coldGroups = cold.length;
    const running = groups.filter(({ replica }) => replica.isServing);
    this.#rowBytes = sumOfTables(running, ({ memoryBytes }) => memoryBytes);
    const bytesMax = options.dataBytesMax?.(this.#rowBytes + blocks.bytes) ?? Infinity;
    blocks.limitTo(bytesMax);
    const wholeBytes = sumOfTables(groups, (table) => table.wholeBytes);
    const fits = wholeBytes <= SHARES.whole * bytesMax;
    this.pressure.hasSpareMemory = wholeBytes <= SHARES.changed * bytesMax;
    const hasUnmarked = markSaved(running);
    const hasExcess = this.#evict(running, bytesMax - blocks.bytes);
    const loading = fits ? running.find(({ replica }) => replica.isCold) : undefined;
    loading?.replica.store.load();
    const isShort = !fits && (cold.length > 0 || this.#rowBytes > SHARES.behind * bytesMax);
    this.#limitChanges(running, isShort ? bytesMax : Infinity);
    if (cold.length > 0) this.#limitReplay(running);
    if (nowMs >= this.#nextSweepMs) this.#sweep(running, isShort ? bytesMax : Infinity, nowMs);
    const calmMs = 4 * this.#rowBytes <= bytesMax ? CALM_ROUND_MS_PER_GROUP * groups.length : 0;
    const hasWork = hasUnmarked || hasExcess || loading !== undefined || this.pressure.isSavingBehind;
    this.#nextRoundMs = hasWork ? nowMs : nowMs + Math.max(ROUND_MS, calmMs);
  }

  #listGroups(): readonly Group[] {
    const groups: Group[] = [];
    for (const replica of this.#context.replicas.values()) {
      const tables = replica.store.rows?.tables;
      if (tables !== undefined)
        groups.push({ replica, tables, fileBytes: this.#context.snapshots.fileBytes(replica.group) });
    }
    return groups;
  }

  /** Takes from the tables with the most unchanged rows, so that small groups stay whole. Returns whether it must go on. */
  #evict(groups: readonly Group[], bytesMax: number): boolean {
    if (this.#rowBytes <= bytesMax) return false;
    // A table without rows may still take memory, and must not shield smaller ones.
    const tables = groups.flatMap((group) => group.tables).filter(({ memory }) => memory.keys().size > 0);
    const spareBytes = tables.map(({ memoryBytes, changedBytes }) => memoryBytes - changedBytes);
    const largestBytes = spareBytes.reduce((most, bytes) => Math.max(most, bytes), 0);
    const largest = tables.filter((_table, index) => spareBytes[index]! > largestBytes / 4);
    const bytesBefore = this.#rowBytes;
    // A visit may only take the second chance of a row.
    const visitsMax = Math.min(VISITS_MAX, 2 * sum(largest, ({ memory }) => memory.keys().size));
    for (let visits = 0; visits < visitsMax && this.#rowBytes > bytesMax;) {
      const table = largest[this.#evictionTurn++ % largest.length]!;
      const { memoryBytes } = table;
      visits += 1 + table.evict(VISITS_PER_TURN);
      this.#rowBytes += table.memoryBytes - memoryBytes;
    }
    return this.#rowBytes > bytesMax && this.#rowBytes < bytesBefore;
  }

  #limitChanges(groups: readonly Group[], bytesMax: number): void {
    const { wakeAll } = this.#context;
    const workingBytes = Math.max(bytesMax, WORKING_BYTES_MIN.value);
    const changedBytesOf = ({ tables }: Group): number => sum(tables, ({ changedBytes }) => changedBytes);
    requestCheckpoints(groups, changedBytesOf, SHARES.changed * workingBytes);
    // If no checkpoint can run, for example on a full disk, waiting would not help.
    const isSavingBehind =
      sum(groups, changedBytesOf) > SHARES.behind * workingBytes &&
      groups.some(({ replica }) => replica.checkpointingTo > 0);
    if (this.pressure.isSavingBehind && !isSavingBehind) wakeAll();
    this.pressure.isSavingBehind = isSavingBehind;
    this.pressure.isApplyingBehind = sum(groups, ({ replica }) => replica.queuedBytes) > SHARES.queues * workingBytes;
  }

  /** The replay of a cold group reads a block for each changed row. */
  #limitReplay(groups: readonly Group[]): void {
    const { options, snapshots } = this.#context;
    const readBytesOf = ({ replica, tables, fileBytes }: Group): number =>
      replica.isCold ? Math.min(fileBytes, BLOCK_BYTES.value * tables[0]!.changedCount) : 0;
    requestCheckpoints(
      groups,
      readBytesOf,
      Math.max(options.limits.replayBytesMax, REPLAYED_SHARE * snapshots.totalBytes),
    );
  }

  #sweep(groups: readonly Group[], bytesMax: number, nowMs: number): void {
    this.#nextSweepMs = nowMs + SWEEP_MS;
    const replicas = groups.map(({ replica }) => replica);
    for (const replica of replicas) if (replica.isCold) replica.store.rows!.sweep();
    const { options } = this.#context;
    const workingBytes = Math.max(bytesMax, WORKING_BYTES_MIN.value);
    const heldMax = Math.min(options.limits.heldEntriesMax, (SHARES.held * workingBytes) / HELD_ENTRY_BYTES);
    this.pressure.mayHoldEntries = sum(replicas, ({ heldEntries }) => heldEntries) <= heldMax;
    if (bytesMax < Infinity) limitHistories(replicas, SHARES.histories * workingBytes, options.onHistoryTooLarge);
  }
}

/** Returns whether rows are left. */
function markSaved(groups: readonly Group[]): boolean {
  let bytesLeft = MARKED_BYTES_MAX.value;
  for (const { tables } of groups) {
    for (const table of tables) {
      bytesLeft -= table.markSaved(bytesLeft);
      if (table.hasUnmarked) return true;
    }
  }
  return false;
}

/** If the costs of the groups exceed `costMax`, requests checkpoints from those that cost most. */
function requestCheckpoints(groups: readonly Group[], costOf: (group: Group) => number, costMax: number): void {
  let cost = sum(groups, costOf);
  if (cost <= costMax) return;
  const isSaving = ({ replica, tables }: Group): boolean =>
    replica.checkpointingTo > 0 || tables.some(({ hasUnmarked }) => hasUnmarked);
  const costs = groups.map((group) => ({ group, cost: costOf(group) })).sort((one, other) => other.cost - one.cost);
  for (const { group, cost: own } of costs) {
    if (cost <= REMAINING_SHARE * costMax) return;
    cost -= own;
    if (!isSaving(group)) group.replica.saveChanges();
  }
}

function sumOfTables(groups: readonly Group[], valueOf: (table: RowTable) => number): number {
  return sum(groups, ({ tables }) => sum(tables, valueOf));
}

function sum<T>(items: readonly T[], valueOf: (item: T) => number): number {
  return items.reduce((total, item) => total + valueOf(item), 0);
}
