/**
 * Follows a log (log rule 6).
 *
 * 1. It starts a watch, and then reads a page. So each later entry is in the watch.
 * 2. If more pages follow, it begins again. A watch that nobody iterates costs only one read.
 * 3. At the end of the log, it collects the entries of the watch while the caller works, and yields them as one batch.
 * 4. If the watch ends, skips an entry, is too far ahead or stays silent, it begins again.
 * 5. In another cluster, the same position may name another entry. So it first compares the last entry that it has seen.
 *
 * Invariant: each entry that it yields is linked to the one before. Only a read decides that the log has changed.
 */
import { type Clock, forwardAbort, Knob } from "@quorate/base";
import { pause } from "@quorate/client";
import { countReplacements, type KeyspaceWatch } from "@quorate/kv";
import { ALL_ENTRIES, isNext, type Place, readEntry, type StoredEntry } from "./entries.ts";
import { logWaitsOut, persistUntil } from "./failures.ts";
import { PAGE_ENTRIES, type StoredLog } from "./stored-log.ts";

const BUFFERED_BYTES_MAX = new Knob("logs.bufferedBytesMax", 4 << 20);
/** The rough size of an entry besides its value, in memory or on disk. */
export const ENTRY_OVERHEAD_BYTES = 100;
const OUTAGE_PAUSE_MS = 100;
/** After this long without an event, the follower reads the keys, so that no watch can stall it (log rule 6). */
const SILENCE_MS = 5_000;

export async function* followLog(
  log: StoredLog,
  after: Place | null,
  signal?: AbortSignal,
): AsyncGenerator<readonly StoredEntry[], void, undefined> {
  const { clock, router } = log.connection;
  const signals = signal === undefined ? [] : [signal];
  const isStopped = (): boolean => signal?.aborted === true;
  let place = after;
  /** The entry at `place`; null until it is read. */
  let last: StoredEntry | null = null;
  let cluster = countReplacements(router);
  while (!isStopped()) {
    const round = new AbortController();
    const disconnect = forwardAbort(signals, round);
    try {
      const watch = log.keys.watch(ALL_ENTRIES, { only: "puts", signal: round.signal });
      await watch.started();
      const persist = persistUntil(clock, round.signal);
      const page = await persist(log.read.bind(log, place, PAGE_ENTRIES.value));
      const present = countReplacements(router);
      if (present !== cluster && last !== null) await persist(log.requireUnchanged.bind(log, last));
      cluster = present;
      place = page.place;
      last = page.entries.at(-1) ?? last;
      if (last === null && place.index > 0) last = await persist(log.get.bind(log, place.index));
      if (page.entries.length > 0) yield page.entries;
      if (page.hasMore) continue;
      const tail = new Tail(watch, place, clock);
      for (let entries = await tail.take(); entries.length > 0 && !isStopped(); entries = await tail.take()) {
        last = entries.at(-1)!;
        place = last;
        yield entries;
      }
    } catch (error) {
      if (isStopped()) return;
      if (!logWaitsOut(error)) throw error;
      await pause(clock, OUTAGE_PAUSE_MS, signal);
    } finally {
      disconnect();
      round.abort();
    }
  }
}

/** Buffers the consecutive entries that a watch reports. */
class Tail {
  /** Settles when no more entries come. */
  readonly #collected: Promise<void>;
  readonly #clock: Clock;
  #entries: StoredEntry[] = [];
  #bytes = 0;
  #hasEnded = false;
  #wake: () => void = () => undefined;

  constructor(watch: KeyspaceWatch, after: Place, clock: Clock) {
    this.#clock = clock;
    const end = (): void => {
      this.#hasEnded = true;
      this.#wake();
    };
    this.#collected = this.#collect(watch, after);
    this.#collected.then(end, end);
  }

  /** Waits for entries. Returns none after the last one, or after a silence. */
  async take(): Promise<readonly StoredEntry[]> {
    if (this.#entries.length === 0 && !this.#hasEnded) {
      const woken = new Promise<void>((resolve) => (this.#wake = resolve));
      const cancel = this.#clock.after(SILENCE_MS, this.#wake);
      await woken;
      cancel();
    }
    if (this.#entries.length === 0 && this.#hasEnded) await this.#collected;
    this.#bytes = 0;
    return this.#entries.splice(0);
  }

  async #collect(watch: KeyspaceWatch, after: Place): Promise<void> {
    let last = after;
    for await (const event of watch) {
      if (event.kind !== "changes" || this.#bytes > BUFFERED_BYTES_MAX.value) return;
      for (const change of event.changes) {
        if (change.kind !== "put") continue;
        const entry = readEntry(change.entry);
        // The page has had it.
        if (last === after && entry.index <= after.index && entry.revision <= after.revision!) continue;
        if (!isNext(entry, last)) return;
        last = entry;
        this.#entries.push(entry);
        this.#bytes += ENTRY_OVERHEAD_BYTES + entry.bytes.length;
      }
      if (this.#entries.length > 0) this.#wake();
    }
  }
}
