/**
 * Watches pages. The equal watches of one connection share a `SharedPage`:
 * 1. It watches the keys of the whole tenant, which also shows when an index is replaced.
 * 2. It reads the page again when a key of the page has changed, and some watcher asks for more.
 * 3. A watcher that joins later reads its first page itself, within its own time limit.
 *
 * Invariants:
 * - A watcher's first page was read after the watcher began, and each further one after the one before.
 * - Only the shared page says which keys matter. So it is read again if a watcher's first page differs from it.
 * - Watchers share no record. One that is slow, fails or leaves does not affect the others.
 */
import { forwardAbort, Knob, onAbort, sameBytes } from "@quorate/base";
import type { Keyspace, KeyspaceWatch, RecordSender, Row } from "@quorate/kv";
import type { CallOptions } from "@quorate/machine";
import { readPageDirectly } from "./read-directly.ts";
import { LIMIT_DEFAULT, type ReadPage, showPage } from "./read-selection.ts";
import type { Selection } from "./selection.ts";
import { demandsOf, readerOf, type Tenant } from "./tenant.ts";
import { TenantRecords } from "./tenant-records.ts";
import { withPreparation } from "./tenant-upkeep.ts";
import type { TablePage, TablePageOptions } from "./types.ts";
import { checkPageTypes } from "./wrong-types.ts";

/** A slow reader then reads its page again, whatever has changed. */
const CHANGED_KEYS_MAX = new Knob("tables.changedKeysMax", 10_000);

type Read = (options: CallOptions, earlier?: ReadPage) => Promise<ReadPage>;

/** Each connection has one sender. */
const sharedPages = new WeakMap<RecordSender, Map<string, SharedPage>>();

/** Yields a page, and again after each change. */
export async function* watchPage(
  tenant: Tenant,
  selection: Selection,
  paging: TablePageOptions,
  signal: AbortSignal | undefined,
): AsyncGenerator<TablePage<Row>, void, undefined> {
  const stop = new AbortController();
  const stopForwarding = forwardAbort([tenant.options.signal ?? [], signal ?? []].flat(), stop);
  try {
    let shown: ReadPage | null = null;
    for await (const page of findSharedPage(tenant, selection, paging).follow(stop.signal)) {
      if (shown === null || !isSamePage(shown, page)) yield showPage(new TenantRecords(tenant, readerOf(tenant)), page);
      shown = page;
    }
  } catch (error) {
    if (!stop.signal.aborted) throw error;
  } finally {
    stopForwarding();
    stop.abort();
  }
}

function findSharedPage(tenant: Tenant, selection: Selection, paging: TablePageOptions): SharedPage {
  const { sender, table, keyspace, options } = tenant;
  const { index, fixed, from, end } = selection;
  const { after = "", limit = LIMIT_DEFAULT, descending = false } = paging;
  const definition = [table.name, table.key, demandsOf(table)];
  const id = JSON.stringify([
    definition,
    keyspace.tenant,
    options.timeoutMs,
    index,
    fixed,
    from,
    end,
    after,
    limit,
    descending,
  ]);
  const pages = sharedPages.getOrInsertComputed(sender, () => new Map());
  const read: Read = (own, earlier) =>
    withPreparation(async () => {
      const reading = { ...tenant, options: own };
      const page = await readPageDirectly(reading, selection, paging, earlier);
      if (!earlier?.stored.length) await checkPageTypes(reading, selection, after, page);
      return page;
    });
  return pages.getOrInsertComputed(id, () => new SharedPage(keyspace, read, options, () => pages.delete(id)));
}

function isSamePage(one: ReadPage, other: ReadPage): boolean {
  if (one.next !== other.next || one.stored.length !== other.stored.length) return false;
  return one.stored.every((record, at) => record === other.stored[at] || sameBytes(record[2], other.stored[at]![2]));
}

class SharedPage {
  readonly #read: Read;
  readonly #options: CallOptions;
  readonly #stop = new AbortController();
  readonly #changes: ChangedKeys;
  /** Each has the function that wakes it. */
  readonly #watchers = new Set<{ wake?: () => void }>();
  #page: ReadPage | undefined;
  #readsBegun = 0;
  #readsDone = 0;
  #isAdvancing = false;
  #failure: { readonly error: unknown } | null = null;

  constructor(keyspace: Keyspace, read: Read, options: CallOptions, onEnd: () => void) {
    const { signal } = this.#stop;
    this.#read = read;
    this.#options = { ...options, signal };
    this.#changes = new ChangedKeys(keyspace, signal);
    onAbort(signal, onEnd);
  }

