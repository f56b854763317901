import { describeThrown, forwardAbort } from "@quorate/base";
import { KvEntry, type RangeOptions } from "./entry.ts";
import type { KvPage } from "./kv.ts";
import type { KvChange, KvWatchEvent, WatchOptions } from "./watch.ts";

/** Approximate memory of a saved entry without its key and value. */
const ENTRY_OVERHEAD_BYTES = 320;

export interface UndoLogOptions extends Pick<RangeOptions, "descending" | "keysOnly" | "signal"> {
  /** The log stops once its entries take more memory than this. */
  readonly bytesMax: number;
  /** Gets the changes of each revision that the log has processed. */
  readonly onChanges?: (revision: number, changes: readonly KvChange[]) => void;
}

/**
 * Watches the range of a scan, and saves the entries of the snapshot that are replaced or deleted
 * before the scan has read them. With these, it turns a page of a later revision into one of the snapshot.
 *
 * Invariants:
 * - If an unread key of the snapshot has changed up to `revision`, its entry is saved. This also holds
 *   after the log has stopped, because `revision` then stops, too.
 * - Nothing else is saved. Later changes of the same key, new keys and keys that were read take no memory.
 */
export class UndoLog {
  readonly snapshotRevision: number;
  readonly #options: UndoLogOptions;
  readonly #saved = new Map<string, KvEntry>();
  readonly #stopController = new AbortController();
  #savedBytes = 0;
  /** The last key that the scan has read. */
  #cursor: string;
  #revision: number;
  #whyStopped: string | null = null;
  #wake: () => void = () => undefined;

  /** @param first - the first page of the scan, which must not be the last. */
  constructor(first: KvPage, watch: (options: WatchOptions) => AsyncIterable<KvWatchEvent>, options: UndoLogOptions) {
    this.snapshotRevision = first.revision;
    this.#revision = first.revision;
    this.#cursor = first.next;
    this.#options = options;
    void this.#follow(watch);
  }

  /** All changes up to this revision have been processed. */
  get revision(): number {
    return this.#revision;
  }

  /** Why `revision` no longer advances; null while it does. */
  get whyStopped(): string | null {
    return this.#whyStopped;
  }

  /** Resolves when the log has reached `revision`, or has stopped. Supports one caller at a time. */
  reach(revision: number): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = () => {
        if (this.#revision >= revision || this.#whyStopped !== null) resolve();
      };
      this.#wake();
    });
  }

  /**
   * Takes the next page of the scan, and returns the entries that its span had in the snapshot.
   *
   * @param page - of any revision from `snapshotRevision` to `revision`.
   */
  undo(page: KvPage): readonly KvEntry[] {
    if (page.revision < this.snapshotRevision || page.revision > this.#revision)
      throw new RangeError(`The undo log of a scan does not cover its page of revision ${page.revision}.`);
    const entries = page.entries.filter(
      ({ key, modRevision }) => modRevision <= this.snapshotRevision && !this.#saved.has(key),
    );
    const unchangedCount = entries.length;
    for (const [key, entry] of this.#saved) {
      if (page.next !== "" && this.#comesAfter(key, page.next)) continue;
      entries.push(entry);
      this.#saved.delete(key);
      this.#savedBytes -= countBytes(entry);
    }
    this.#cursor = page.next;
    if (entries.length > unchangedCount) entries.sort((one, other) => (this.#comesAfter(one.key, other.key) ? 1 : -1));
    return entries;
  }

  close(): void {
    this.#stopController.abort();
  }

  /** Never rejects: a scan needs the log only if it outlasts the history, and then reports `whyStopped`. */
  async #follow(watch: (options: WatchOptions) => AsyncIterable<KvWatchEvent>): Promise<void> {
    const { keysOnly = false, signal } = this.#options;
    const stopForwarding = forwardAbort(signal === undefined ? [] : [signal], this.#stopController);
    try {
      const detail = { previous: true, progress: true, keysOnly };
      const events = watch({ ...detail, fromRevision: this.#revision + 1, signal: this.#stopController.signal });
      this.#whyStopped = await this.#process(events);
    } catch (error) {
      this.#whyStopped = `its watch failed (${describeThrown(error)})`;
    }
    stopForwarding();
    this.#wake();
  }

  /** Returns why it has stopped. */
  async #process(events: AsyncIterable<KvWatchEvent>): Promise<string> {
    const { bytesMax, onChanges } = this.#options;
    for await (const event of events) {
      // A watch still delivers the events that it had received before its end.
      if (this.#stopController.signal.aborted) break;
      if (event.kind === "compacted") return "the history dropped changes before its watch had received them";
      const changes = event.kind === "changes" ? event.changes : [];
      for (const { previous } of changes) if (previous !== null) this.#saveIfNeeded(previous);
      this.#revision = event.revision;
      onChanges?.(event.revision, changes);
      if (this.#savedBytes > bytesMax) return `more than ${bytesMax} bytes of its unread entries have changed`;
      this.#wake();
    }
    return "its watch has ended";
  }

  #saveIfNeeded(entry: KvEntry): void {
    const { key, value, createRevision, modRevision, version, session, expiresAtMs } = entry;
    if (modRevision > this.snapshotRevision || !this.#comesAfter(key, this.#cursor)) return;
    // The value may be a view, which would keep the whole message in memory.
    const copy = new Uint8Array(value);
    this.#saved.set(key, new KvEntry([key, copy, createRevision, modRevision, version, session, expiresAtMs]));
    this.#savedBytes += countBytes(entry);
  }

  #comesAfter(key: string, other: string): boolean {
    return this.#options.descending === true ? key < other : key > other;
  }
}

function countBytes({ key, value }: KvEntry): number {
  return ENTRY_OVERHEAD_BYTES + key.length * 2 + value.length;
}
