import { Knob, QuorateError } from "@quorate/base";
import type { LogRows } from "@quorate/machine";
import type { Entry } from "@quorate/paxos";
import { Reading } from "../../store/reading.ts";
import type { CheckpointImage } from "../../store/row-checkpoints.ts";
import type { SnapshotRows } from "../../store/snapshot-rows.ts";
import type { Snapshot } from "../../store/snapshot-chain.ts";
import type { Applier } from "./applier.ts";
import type { ReplicaContext } from "../context/replica-context.ts";

/** The entries behind the next one request their blocks only while they wait for fewer than this. */
const AHEAD_BLOCKS_MAX = 128;
const AHEAD_ENTRIES_MAX = 128;
/** Enough for the index block and the block of a key, in two files. A scan goes on when its entry is the next. */
const AHEAD_ATTEMPTS_MAX = 5;
/** The background load takes about this much of the files in one tick. */
const LOADED_BYTES = new Knob("rows.loadedBytes", 256 << 10);

/** What `StoredRows` needs from its replica. */
export interface StoredRowsParts {
  readonly context: ReplicaContext;
  readonly applier: Applier;
  /** Called if rows are unreadable that are not in memory. That may be within a step. */
  onLost(error: QuorateError): void;
  /** Called if the files are damaged, and the next checkpoint can replace them. */
  onDetached(): void;
}

/** The state of a group, frozen for a checkpoint. */
export interface CapturedRows {
  /** @param check - called before each write. Throws to abort. */
  imageFor(isStopping: boolean, check: () => void): CheckpointImage;
  release(): void;
}

/** Connects the tables of a replica with its snapshot. A replica is _cold_ while some rows are only on disk. */
export class StoredRows {
  readonly #parts: StoredRowsParts;
  #files: SnapshotRows | null = null;
  /** The prefetch of the next entry. */
  #prefetch: Reading | null = null;
  /** By slot: the prefetches of the entries behind it. One that has ended has no reading. */
  #ahead: Map<number, { readonly reading: Reading | null; readonly attempts: number }> | null = null;
  #dueTimes: Reading | null = null;
  #loading: Reading | null = null;

  constructor(parts: StoredRowsParts, files: SnapshotRows | null) {
    this.#parts = parts;
    if (files !== null) this.use(files);
  }

  /** Null if this state stays in memory. */
  get rows(): LogRows | null {
    const { context, applier } = this.#parts;
    return context.rowStore.isUsable ? (applier.composite.rows ?? null) : null;
  }

  get isCold(): boolean {
    return this.#files !== null && this.#parts.applier.composite.rows?.isWhole === false;
  }

  /** Whether the next entry waits for blocks. */
  get isWaiting(): boolean {
    return this.#prefetch?.isWaiting === true;
  }

  /** Must be called when the state has got other files, or was replaced. */
  use(files: SnapshotRows | null): void {
    const { rowStore, group } = this.#parts.context;
    this.#files?.forgetBlocks(files);
    this.#files = files;
    if (files !== null) files.onFailure = (error) => this.reportDamage(files.snapshot, error);
    rowStore.keep(group, files);
  }

  /** Must be called when another composite has become the state. */
  stateReplaced(files: SnapshotRows | null): void {
    this.use(files);
    this.#parts.context.rowStore.removeUnused();
    this.#prefetch = this.#ahead = this.#dueTimes = this.#loading = null;
  }

  /** Frees the blocks and the descriptors. The files stay, for a last checkpoint. */
  forgetBlocks(): void {
    this.#files?.forgetBlocks();
  }

