import { type Clock, type Code, Knob, lacksRight, QuorateError, sameBytes } from "@quorate/base";
import {
  ENTRIES_END,
  entryKey,
  type Keyspace,
  keyspaceClient,
  type KeyspaceRouter,
  LOG_KEYSPACES,
  type LogSender,
} from "@quorate/kv";
import type { Caller, CallOptions } from "@quorate/machine";
import type { Transact } from "../transactions/transact.ts";
import {
  ALL_ENTRIES,
  isNext,
  LOG_START,
  type Place,
  placeOfKey,
  positionOfPlace,
  readEntry,
  type StoredEntry,
} from "./entries.ts";
import { withOutcome } from "./failures.ts";

/** What the logs of one connection share. */
export interface LogConnection {
  readonly clock: Clock;
  readonly defaultTimeoutMs: number;
  readonly sender: LogSender;
  readonly router: KeyspaceRouter;
  readonly transact: Transact;
  readonly settle: Caller["settle"];
  /** Sends a node request without content. */
  readonly askAnyNode: (topic: string, options: CallOptions) => Promise<Uint8Array>;
  readonly newId: () => string;
  /** Names this process to operators. */
  readonly owner: string;
  readonly onWarning: (message: string) => void;
}

export interface LogPage {
  readonly entries: readonly StoredEntry[];
  /** Where the next page begins. */
  readonly place: Place;
  readonly hasMore: boolean;
}

export const PAGE_ENTRIES: Knob = new Knob("logs.pageEntries", 1_000);

/** Reads and trims the keys of one log. They may lie in several groups, so no read here is a snapshot. */
export class StoredLog {
  readonly connection: LogConnection;
  readonly name: string;
  readonly keys: Keyspace;

  constructor(connection: LogConnection, name: string) {
    this.connection = connection;
    this.name = name;
    this.keys = keyspaceClient(connection.router, LOG_KEYSPACES + name);
  }

  first(options: CallOptions): Promise<Place> {
    return this.#findOutermost(false, options);
  }

