import { backoffMs, reasonOf } from "@quorate/base";
import type { StoredEntry } from "../../logs/entries.ts";
import { isOutOfSpace } from "../../logs/failures.ts";
import { ENTRY_OVERHEAD_BYTES } from "../../logs/follow.ts";
import { indexOf, type Snapshot } from "../shared/manifest.ts";
import { listStores } from "../shared/retention.ts";
import { waitMs } from "../shared/waits.ts";
import type { Comparer, ComparerParts } from "./comparer.ts";
import { GrowthGauge } from "./growth-gauge.ts";
import { Snapshots, type SnapshotWriter } from "./snapshots.ts";

/** An operator asks for a snapshot that has the entry `index`. */
export interface SaveOrder {
  readonly id: string;
  readonly index: number;
}

const SNAPSHOT_BYTES = 64 << 20;
/** While space is short, a snapshot is due after this many bytes of entries, and this share of the last snapshot. */
const EARLY = { bytesMin: 64 << 10, share: 1 / 2 };
const RETRY_MS_MAX = 600_000;

/**
 * Decides when one replica saves a snapshot. Only a snapshot lets the log be trimmed, and a full disk takes none. So while
 * the cluster is short of space, snapshots come earlier, and the older of the two is given up before the next upload.
 * Calls that would fill the disk during that upload are slowed down.
 */
export class SnapshotKeeper {
  /** Never rejects. */
  saving: Promise<void> | null = null;
  readonly #parts: ComparerParts;
  readonly #comparer: Comparer;
  readonly #snapshots: Snapshots;
  readonly #bytesMin: number;
  readonly #gauge: GrowthGauge;
  /** Whether a snapshot would let this store trim the log, as far as it has looked. */
  #mayTrim = false;
  /** The size of the entries that the log keeps only for the older snapshot. */
  #olderBytes = 0;
  /** The size of the entries that were applied during `saving`; null if no snapshot will come soon. */
  #bytesWhileSaving: number | null = null;
  /** The newest snapshot, as far as this replica knows. */
  #newest = { index: 0, bytes: 0 };
  /** The entries after it that this process has applied. */
  #seen = { count: 0, bytes: 0 };
  #order: SaveOrder | null = null;
  #doneOrderId: string | undefined;
  /** The entries that a snapshot should have, so that another engine need not replay them (log rules 23 and 25). */
  readonly #needs = { own: 0, others: 0 };
  #failures = 0;
  #reportedAbsent: string | null = null;

  constructor(parts: ComparerParts, comparer: Comparer, bytesMin: number = SNAPSHOT_BYTES) {
    this.#parts = parts;
    this.#comparer = comparer;
    this.#snapshots = new Snapshots(parts.keys);
    this.#bytesMin = bytesMin;
    this.#gauge = new GrowthGauge(parts.keys);
  }

