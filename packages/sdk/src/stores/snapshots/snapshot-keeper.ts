import { backoffMs, reasonOf } from "@quorate/base";
import type { StoredEntry } from "../../logs/entries.ts";
import { isOutOfSpace } from "../../logs/failures.ts";
import { ENTRY_OVERHEAD_BYTES } from "../../logs/follow.ts";
import { indexOf, type Snapshot } from "../shared/manifest.ts";
import { waitMs } from "../shared/waits.ts";
import type { Comparer, ComparerParts } from "./comparer.ts";
import { Snapshots, type SnapshotWriter } from "./snapshots.ts";

/** An operator asks for a snapshot that has the entry `index`. */
export interface SaveOrder {
  readonly id: string;
  readonly index: number;
}

const SNAPSHOT_BYTES = 64 << 20;
const RETRY_MS_MAX = 600_000;

/** Decides when one replica saves a snapshot. */
export class SnapshotKeeper {
  /** Never rejects. */
  saving: Promise<void> | null = null;
  readonly #parts: ComparerParts;
  readonly #comparer: Comparer;
  readonly #snapshots: Snapshots;
  readonly #bytesMin: number;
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
  }

  noteApplied(entries: readonly StoredEntry[]): void {
    this.#seen.count += entries.length;
    for (const { bytes } of entries) this.#seen.bytes += ENTRY_OVERHEAD_BYTES + bytes.length;
  }

  hear(order: SaveOrder | null): void {
    this.#order = order;
    this.saveIfDue();
  }

  need(whose: "own" | "others", index: number): void {
    this.#needs[whose] = index;
    this.saveIfDue();
  }

  saveIfDue(): void {
    if (this.saving === null && this.#isDue) this.saving = this.#saveWhileDue().finally(() => (this.saving = null));
  }

  get #isDue(): boolean {
    const { store } = this.#parts;
    if (!store.hasSnapshots || this.#comparer.isOutvoted) return false;
    // A process that restarts often sees only some of the entries, so their mean size stands for the others.
    const bytes = ((store.place.index - this.#newest.index) * this.#seen.bytes) / this.#seen.count;
    return bytes > Math.max(this.#bytesMin, this.#newest.bytes) || this.#isOrdered || this.#isNeeded;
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
    capture: async () => {
      const order = this.#isOrdered ? { order: this.#order!.id } : {};
      const candidate = await this.#comparer.capture();
      return candidate && { ...candidate, ...order };
    },
  };

  async #saveWhileDue(): Promise<void> {
    const { keys, warnOfWrite } = this.#parts;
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
        await keys.pause(backoffMs(waitMs("saveBackoff"), this.#failures++, RETRY_MS_MAX));
      }
    }
  }

  async #makeSpace(): Promise<void> {
    const { keys, warn } = this.#parts;
    try {
      await this.#snapshots.makeSpace();
    } catch (error) {
      if (!keys.signal.aborted) warn(`could not trim its log: ${reasonOf(error)}`);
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
    this.#newest = { index: indexOf(newest), bytes: newest?.bytes ?? 0 };
    if (this.#seen.count === 0) return;
    // Older entries leave the mean, so that it follows a change of the load.
    const count = Math.max(1, Math.min(this.#seen.count, this.#parts.store.place.index - this.#newest.index));
    this.#seen = { count, bytes: (this.#seen.bytes * count) / this.#seen.count };
  }
}
