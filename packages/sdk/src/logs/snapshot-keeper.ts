import { backoffMs, QuorateError, reasonOf } from "@quorate/base";
import { pause } from "@quorate/client";
import { parsePlace, type Place, type StoredEntry } from "./entries.ts";
import { isOutOfSpace, persistUntil } from "./failures.ts";
import { ENTRY_OVERHEAD_BYTES } from "./follow.ts";
import type { GuardedStore } from "./guarded-store.ts";
import { BrokenSnapshot, SAVING_MS, type Snapshot, Snapshots } from "./snapshots.ts";
import type { StoredLog } from "./stored-log.ts";

const SNAPSHOT_BYTES = 64 << 20;
const RETRY_MS_MAX = 600_000;

/** Decides when one replica saves a snapshot, and which one it loads. */
export class SnapshotKeeper<Command, Result> {
  readonly snapshots: Snapshots;
  /** Never rejects. */
  saving: Promise<void> | null = null;
  readonly #log: StoredLog;
  readonly #store: GuardedStore<Command, Result>;
  readonly #signal: AbortSignal;
  readonly #bytesMin: number;
  readonly #warn: (what: string) => void;
  /** The newest snapshot, as far as this replica knows. */
  #newest = { index: 0, bytes: 0 };
  /** The entries after it that this process has applied. */
  #seen = { count: 0, bytes: 0 };
  #failures = 0;
  #wasDenied = false;

  constructor(
    log: StoredLog,
    store: GuardedStore<Command, Result>,
    signal: AbortSignal,
    warn: (what: string) => void,
    bytesMin: number = SNAPSHOT_BYTES,
  ) {
    this.snapshots = new Snapshots(log, signal);
    this.#log = log;
    this.#store = store;
    this.#signal = signal;
    this.#warn = warn;
    this.#bytesMin = bytesMin;
  }

  noteApplied(entries: readonly StoredEntry[]): void {
    if (!this.#store.hasSnapshots) return;
    this.#seen.count += entries.length;
    for (const { bytes } of entries) this.#seen.bytes += ENTRY_OVERHEAD_BYTES + bytes.length;
    if (this.saving === null && this.#isDue) this.saving = this.#saveWhileDue().finally(() => (this.saving = null));
  }

  /** Loads the newest snapshot that is whole and ahead of `place`. Returns false if there is none. */
  async load(place: Place): Promise<boolean> {
    if (!this.#store.hasSnapshots) return false;
    const persist = persistUntil(this.#log.connection.clock, this.#signal);
    const tried = new Set<string>();
    for (;;) {
      const snapshot = (await this.snapshots.list()).find(({ writer }) => !tried.has(writer));
      if (snapshot === undefined) return false;
      const target = parsePlace(snapshot.position);
      if (target.index <= place.index) return false;
      tried.add(snapshot.writer);
      try {
        if ((await persist((options) => this.#log.find(target, options))) === null)
          throw new BrokenSnapshot(`the log does not have the entry ${snapshot.position}`);
        await this.#store.load(target, this.snapshots.read(snapshot));
        // The load may have outlasted a restore, and barriers are about to rely on it.
        const change = await persist((options) => this.#log.explain(target, options));
        if (change?.code === "LOG_CHANGED") throw change;
        return true;
      } catch (error) {
        if (!(error instanceof BrokenSnapshot)) throw error;
        const isListed = (await this.snapshots.list()).some(({ writer }) => writer === snapshot.writer);
        if (isListed) this.#warn(`cannot load a snapshot: ${error.message}`);
      }
    }
  }

  /** A replica may be meant only to read, so a missing right is reported once. */
  warnOfWrite(what: string, error: unknown): void {
    if (!(error instanceof QuorateError) || error.code !== "DENIED") return this.#warn(`${what}: ${reasonOf(error)}`);
    if (this.#wasDenied) return;
    this.#wasDenied = true;
    this.#warn(`may not write, so it leaves snapshots and comparisons to the others: ${error.message}`);
  }

  /** A process that restarts often sees only some of the entries, so their mean size stands for the others. */
  get #isDue(): boolean {
    const bytes = ((this.#store.place.index - this.#newest.index) * this.#seen.bytes) / this.#seen.count;
    return bytes > Math.max(this.#bytesMin, this.#newest.bytes);
  }

  async #saveWhileDue(): Promise<void> {
    const { clock } = this.#log.connection;
    while (this.#isDue && !this.#signal.aborted) {
      try {
        const isDone = await this.snapshots.save(
          (newest) => this.#isDueAfter(newest),
          () => this.#store.capture(),
        );
        this.#failures = 0;
        if (!isDone) await pause(clock, SAVING_MS.value / 10, this.#signal);
      } catch (error) {
        if (this.#signal.aborted) return;
        this.warnOfWrite("could not save a snapshot, and tries again later", error);
        if (isOutOfSpace(error)) await this.#makeSpace();
        await pause(clock, backoffMs(SAVING_MS.value, this.#failures++, RETRY_MS_MAX), this.#signal);
      }
    }
  }

  async #makeSpace(): Promise<void> {
    try {
      await this.snapshots.makeSpace();
    } catch (error) {
      if (!this.#signal.aborted) this.#warn(`could not trim its log: ${reasonOf(error)}`);
    }
  }

  #isDueAfter(newest: Snapshot | undefined): boolean {
    this.#newest = { index: parsePlace(newest?.position ?? 0).index, bytes: newest?.bytes ?? 0 };
    // Older entries leave the mean, so that it follows a change of the load.
    const count = Math.max(1, Math.min(this.#seen.count, this.#store.place.index - this.#newest.index));
    this.#seen = { count, bytes: (this.#seen.bytes * count) / this.#seen.count };
    return this.#isDue;
  }
}