  async end(options: CallOptions): Promise<Place> {
    for (;;) {
      const last = await this.#findOutermost(true, options);
      // A trim can overtake a search from above, but never one from below.
      if (last.index > 0 || (await this.#findOutermost(false, options)).index === 0) return last;
    }
  }

  /** @param after - null for the oldest entry that is left. */
  async read(after: Place | null, limit: number, options: CallOptions): Promise<LogPage> {
    for (;;) {
      const start = after ?? (await this.#findStart(options));
      const page = await this.keys.range({ from: entryKey(start.index + 1), end: ENTRIES_END }, { ...options, limit });
      const entries: StoredEntry[] = [];
      for (const entry of page.entries.map(readEntry)) {
        const previous = entries.at(-1) ?? start;
        if (!isNext(entry, previous) && !(await this.#isSeam(previous, entry, options))) break;
        if (previous === start && (await this.#isReplaced(start, entry, options))) break;
        entries.push(entry);
      }
      const hasMore = page.next !== "" || entries.length < page.entries.length;
      if (entries.length > 0) return { entries, place: entries.at(-1)!, hasMore };
      const place = hasMore ? null : await this.find(start, options);
      if (place !== null) return { entries, place, hasMore };
      const error = await this.explain(start, options);
      if (error !== null && (after !== null || error.code !== "TRIMMED")) throw error;
    }
  }

  async get(index: number, options: CallOptions): Promise<StoredEntry | null> {
    const stored = await this.keys.get(entryKey(index), options);
    return stored === null ? null : readEntry(stored);
  }

  /** Throws `LOG_CHANGED` if another entry has the position of `seen`. A cluster that is made anew uses revisions again. */
  async requireUnchanged(seen: StoredEntry, options: CallOptions): Promise<void> {
    const found = await this.get(seen.index, options);
    if (found === null || (found.tag === seen.tag && sameBytes(found.bytes, seen.bytes))) return;
    const [{ index: first }, { index: last }] = [await this.#findOutermost(false, options), await this.end(options)];
    const message = `The log ${JSON.stringify(this.name)} has lost the entry ${positionOfPlace(seen)}, because another cluster has replaced its own. It has the entries ${first} to ${last}.`;
    throw new QuorateError("LOG_CHANGED", message, { outcome: "not-applied", detail: { first, last } });
  }

  /** Returns `place` with its revision; null if the log does not have that entry. */
  async find(place: Place, options: CallOptions): Promise<Place | null> {
    if (place.index === 0) return place;
    const range = { from: entryKey(place.index), end: entryKey(place.index + 1) };
    const found = placeOfKey((await this.keys.range(range, { ...options, keysOnly: true })).entries[0]);
    return found.index > 0 && (place.revision === null || found.revision === place.revision) ? found : null;
  }

  /**
   * Returns why the log cannot be read after `place`; null if it can. The order of the reads matters: an entry up to the
   * end that is missing afterwards was trimmed or lost, and the first index then tells which.
   */
  async explain(place: Place, options: CallOptions): Promise<QuorateError | null> {
    const last = await this.end(options);
    if (last.index === place.index && (place.revision === null || place.revision === last.revision)) return null;
    const next = await this.get(place.index + 1, options);
    const isLinked = next !== null && (isNext(next, place) || (await this.#isSeam(place, next, options)));
    if (isLinked && !(await this.#isReplaced(place, next, options))) return null;
    const { index: first } = await this.#findOutermost(false, options);
    const range = last.index === 0 ? "It is empty" : `It has the entries ${first} to ${Math.max(first, last.index)}`;
    const fail = (code: Code, what: string): QuorateError =>
      new QuorateError(code, `The log ${JSON.stringify(this.name)} ${what}. ${range}.`, {
        outcome: "not-applied",
        detail: {
          first,
          last: last.index,
        },
      });
    if (place.index > last.index && place.revision === null)
      return fail("BAD_OPTION", `has no entry ${place.index} yet`);
    if (place.index < last.index && next?.link === 0 && first > place.index)
      return fail("TRIMMED", `was trimmed beyond entry ${place.index}, so that position cannot be checked`);
    if (place.index >= last.index || next !== null)
      return fail("LOG_CHANGED", `has lost the entry ${positionOfPlace(place)}, for example through a restore`);
    if (first > place.index + 1) return fail("TRIMMED", `was trimmed beyond entry ${place.index + 1}`);
    return fail("LOG_CHANGED", `has a hole at entry ${place.index + 1}, for example through a failover`);
  }

  /** Log rule 1: the entry at `before` exists, so the last one stays. */
  async trim(before: Place, options: CallOptions): Promise<void> {
    for (;;) {
      const kept = await this.find(before, options);
      if (kept !== null && (await this.deleteBefore(await this.#spareSeam(kept, options), options))) return;
      if ((await this.#findOutermost(false, options)).index > before.index) return;
      const previous = { index: before.index - 1, revision: null };
      const error = (await this.explain(kept ?? before, options)) ?? (await this.explain(previous, options));
      if (error !== null && error.code !== "TRIMMED") throw error;
    }
  }

  /** Returns false if it has stopped because `kept` is gone, or `isWanted` has said no. */
  async deleteBefore(kept: Place, options: CallOptions, isWanted?: () => Promise<boolean>): Promise<boolean> {
    const span = { from: entryKey(0), end: entryKey(kept.index) };
    const isJustified = async (): Promise<boolean> =>
      (await this.find(kept, options)) !== null && (await isWanted?.()) !== false;
    try {
      return await this.connection.sender.deleteUnwatched(
        this.keys,
        { span, stepKeysMax: PAGE_ENTRIES.value, isJustified },
        options,
      );
    } catch (error) {
      // The earlier steps may have deleted entries.
      throw error instanceof QuorateError && !lacksRight(error) ? withOutcome(error, "unknown") : error;
    }
  }

  /** Whether one transaction wrote both entries, although their revisions differ (log rule 5). */
  async #isSeam(previous: Place, entry: StoredEntry, options: CallOptions): Promise<boolean> {
    if (entry.index !== previous.index + 1 || entry.link !== 0) return false;
    return (await this.find(previous, options)) !== null;
  }

  /** Whether `entry` only seems to be of one batch with `previous`: at a seam, another group may use the same revision. */
  async #isReplaced(previous: Place, entry: StoredEntry, options: CallOptions): Promise<boolean> {
    if (entry.link !== 0 || previous.revision !== entry.revision) return false;
    const found = await this.find({ index: previous.index, revision: null }, options);
    return found !== null && found.revision !== previous.revision;
  }

  /** Returns the first entry that a trim must keep. A reader that stands at a seam needs the entry before it. */
  async #spareSeam(kept: Place, options: CallOptions): Promise<Place> {
    const previous = kept.index > 1 ? await this.find({ index: kept.index - 1, revision: null }, options) : null;
    if (previous === null || previous.revision === kept.revision) return kept;
    const entry = await this.get(kept.index, options);
    return entry?.link === 0 && entry.revision === kept.revision ? previous : kept;
  }

  async #findStart(options: CallOptions): Promise<Place> {
    const { index } = await this.#findOutermost(false, options);
    return { index: Math.max(0, index - 1), revision: null };
  }

  async #findOutermost(descending: boolean, options: CallOptions): Promise<Place> {
    for await (const stored of this.keys.scan(ALL_ENTRIES, { ...options, descending, limit: 1, keysOnly: true }))
      return placeOfKey(stored);
    return LOG_START;
  }
}
