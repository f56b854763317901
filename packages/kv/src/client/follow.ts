import { forwardAbort, QuorateError, sameBytes } from "@quorate/base";
import type { CallOptions } from "@quorate/machine";
import type { KvEntry } from "./entry.ts";
import type { FollowedChange, FollowedMap, FollowOptions } from "./followed-map.ts";
import { type ScanSource, SnapshotScan } from "./snapshot-scan.ts";
import type { KvChange } from "./watch.ts";

/** Maximum number of attempts to load the range. An attempt fails if it cannot keep its snapshot. */
const LOAD_ATTEMPTS_MAX = 5;

/** What a followed map is made from: the entries of a range, and the changes after them. */
export interface Loaded {
  readonly entries: Map<string, KvEntry>;
  readonly revision: number;
  watch(signal: AbortSignal): AsyncIterable<FollowedEvent>;
}

interface FollowedEvent {
  readonly kind: "changes" | "progress" | "compacted";
  readonly revision?: number;
  readonly changes?: readonly KvChange[];
}

type Load = (options: CallOptions) => Promise<Loaded>;

/** Loads a range, and then keeps it up to date. */
export async function follow(load: Load, options: FollowOptions): Promise<FollowedMap> {
  const follower = new LiveMap(load, options);
  await follower.start();
  return follower;
}

/**
 * Loads a whole range of the key-value store at one revision. The history may have dropped the revision of the
 * snapshot by then, so that no watch could start there. The changes that the scan has seen are therefore applied.
 */
export async function loadAtRevision(source: ScanSource, options: CallOptions): Promise<Loaded> {
  const entries = new Map<string, KvEntry>();
  const latest = new Map<string, { readonly revision: number; readonly change: KvChange }>();
  let [snapshotRevision, revision] = [0, 0];
  const onChanges = (changedAt: number, changes: readonly KvChange[]): void => {
    revision = Math.max(revision, changedAt);
    for (const change of changes) latest.set(change.key, { revision: changedAt, change });
  };
  for await (const part of new SnapshotScan(source, options, { onChanges }).parts()) {
    snapshotRevision = part.revision;
    for (const entry of part.entries) entries.set(entry.key, entry);
  }
  for (const { revision: changedAt, change } of latest.values()) {
    // A scan that has begun again may have seen changes before its snapshot.
    if (changedAt <= snapshotRevision) continue;
    if (change.kind === "put") entries.set(change.key, change.entry);
    else entries.delete(change.key);
  }
  const loadedRevision = Math.max(revision, snapshotRevision);
  const watch: Loaded["watch"] = (signal) => source.watch({ fromRevision: loadedRevision + 1, progress: true, signal });
  return { entries, revision: loadedRevision, watch };
}

class LiveMap implements FollowedMap {
  readonly #loadRange: Load;
  readonly #options: FollowOptions;
  readonly #endController = new AbortController();
  /** Aborts when the map is closed, or when the signal of the caller aborts. */
  readonly #stopController = new AbortController();
  #isClosed = false;
  #entries = new Map<string, KvEntry>();
  #revision = 0;
  #runPromise: Promise<void> = Promise.resolve();

  constructor(load: Load, options: FollowOptions) {
    this.#loadRange = load;
    this.#options = options;
  }

  get revision(): number {
    return this.#revision;
  }

  get ended(): AbortSignal {
    return this.#endController.signal;
  }

  get size(): number {
    return this.#entries.size;
  }

  get(key: string): KvEntry | undefined {
    return this.#entries.get(key);
  }

  has(key: string): boolean {
    return this.#entries.has(key);
  }

  forEach(each: (entry: KvEntry, key: string, map: ReadonlyMap<string, KvEntry>) => void): void {
    for (const [key, entry] of this.#entries) each(entry, key, this);
  }

  entries(): MapIterator<[string, KvEntry]> {
    return this.#entries.entries();
  }

  keys(): MapIterator<string> {
    return this.#entries.keys();
  }

  values(): MapIterator<KvEntry> {
    return this.#entries.values();
  }

  [Symbol.iterator](): MapIterator<[string, KvEntry]> {
    return this.#entries.entries();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#stopController.abort();
    await this.#runPromise;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Loads the range, and then keeps it up to date in the background. */
  async start(): Promise<void> {
    const { signal } = this.#options;
    const stopForwarding = forwardAbort(signal === undefined ? [] : [signal], this.#stopController);
    let watch: Loaded["watch"];
    try {
      watch = await this.#load({});
    } catch (error) {
      stopForwarding();
      throw error;
    }
    this.#runPromise = this.#follow(watch)
      .then(
        () => this.#endController.abort(closedError()),
        (error: unknown) => this.#endController.abort(this.#isClosed ? closedError() : error),
      )
      .finally(stopForwarding);
  }

  /** Loads the whole range, and reports the differences from the entries that the map had before. */
  async #load(options: CallOptions): Promise<Loaded["watch"]> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#loadOnce({ ...options, signal: this.#stopController.signal });
      } catch (error) {
        if (!(error instanceof QuorateError) || error.code !== "COMPACTED" || attempt === LOAD_ATTEMPTS_MAX)
          throw error;
      }
    }
  }

  async #loadOnce(options: CallOptions): Promise<Loaded["watch"]> {
    const { entries: loaded, revision, watch } = await this.#loadRange(options);
    const changes: FollowedChange[] = [];
    for (const [key, previous] of this.#entries) if (!loaded.has(key)) changes.push({ key, entry: null, previous });
    for (const [key, entry] of loaded) {
      const previous = this.#entries.get(key) ?? null;
      if (previous === null || !isSameEntry(previous, entry)) changes.push({ key, entry, previous });
    }
    this.#entries = loaded;
    this.#revision = revision;
    this.#notifyChanges(changes);
    return watch;
  }

  async #follow(firstWatch: Loaded["watch"]): Promise<void> {
    for (let watch = firstWatch; ;) {
      let isCompacted = false;
      for await (const event of watch(this.#stopController.signal)) {
        isCompacted = event.kind === "compacted";
        if (!isCompacted) this.#apply(event);
      }
      if (!isCompacted) return;
      // The store dropped changes from its history before this map received them, for example
      // during a long outage, or another cluster has replaced it. Load the range again.
      watch = await this.#load({ timeoutMs: 0 });
    }
  }

  #apply(event: FollowedEvent): void {
    this.#revision = event.revision ?? this.#revision;
    if (event.changes === undefined) return;
    const changes = event.changes.map((change): FollowedChange => {
      const { key } = change;
      const previous = this.#entries.get(key) ?? null;
      const entry = change.kind === "put" ? change.entry : null;
      if (entry === null) this.#entries.delete(key);
      else this.#entries.set(key, entry);
      return { key, entry, previous };
    });
    this.#notifyChanges(changes);
  }

  #notifyChanges(changes: readonly FollowedChange[]): void {
    const { onChange } = this.#options;
    if (onChange === undefined || changes.length === 0) return;
    try {
      onChange(changes, this);
    } catch (error) {
      void Promise.reject(error);
    }
  }
}

/** In another cluster, the same revision may have made another change. */
function isSameEntry(one: KvEntry, other: KvEntry): boolean {
  const fields = ["modRevision", "createRevision", "version", "session", "expiresAtMs"] as const;
  return fields.every((field) => one[field] === other[field]) && sameBytes(one.value, other.value);
}

function closedError(): QuorateError {
  return new QuorateError("CLOSED", "The map does not follow the store any more: it was closed.", {
    outcome: "not-applied",
  });
}