  noteApplied(entries: readonly StoredEntry[]): void {
    this.#seen.count += entries.length;
    const bytes = entries.reduce((sum, entry) => sum + ENTRY_OVERHEAD_BYTES + entry.bytes.length, 0);
    this.#seen.bytes += bytes;
    if (this.#bytesWhileSaving !== null) this.#bytesWhileSaving += bytes;
  }

  /** Whether the log uses up the space while a snapshot is being saved. The gauge reaches 0 before a disk refuses writes. */
  get isOutrun(): boolean {
    if (this.saving === null || this.#bytesWhileSaving === null) return false;
    return 2 * this.#bytesWhileSaving > this.#gauge.bytesMax && this.#isWorthSaving && this.#isShortOfSpace;
  }

  hear(order: SaveOrder | null): void {
    this.#order = order;
    this.saveIfDue();
  }

  need(whose: "own" | "others", index: number): void {
    this.#needs[whose] = index;
    this.saveIfDue();
  }

  /** Other writers may use up the space while this store is idle. Runs until the replica ends. */
  async watchSpace(): Promise<void> {
    const { keys, store } = this.#parts;
    while (!keys.signal.aborted) {
      const { index } = store.place;
      await keys.pause(waitMs("spaceCheck"));
      if (keys.signal.aborted || (!this.#isWorthSaving && this.#olderBytes === 0)) continue;
      await this.#measureSpace();
      if (this.saving === null && this.#isShortOfSpace) await this.#makeSpace(index);
    }
  }

  saveIfDue(): void {
    if (this.#isWorthSaving && this.#gauge.isOutdated) void this.#measureSpace();
    if (this.saving === null && this.#isDue) this.saving = this.#saveWhileDue().finally(() => (this.saving = null));
  }

  /** Never rejects. */
  async #measureSpace(): Promise<void> {
    const { keys, warn } = this.#parts;
    try {
      await this.#gauge.measure();
      if (this.#hasAmpleSpace) return;
      this.#mayTrim = [...(await listStores(keys)).values()].every(({ trims }) => trims);
      this.saveIfDue();
    } catch (error) {
      if (!keys.signal.aborted) warn(`could not check whether the cluster is short of space: ${reasonOf(error)}`);
    }
  }

  /** A process that restarts often sees only some of the entries, so their mean size stands for the others. */
  #estimateBytesUpTo(index: number): number {
    const { count, bytes } = this.#seen;
    return count === 0 ? 0 : ((index - this.#newest.index) * bytes) / count;
  }

  /** The size of the entries since the newest snapshot. */
  get #unsavedBytes(): number {
    return this.#estimateBytesUpTo(this.#parts.store.place.index);
  }

  get #isWorthSaving(): boolean {
    return (
      this.#parts.store.hasSnapshots && this.#unsavedBytes > Math.max(EARLY.bytesMin, EARLY.share * this.#newest.bytes)
    );
  }

  /** The next snapshot may have grown by all entries, and writes go on during its upload. */
  get #hasAmpleSpace(): boolean {
    return 2 * (this.#newest.bytes + this.#unsavedBytes) + this.#olderBytes <= this.#gauge.bytesMax;
  }

  get #isShortOfSpace(): boolean {
    return this.#mayTrim && !this.#hasAmpleSpace;
  }

  get #isDue(): boolean {
    if (!this.#parts.store.hasSnapshots || this.#parts.standing.isInDoubt) return false;
    if (this.#isWorthSaving && this.#isShortOfSpace) return true;
    return this.#unsavedBytes > Math.max(this.#bytesMin, this.#newest.bytes) || this.#isOrdered || this.#isNeeded;
  }

  get #isNeeded(): boolean {
    const { store, state } = this.#parts;
    const isOpen = (index: number): boolean => index > this.#newest.index && index <= store.place.index;
    return state.isOnLog && Object.values(this.#needs).some(isOpen);
  }

  get #isOrdered(): boolean {
    const { store, state, stops } = this.#parts;
    if (this.#order === null || this.#order.id === this.#doneOrderId || !state.isOnLog) return false;
    return stops.passed >= this.#order.index && store.place.index >= Math.max(1, this.#newest.index);
  }

  readonly #writer: SnapshotWriter = {
    isDue: (newest, order) => {
      this.#doneOrderId = order;
      this.#noteNewest(newest);
      return this.#isDue;
    },
    isShortOfSpace: () => this.#isShortOfSpace,
    capture: async () => {
      const order = this.#isOrdered ? { order: this.#order!.id } : {};
      const { standing } = this.#parts;
      const { repairCount } = standing;
      const isTrusted = (): boolean => !standing.isInDoubt && standing.repairCount === repairCount;
      const candidate = await this.#comparer.capture();
      return candidate && { ...candidate, ...order, isTrusted };
    },
  };

  async #saveWhileDue(): Promise<void> {
    const { keys, warnOfWrite } = this.#parts;
    this.#bytesWhileSaving = 0;
    while ((this.#isDue || this.#snapshots.isHeldBack) && !keys.signal.aborted) {
      try {
        const isDone = await this.#snapshots.save(this.#writer);
        this.#failures = 0;
        this.#reportAbsentStore();
        if (!isDone || this.#snapshots.isHeldBack) await keys.pause(waitMs("saveRetry"));
      } catch (error) {
        if (keys.signal.aborted) return;
        warnOfWrite("could not save a snapshot, and tries again later", error);
        if (isOutOfSpace(error)) await this.#makeSpace();
        const firstMs = waitMs(isOutOfSpace(error) ? "saveRetry" : "saveBackoff");
        const pauseMs = backoffMs(firstMs, this.#failures++, RETRY_MS_MAX);
        if (pauseMs >= waitMs("saveBackoff")) this.#bytesWhileSaving = null;
        await keys.pause(pauseMs);
      }
    }
  }

  async #makeSpace(indexMax?: number): Promise<void> {
    const { keys, warnOfWrite } = this.#parts;
    try {
      if (await this.#snapshots.makeSpace(indexMax)) this.#olderBytes = 0;
    } catch (error) {
      if (!keys.signal.aborted) warnOfWrite("could not trim its log", error);
    }
  }

  #reportAbsentStore(): void {
    const { absentStore } = this.#snapshots;
    if (absentStore === null || absentStore === this.#reportedAbsent) return;
    this.#reportedAbsent = absentStore;
    const absent = this.#parts.keys.of(absentStore);
    this.#parts.warn(
      `keeps old entries for ${absent.name === "" ? "the store without a name" : `the store "${absent.name}"`}, of which no replica runs. ` +
        `If that store is gone for good, run: ${absent.command("forget")}`,
    );
  }

  #noteNewest(newest: Snapshot | undefined): void {
    const [index, bytes] = [indexOf(newest), newest?.bytes ?? 0];
    if (index > this.#newest.index) {
      // This replica may have missed snapshots in between.
      this.#olderBytes = Math.min(this.#estimateBytesUpTo(index), Math.max(this.#bytesMin, bytes));
      this.#bytesWhileSaving = 0;
    }
    this.#newest = { index, bytes };
    if (this.#seen.count === 0) return;
    // Older entries leave the mean, so that it follows a change of the load.
    const count = Math.max(1, Math.min(this.#seen.count, this.#parts.store.place.index - this.#newest.index));
    this.#seen = { count, bytes: (this.#seen.bytes * count) / this.#seen.count };
  }
}