  /** Returns whether the rows that a batch will read are at hand (rule 55). If not, the group gets a turn once they are. */
  prefetch({ slot, bytes }: Entry): boolean {
    const reading = (this.#prefetch ??= this.createReading(this.#parts.context.wakeForSlot, true));
    this.run(reading, () => this.rows!.prefetch(bytes));
    this.#ahead?.delete(slot);
    return !reading.isWaiting;
  }

  /** Requests the blocks of the entries from `first` on, so that their reads overlap with those of the next one. */
  prefetchAhead(entries: readonly Entry[], first: number): void {
    let pendingCount = 0;
    for (const { kind, slot, bytes } of entries.slice(first, first + AHEAD_ENTRIES_MAX)) {
      if (!this.isCold || pendingCount >= AHEAD_BLOCKS_MAX) return;
      const last = this.#ahead?.get(slot);
      if (kind !== "batch" || last?.reading === null) continue;
      const reading = last?.reading ?? this.createReading(ignore, true);
      if (!reading.isWaiting) {
        this.run(reading, () => this.rows!.prefetch(bytes));
        const attempts = (last?.attempts ?? 0) + 1;
        const goesOn = reading.pendingCount > 0 && attempts < AHEAD_ATTEMPTS_MAX;
        (this.#ahead ??= new Map()).set(slot, { reading: goesOn ? reading : null, attempts });
      }
      pendingCount += reading.pendingCount;
    }
  }

  /** Returns whether `Composite.dueMs` needs no read. If it does, the group gets a turn afterwards. */
  prefetchDueTimes(): boolean {
    const reading = (this.#dueTimes ??= this.createReading(this.#parts.context.wake, true));
    if (!reading.isWaiting) this.run(reading, () => this.rows!.prefetch(null));
    if (!reading.isWaiting) this.#dueTimes = null;
    return !reading.isWaiting;
  }

  /** Applies an entry with the blocks that `prefetch` has got for it. */
  runStep(step: () => void): void {
    const prefetch = this.#prefetch;
    this.#prefetch = null;
    if (prefetch === null || this.#files === null) step();
    else this.#files.runStep(prefetch, step);
  }

  createReading(onReady: () => void, isOptional: boolean = false): Reading {
    return new Reading(isOptional, {
      onReady,
      onUnreadable: (part, error) => this.#files?.reportUnreadable(part, error),
    });
  }

  /** See `SnapshotRows.run`. */
  run<T>(reading: Reading, work: () => T): T {
    return this.#files === null ? work() : this.#files.run(reading, work);
  }

  /** Loads some more rows of a cold replica. */
  load(): void {
    const table = this.rows!.tables.find(({ isWhole }) => !isWhole);
    const reading = (this.#loading ??= this.createReading(ignore, true));
    if (table === undefined || reading.isWaiting) return;
    this.run(reading, () => table.prefetch(() => table.loadMore(LOADED_BYTES.value / 128, LOADED_BYTES.value)));
    if (!reading.isWaiting) this.#loading = null;
    if (this.isCold) return;
    this.#ahead = null;
    this.forgetBlocks();
  }

  /**
   * Returns null if this state stays in memory.
   *
   * @param isAlone - whether no earlier capture waits for its checkpoint.
   */
  capture(isAlone: boolean = false): CapturedRows | null {
    const { rows } = this;
    if (rows === null) return null;
    const { context } = this.#parts;
    const capture = rows.capture(isAlone && context.rowStore.hasSpareMemory);
    const { image, tables, isComplete } = capture;
    if (isComplete && this.#files !== null) this.use(null);
    const isCurrent = (): boolean => this.rows === rows && capture.isCurrent();
    const onSaved = (snapshot: Snapshot): void => {
      if (!isCurrent()) return;
      const files = context.rowStore.rowsOf(snapshot);
      if (capture.onSaved(files)) this.use(files);
    };
    const imageFor: CapturedRows["imageFor"] = (isStopping, check) => {
      // An earlier checkpoint may have ended since the capture. The changes since its start include those since its end.
      const base = isCurrent() ? (this.#files?.snapshot ?? null) : null;
      const checkBase = (): void => {
        if (!isCurrent() && (base !== null || !isComplete)) throw stateReplaced(context.group);
        check();
      };
      return {
        ...image,
        rows: { tables, base, isStopping, isDiskFull: context.isDiskFull(), check: checkBase, onSaved },
      };
    };
    return { imageFor, release: () => image.release() };
  }

  /** Must be called with the error of a checkpoint, which may have found damage in the files that it merged. */
  checkpointFailed(error: QuorateError): void {
    const snapshot = this.#files?.snapshot;
    const file = String(error.detail["file"] ?? "");
    if (snapshot !== undefined && file.endsWith(".snap")) this.reportDamage(snapshot, error);
  }

  /** Handles damage in any file of `snapshot` (rule 58). */
  reportDamage(snapshot: Snapshot, error: QuorateError): void {
    const { context, onLost, onDetached } = this.#parts;
    const own = this.#files?.snapshot;
    const isOwn = own === snapshot || own?.files.some(({ path }) => path === error.detail["file"]) === true;
    const isLost = isOwn && this.isCold;
    if (isOwn && !isLost) {
      this.rows!.detach();
      this.use(null);
    }
    context.snapshots.reportDamaged(snapshot.head, error);
    if (isLost) onLost(error);
    else onDetached();
  }
}

function stateReplaced(group: number): QuorateError {
  return new QuorateError("TOO_STALE", "not-applied", `the state of group ${group} was repaired during its checkpoint`);
}

function ignore(): void {}
