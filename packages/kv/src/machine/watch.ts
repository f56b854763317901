import { PrefixIndex } from "@quorate/base";
import type { Wake, Watcher } from "@quorate/machine";
import {
  type ChangeCause,
  type Event,
  FLAG_KEYS_ONLY,
  FLAG_NO_DELETES,
  FLAG_NO_PUTS,
  FLAG_PREVIOUS,
  type KeyChange,
  type WatchRequest,
} from "./command.ts";
import type { Change } from "./changes.ts";
import type { History } from "./history.ts";
import { createDeletedState, type KeyState, nullIfDeleted, toKeyTuple, countBytes } from "./key-state.ts";
import { type Bounds, findCommonPrefix, toBounds, isInBounds } from "./range.ts";

/** An `Event` whose changes have the type `C`. */
export type WatchEvent<C> =
  | Exclude<Event, { readonly kind: "changes" }>
  | (Omit<Extract<Event, { readonly kind: "changes" }>, "changes"> & { readonly changes: readonly C[] });

/**
 * The watches of one replica. There is no queue of events. Instead, each watcher remembers the
 * first revision that it has not reported, and reads the changes from the history when its client
 * is ready for more. If the history has already dropped changes that the watcher must report, the
 * watch ends with a `compacted` event. So a slow client never misses a change without noticing.
 */
export class Watches {
  readonly #history: History;
  readonly #progressIntervalRevisions: number;
  readonly #byKey: Map<string, Set<KvWatcher>> = new Map();
  /** By the prefix that all keys of the range have. */
  readonly #rangeWatchers = new PrefixIndex<KvWatcher>();
  /** The watchers of clients, which get progress regularly. */
  readonly #ofClients = this.#createOwner();
  /** The watchers whose cursor stays on this node. They need progress only before the history drops it. */
  readonly #ofNode = this.#createOwner();
  #revisionsSinceProgress = 0;
  /** All watchers report their progress when the history is compacted beyond this revision. */
  #progressDueAt = 0;

  constructor(history: History, progressIntervalRevisions: number) {
    this.#history = history;
    this.#progressIntervalRevisions = progressIntervalRevisions;
  }

  open(request: WatchRequest, wake: () => void): Watcher<Event> & { reportProgress(): void } {
    return this.#open(request, wake, (change) => toKeyChange(change, request.flags), this.#ofClients);
  }

  /** Opens a watcher whose progress no client sees. */
  openForNode<C>(request: WatchRequest, wake: () => void, describe: (change: Change) => C): Watcher<WatchEvent<C>> {
    return this.#open(request, wake, describe, this.#ofNode);
  }

