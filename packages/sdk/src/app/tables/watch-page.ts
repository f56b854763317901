import { forwardAbort, sameBytes } from "@quorate/base";
import type { Keyspace, KeyspaceWatch, Row } from "@quorate/kv";
import type { CallOptions } from "@quorate/machine";
import type { ReadPage } from "./read-selection.ts";
import type { TablePage } from "./types.ts";

/** A slow reader then reads its page again, whatever has changed. */
const CHANGED_KEYS_MAX = 10_000;
/** An entry without its record must not keep a page back for ever. */
const TORN_READS_MAX = 3;

/**
 * Yields a page, and again after each change. It watches the keys of the whole tenant, which also shows when an index
 * is replaced.
 *
 * @param read - gets the options of its requests.
 */
export async function* watchPage(
  keyspace: Keyspace,
  read: (options: CallOptions) => Promise<ReadPage>,
  options: CallOptions,
  signal: AbortSignal | undefined,
): AsyncGenerator<TablePage<Row>, void, undefined> {
  const stop = new AbortController();
  const stopForwarding = forwardAbort([options.signal ?? [], signal ?? []].flat(), stop);
  const changes = new ChangedKeys(keyspace, stop.signal);
  try {
    await changes.start(options.timeoutMs);
    for (let shown: ReadPage | null = null, tornReads = 0; ;) {
      changes.clear();
      // Like the watch, it outlasts each outage once it has started.
      const now: ReadPage = await read({ ...options, signal: stop.signal, ...(shown && { timeoutMs: 0 }) });
      if (now.isTorn && ++tornReads < TORN_READS_MAX) continue;
      if (shown === null || !isSamePage(shown, now)) yield now.page;
      [shown, tornReads] = [now, 0];
      if (!(await changes.until((key) => now.concerns(key)))) return;
    }
  } catch (error) {
    if (!stop.signal.aborted) throw error;
  } finally {
    stopForwarding();
    stop.abort();
  }
}

function isSamePage(one: ReadPage, other: ReadPage): boolean {
  if (one.page.next !== other.page.next || one.stored.length !== other.stored.length) return false;
  return one.stored.every((bytes, place) => sameBytes(bytes, other.stored[place]!));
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
        if (this.#keys !== null && this.#keys.size > CHANGED_KEYS_MAX) this.#keys = null;
        this.#wake();
      }
      watch = isCompacted ? await this.#open(0) : null;
      if (watch === null) return;
      this.#keys = null;
      this.#wake();
    }
  }
}
