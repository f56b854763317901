/**
 * Reads a range page by page at one revision, even if the history drops that revision meanwhile.
 *
 * 1. The first page is read in the present. Its revision is that of the snapshot. If no page follows, that is all.
 * 2. Otherwise an `UndoLog` starts to watch the range. If the history drops the snapshot before the watch is
 *    under way, the scan begins again, because it has yielded nothing yet.
 * 3. Each further page is read at the revision of the page before it.
 * 4. If the history has dropped that revision, the scan moves to a later one that the undo log has reached,
 *    and the log undoes the changes since the snapshot.
 *
 * Step 4 cannot simply wait until the log reaches the present: a watch is silent while its keys do not change.
 * But a node reports progress whenever its history would drop the cursor of a watch. So the log reaches a
 * revision within the history, and the page is read there. Under many writes, that revision may be dropped as
 * well before the read arrives. The scan therefore holds a page of the present, which the log then soon passes.
 *
 * Invariants:
 * - Each page has a revision from that of the snapshot to that of the undo log.
 * - The scan yields the entries of the snapshot, or throws. Only its success depends on the watch.
 * - The undo log has no reference to the scan, so that an abandoned scan can be garbage collected.
 */
import { isClusterReplaced } from "@quorate/machine";
import type { KvEntry, RangeOptions } from "./entry.ts";
import { KvError } from "./errors.ts";
import type { KvPage } from "./kv.ts";
import { UndoLog, type UndoLogOptions } from "./undo-log.ts";
import type { KvWatchEvent, WatchOptions } from "./watch.ts";

const START_ATTEMPTS_MAX = 10;
const UNDO_BYTES_MAX = 128 << 20;
/** How long a scan without a `timeoutMs` waits for its watch at most. */
const WATCH_WAIT_MS = 10_000;

/** Closes the undo log of a scan whose consumer has dropped the iterator without ending it. */
const abandonedScans = /* @__PURE__ */ new FinalizationRegistry<UndoLog>((log) => log.close());

/** The range that a scan reads. */
export interface ScanSource {
  readonly defaultTimeoutMs?: number;
  readonly read: (options: RangeOptions) => Promise<KvPage>;
  readonly watch: (options: WatchOptions) => AsyncIterable<KvWatchEvent>;
  /** Resolves after `ms`, and rejects when `signal` aborts. */
  readonly sleep: (ms: number, signal: AbortSignal) => Promise<void>;
}

/** Consecutive entries of a snapshot. */
export type SnapshotPart = Pick<KvPage, "revision" | "entries">;

export class SnapshotScan {
  readonly #source: ScanSource;
  readonly #options: RangeOptions;
  readonly #logOptions: UndoLogOptions;

  /** @param options - without `atRevision`. */
  constructor(source: ScanSource, options: RangeOptions, logOptions: Partial<UndoLogOptions> = {}) {
    this.#source = source;
    this.#options = options;
    this.#logOptions = { ...options, bytesMax: UNDO_BYTES_MAX, ...logOptions };
  }

  /** Yields at least one part. */
  async *parts(): AsyncGenerator<SnapshotPart, void, undefined> {
    const [first, log] = await this.#start();
    if (log === null) return yield first;
    abandonedScans.register(this, log, log);
    let entries: readonly KvEntry[] = first.entries;
    try {
      let remaining = (this.#options.limit || Infinity) - entries.length;
      for (let page = first; page.next !== "" && remaining > 0; remaining -= entries.length) {
        yield { revision: first.revision, entries };
        page = await this.#readAfter(page, remaining, log);
        entries = log.undo(page).slice(0, remaining);
      }
    } finally {
      abandonedScans.unregister(log);
      log.close();
    }
    yield { revision: first.revision, entries };
  }

  /** Returns the first page, and an undo log if more pages are needed. */
  async #start(): Promise<readonly [KvPage, UndoLog | null]> {
    for (let attempt = 1; ; attempt++) {
      // A short page leaves the history less time to drop its revision.
      const first = await this.#source.read(attempt === 1 ? this.#options : { ...this.#options, limit: 1 });
      if (first.next === "" || first.entries.length === this.#options.limit) return [first, null];
      const log = new UndoLog(first, this.#source.watch, this.#logOptions);
      try {
        // Nodes do not acknowledge a watch. This round trip sends it before the consumer can block the process.
        await this.#source.read({ ...this.#options, limit: 1, keysOnly: true, atRevision: first.revision });
        return [first, log];
      } catch (error) {
        log.close();
        if (!isCompacted(error) || attempt === START_ATTEMPTS_MAX) throw error;
      }
    }
  }

  /** Reads the page after `previous`, at a revision that `log` covers. */
  async #readAfter(previous: KvPage, remaining: number, log: UndoLog): Promise<KvPage> {
    const readAt = (atRevision: number): Promise<KvPage> => {
      // A later revision may have any number of new keys, which do not count towards the limit.
      const limit = atRevision === log.snapshotRevision && remaining < Infinity ? remaining : 0;
      return this.#source.read({ ...this.#options, after: previous.next, limit, atRevision });
    };
    let present: KvPage | null = null;
    let isLogStuck = false;
    for (let revision = previous.revision; ; revision = log.revision) {
      let compactedTo: number;
      try {
        return await readAt(revision);
      } catch (error) {
        if (!isCompacted(error)) throw error;
        compactedTo = Number(error.detail["limit"]);
      }
      // The scan gives up only after this read, so that an outage or an abort is reported as such.
      if (isLogStuck && log.revision === revision) throw snapshotLost(log, compactedTo);
      if (present === null) {
        const page = await readAt(0);
        // At the level `stale`, this may come from another replica, which has not reached the snapshot.
        if (page.revision >= log.snapshotRevision) present = page;
      }
      const needed = Math.min(compactedTo, present?.revision ?? Infinity);
      await this.#waitFor(log, needed);
      if (present !== null && log.revision >= present.revision) return present;
      isLogStuck = log.revision < needed;
    }
  }

  /** Waits until `log` has reached `revision` or has stopped, but no longer than a request may take. */
  async #waitFor(log: UndoLog, revision: number): Promise<void> {
    if (log.revision >= revision || log.whyStopped !== null) return;
    const timer = new AbortController();
    const { defaultTimeoutMs = WATCH_WAIT_MS } = this.#source;
    const { timeoutMs = Math.min(defaultTimeoutMs, WATCH_WAIT_MS) } = this.#options;
    try {
      await Promise.race([log.reach(revision), this.#source.sleep(timeoutMs || WATCH_WAIT_MS, timer.signal)]);
    } finally {
      timer.abort();
    }
  }
}

/** No undo log leads from one cluster to another. */
function isCompacted(error: unknown): error is KvError {
  return error instanceof KvError && error.refusal === "COMPACTED" && !isClusterReplaced(error);
}

function snapshotLost({ snapshotRevision, whyStopped }: UndoLog, compactedTo: number): KvError {
  const why = whyStopped ?? "its watch did not catch up in time";
  const message = `The scan cannot keep its snapshot of revision ${snapshotRevision}: changes up to ${compactedTo} are forgotten, and ${why}. Scan again, or allow mixed revisions if you need no snapshot.`;
  return new KvError("COMPACTED", message, "revision", snapshotRevision, compactedTo);
}