  /** The caller must abort `signal` when it leaves. */
  async *follow(signal: AbortSignal): AsyncGenerator<ReadPage, void, undefined> {
    const watcher: { wake?: () => void } = {};
    this.#watchers.add(watcher);
    onAbort(signal, () => {
      this.#watchers.delete(watcher);
      watcher.wake?.();
      if (this.#watchers.size === 0) this.#stop.abort();
    });
    let seen = 0;
    if (this.#readsBegun > 0) {
      const doneBefore = this.#readsDone;
      const first = await this.#read({ ...this.#options, signal }, this.#page);
      seen = this.#readsBegun;
      // A shared read that overlapped with this one may be older or newer, so another must follow.
      const hasOverlapped = seen > doneBefore;
      // The shared page is not read again when the records behind it are deleted. It then still has a `next`, while
      // `first` has none, and a new record behind it would not wake this watcher.
      if (hasOverlapped || !isSamePage(first, this.#page!)) this.#changes.addAll();
      yield first;
    }
    while (!signal.aborted) {
      if (this.#readsDone > seen) {
        seen = this.#readsDone;
        yield this.#page!;
        continue;
      }
      if (this.#failure !== null) throw this.#failure.error;
      if (this.#stop.signal.aborted) return;
      if (!this.#isAdvancing) void this.#advance();
      await new Promise<void>((resolve) => (watcher.wake = resolve));
    }
  }

  /** Reads the next page, or ends the watch. */
  async #advance(): Promise<void> {
    const earlier = this.#page;
    this.#isAdvancing = true;
    try {
      if (earlier === undefined) await this.#changes.start(this.#options.timeoutMs);
      else if (!(await this.#changes.until((key) => earlier.concerns(key)))) return this.#stop.abort();
      this.#changes.clear();
      this.#readsBegun += 1;
      // Like the watch, it outlasts each outage once it has started.
      this.#page = await this.#read({ ...this.#options, ...(earlier && { timeoutMs: 0 }) }, earlier);
      this.#readsDone += 1;
    } catch (error) {
      this.#failure = { error };
      this.#stop.abort();
    } finally {
      this.#isAdvancing = false;
      for (const { wake } of this.#watchers) wake?.();
    }
  }
}

/** Collects the changes of a tenant while its page is read or shown, so that many of them cost one read. */
class ChangedKeys {
  readonly #keyspace: Keyspace;
  readonly #signal: AbortSignal;
  /** Null stands for all. */
  #keys: Set<string> | null = new Set();
  #ending: Promise<void> = Promise.resolve();
  #hasEnded = false;
  #wake = (): void => undefined;

  constructor(keyspace: Keyspace, signal: AbortSignal) {
    this.#keyspace = keyspace;
    this.#signal = signal;
  }

  async start(timeoutMs: number | undefined): Promise<void> {
    this.#ending = this.#collect(await this.#open(timeoutMs));
    const end = (): void => {
      this.#hasEnded = true;
      this.#wake();
    };
    this.#ending.then(end, end);
  }

  addAll(): void {
    this.#keys = null;
    this.#wake();
  }

  clear(): void {
    this.#keys = new Set();
  }

  /** Returns false if the watch has ended before such a key has changed. */
  async until(concerns: (key: string) => boolean): Promise<boolean> {
    while (!this.#hasEnded) {
      if (this.#keys === null || [...this.#keys].some(concerns)) return true;
      this.clear();
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
    await this.#ending;
    return false;
  }

  /** The time limit is only for the start. */
  async #open(timeoutMs: number | undefined): Promise<KeyspaceWatch> {
    const [all, signal] = [{ prefix: "" }, this.#signal];
    const cursor = await this.#keyspace.watch(all, { signal, ...(timeoutMs !== undefined && { timeoutMs }) }).started();
    return this.#keyspace.watch(all, { signal, cursor, keysOnly: true, timeoutMs: 0 });
  }

  async #collect(first: KeyspaceWatch): Promise<void> {
    for (let watch: KeyspaceWatch | null = first; watch !== null;) {
      let isCompacted = false;
      for await (const event of watch) {
        isCompacted = event.kind === "compacted";
        if (event.kind === "changes") for (const { key } of event.changes) this.#keys?.add(key);
        if (this.#keys !== null && this.#keys.size > CHANGED_KEYS_MAX.value) this.#keys = null;
        this.#wake();
      }
      watch = isCompacted ? await this.#open(0) : null;
      if (watch === null) return;
      this.addAll();
    }
  }
}