  #open<C>(
    request: WatchRequest,
    wake: () => void,
    describe: (change: Change) => C,
    owner: WatcherOwner,
  ): KvWatcher<C> {
    const watcher = new KvWatcher(this.#history, request, wake, describe, owner);
    owner.withoutNotice.add(watcher);
    const { kind, from } = request.range;
    if (kind !== "key") this.#rangeWatchers.add(watcher.prefix, watcher);
    else {
      this.#byKey.getOrInsertComputed(from, () => new Set()).add(watcher);
    }
    return watcher;
  }

  /**
   * Wakes the watchers of the keys that a step has changed. After every `progressIntervalRevisions`
   * calls, also wakes the watchers of clients, so that they report their progress.
   */
  wakeWatchersOf(states: readonly KeyState[], cause: ChangeCause): void {
    if (this.#byKey.size > 0 || !this.#rangeWatchers.isEmpty) {
      for (const state of states) {
        const handle = (watcher: KvWatcher): void => watcher.handleChange(state, cause);
        this.#byKey.get(state.key)?.forEach(handle);
        this.#rangeWatchers.forEachOf(state.key, handle);
      }
    }
    this.#revisionsSinceProgress += 1;
    if (this.#revisionsSinceProgress >= this.#progressIntervalRevisions) {
      this.#revisionsSinceProgress = 0;
      askForProgress(this.#ofClients);
    }
    this.keepCursorsFresh();
  }

  /**
   * Must be called after each compaction. A watch needs a cursor within the history, also if its own keys have not
   * changed: it is opened again at that cursor, and a scan reads its pages there.
   */
  keepCursorsFresh(): void {
    const { compactedTo, lastRevision } = this.#history;
    if (compactedTo <= this.#progressDueAt) return;
    this.#progressDueAt = (compactedTo + lastRevision) / 2;
    this.#revisionsSinceProgress = 0;
    askForProgress(this.#ofClients);
    askForProgress(this.#ofNode);
  }

  /** Ends all watches with `compacted`. The history must be compacted up to its last revision. */
  endAll(): void {
    for (const watchers of [...this.#byKey.values(), this.#rangeWatchers])
      watchers.forEach((watcher: KvWatcher) => watcher.end());
  }

  #createOwner(): WatcherOwner {
    return { withoutNotice: new Set(), closed: (watcher) => this.#remove(watcher) };
  }

  #remove(watcher: KvWatcher): void {
    this.#rangeWatchers.delete(watcher.prefix, watcher);
    const watching = this.#byKey.get(watcher.key);
    if (watching === undefined) return;
    watching.delete(watcher);
    if (watching.size === 0) this.#byKey.delete(watcher.key);
  }
}

interface WatcherOwner {
  /** The watchers that have reported their progress since they were last asked to. */
  withoutNotice: Set<KvWatcher>;
  closed(watcher: KvWatcher): void;
}

function askForProgress(owner: WatcherOwner): void {
  const watchers = owner.withoutNotice;
  if (watchers.size === 0) return;
  owner.withoutNotice = new Set();
  for (const watcher of watchers) watcher.reportProgressLater();
}

class KvWatcher<C = unknown> implements Watcher<WatchEvent<C>> {
  /** Start of the range. For a watch of one key, that key. */
  readonly key: string;
  readonly prefix: string;
  readonly #history: History;
  readonly #bounds: Bounds;
  readonly #flags: number;
  readonly #wake: Wake;
  readonly #describe: (change: Change) => C;
  readonly #owner: WatcherOwner;
  /** First revision that may have unreported changes; 0 if there is none. */
  #pendingFrom: number;
  /**
   * The changes of revision `#pendingFrom` may be sent in several fragments. `#pendingChange` is
   * the number of its changes that were already examined. `#pendingFragment` is the number of its
   * fragments that were already sent.
   */
  #pendingChange = 0;
  #pendingFragment = 0;
  /**
   * The unreported change, if it is known to be the only one. Otherwise each of many watchers would search all changes
   * of a large revision, and of the later ones. A request for progress drops it, so it hardly outlives the history.
   */
  #onlyChange: Change | null = null;
  /** All watched changes up to this revision have been reported. */
  #reportedTo: number;
  #mustReportProgress = true;
  #isClosed = false;
  #isWoken = false;

  constructor(
    history: History,
    request: WatchRequest,
    wake: () => void,
    describe: (change: Change) => C,
    owner: WatcherOwner,
  ) {
    const { range, afterRevision, flags } = request;
    this.key = range.from;
    this.#history = history;
    this.#bounds = toBounds(range);
    this.prefix = range.kind === "prefix" ? range.from : findCommonPrefix(this.#bounds);
    this.#flags = flags;
    this.#wake = wake;
    this.#describe = describe;
    this.#owner = owner;
    this.#reportedTo = afterRevision;
    this.#pendingFrom = afterRevision < history.lastRevision ? afterRevision + 1 : 0;
  }

  /**
   * Called for each change that was added to the history. Wakes the client if the change is
   * watched.
   */
  handleChange(state: KeyState, cause: ChangeCause): void {
    const { key, modRevision, version, before } = state;
    if (!this.#isWatched(key, version === 0) || modRevision <= this.#reportedTo) return;
    this.#onlyChange = null;
    if (this.#pendingFrom === 0 && !this.#mustReportProgress) {
      const after = nullIfDeleted(state);
      this.#onlyChange = { revision: modRevision, key, before: nullIfDeleted(before), after, cause };
    }
    if (this.#pendingFrom === 0) this.#pendingFrom = modRevision;
    this.#wakeOnce();
  }

  reportProgress(): void {
    this.#mustReportProgress = true;
    this.#wakeOnce();
  }

  reportProgressLater(): void {
    this.#onlyChange = null;
    if (this.#wake.later === undefined) return this.reportProgress();
    this.#mustReportProgress = true;
    this.#wake.later();
  }

  end(): void {
    this.#pendingFrom = this.#history.compactedTo;
    this.#wakeOnce();
  }

  pull(bytesMax: number): readonly WatchEvent<C>[] {
    this.#isWoken = false;
    if (this.#isClosed) return [];
    if (this.#pendingFrom !== 0 && this.#pendingFrom <= this.#history.compactedTo) {
      this.close();
      return [{ kind: "compacted", revision: this.#history.compactedTo }];
    }
    const events: WatchEvent<C>[] = [];
    if (this.#pendingFrom !== 0 && !this.#pullChanges(events, bytesMax)) return events;
    this.#pendingFrom = 0;
    if (this.#mustReportProgress && this.#reportedTo <= this.#history.lastRevision) {
      this.#reportedTo = this.#history.lastRevision;
      events.push({ kind: "progress", revision: this.#reportedTo });
    }
    if (this.#mustReportProgress) this.#owner.withoutNotice.add(this);
    this.#mustReportProgress = false;
    return events;
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#owner.withoutNotice.delete(this);
    this.#owner.closed(this);
  }

  /**
   * Adds events for the pending changes. Returns false if `bytesMax` was reached first; the next
   * pull then continues at the same position.
   */
  #pullChanges(events: WatchEvent<C>[], bytesMax: number): boolean {
    const only = this.#onlyChange;
    if (only !== null) {
      this.#onlyChange = null;
      events.push({
        kind: "changes",
        revision: only.revision,
        changes: [this.#describe(only)],
        fragment: 0,
        last: true,
      });
      this.#reportedTo = only.revision;
      return true;
    }
    let bytes = 0;
    for (const record of this.#history.recordsFrom(this.#pendingFrom)) {
      if (record.revision !== this.#pendingFrom) this.#moveToRevision(record.revision);
      const changes: C[] = [];
      const { revision } = record;
      for (let index = this.#pendingChange; index < record.changes.length; index += 1) {
        const change = record.changes[index] as Change;
        if (!this.#isWatched(change.key, change.after === null)) continue;
        const size = this.#countBytes(change);
        if (bytes > 0 && bytes + size > bytesMax) {
          if (changes.length > 0) {
            events.push({ kind: "changes", revision, changes, fragment: this.#pendingFragment, last: false });
            this.#pendingFragment += 1;
          }
          this.#pendingChange = index;
          return false;
        }
        changes.push(this.#describe(change));
        bytes += size;
      }
      if (changes.length > 0) {
        events.push({ kind: "changes", revision, changes, fragment: this.#pendingFragment, last: true });
      }
      this.#reportedTo = revision;
      this.#moveToRevision(revision + 1);
    }
    return true;
  }

  #moveToRevision(revision: number): void {
    this.#pendingFrom = revision;
    this.#pendingChange = 0;
    this.#pendingFragment = 0;
  }

  #isWatched(key: string, isDelete: boolean): boolean {
    const filter = isDelete ? FLAG_NO_DELETES : FLAG_NO_PUTS;
    return (this.#flags & filter) === 0 && isInBounds(this.#bounds, key);
  }

  #countBytes(change: Change): number {
    const previous = (this.#flags & FLAG_PREVIOUS) === 0 ? null : change.before;
    return (
      countBytes(change.after ?? createDeletedState(change.key, change.revision, null)) +
      (previous === null ? 0 : countBytes(previous))
    );
  }

  #wakeOnce(): void {
    if (this.#isWoken || this.#isClosed) return;
    this.#isWoken = true;
    this.#wake();
  }
}

/** Returns the change with as much detail as the watch asked for. */
function toKeyChange({ key, before, after, cause }: Change, flags: number): KeyChange {
  const withValue = (flags & FLAG_KEYS_ONLY) === 0;
  const withPrevious = before !== null && (flags & FLAG_PREVIOUS) !== 0;
  return {
    key,
    entry: after === null ? null : toKeyTuple(after, withValue),
    previous: withPrevious ? toKeyTuple(before, withValue) : null,
    cause,
  };
}
