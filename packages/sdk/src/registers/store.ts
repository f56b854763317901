import { type Clock, Knob, QuorateError } from "@quorate/base";
import { compare, type Kv, type KvEntry, type Operation, operation, type OperationResult } from "@quorate/kv";
import type { CallOptions } from "@quorate/machine";
import { decodeMarker, encodeMarker, type Marker, renewedMarker, voidFromOf } from "./marker.ts";
import { decodeRecord, lowerBoundOf, RECORDS_END, type RegisterRecord } from "./record.ts";

/** The marker as of one request. */
export interface Marked {
  /** Null if it is absent or void. */
  readonly marker: Marker | null;
  readonly markerEntry: KvEntry | null;
  readonly revision: number;
}

export interface StorePage extends Marked {
  readonly records: ReadonlyMap<string, RegisterRecord>;
  /** The last key of the page if more follow. */
  readonly last: string | null;
}

/** Returns the options of the next request, with the time that is left. */
export type TimeLeft = () => CallOptions;

const PAGE_KEYS = new Knob("registers.pageKeys", 500);

export function keyPrefixOf(name: string): string {
  return `quorate/registers/${name}/keys/`;
}

/** The registers of one name in one cluster. Each request also reads the marker, in the same step. */
export class Store {
  /** Its place in `stores`, from 0. */
  readonly index: number;
  readonly #kv: Kv;
  readonly #clock: Clock;
  readonly #count: number;
  readonly #prefix: string;
  readonly #markerKey: string;

  constructor(kv: Kv, clock: Clock, name: string, index: number, count: number) {
    this.index = index;
    this.#kv = kv;
    this.#clock = clock;
    this.#count = count;
    this.#prefix = keyPrefixOf(name);
    this.#markerKey = `quorate/registers/${name}/marker`;
  }

  async read(key: string, left: TimeLeft): Promise<Marked & { readonly record: RegisterRecord | null }> {
    const [marked, result] = await this.#run([operation.get(this.#prefix + key)], left);
    const [entry] = rangeOf(result).entries;
    return { ...marked, record: entry === undefined ? null : recordOf(entry) };
  }

  async readMarker(left: TimeLeft): Promise<Marked> {
    return (await this.#run([], left))[0];
  }

  /** @param after - empty for the first page. */
  async readPage(after: string, left: TimeLeft): Promise<StorePage> {
    const prefix = this.#prefix;
    const options = { limit: PAGE_KEYS.value, after: after === "" ? "" : prefix + after };
    const [marked, result] = await this.#run([operation.range({ prefix }, options)], left);
    const { entries, next } = rangeOf(result);
    const records = new Map(entries.map((entry) => [entry.key.slice(prefix.length), recordOf(entry)]));
    return { ...marked, records, last: next === "" ? null : entries.at(-1)!.key.slice(prefix.length) };
  }

  /** Stores each record unless the store has the same or a newer one. */
  async write(records: readonly (readonly [string, RegisterRecord])[], left: TimeLeft): Promise<Marked> {
    const writes = records.map(([name, record]) => {
      const key = this.#prefix + name;
      const hasIt = [compare.value(key, ">", lowerBoundOf(record)), compare.value(key, "<", RECORDS_END)];
      return operation.transaction(hasIt, [], [operation.put(key, record.bytes)]);
    });
    return (await this.#run(writes, left))[0];
  }

  /** Replaces the marker unless it has changed since `seen`. Returns the marker after that. */
  async replaceMarker(seen: Marked, marker: Marker, left: TimeLeft): Promise<Marked> {
    const expected = seen.markerEntry?.value ?? null;
    return (await this.#run([operation.compareAndSet(this.#markerKey, expected, encodeMarker(marker))], left))[0];
  }

  /** Gives a store without a valid marker one that does not count yet. */
  beginRefill(seen: Marked, id: string, left: TimeLeft): Promise<Marked> {
    const voidFrom = voidFromOf(seen.revision, this.#clock.wallMs());
    return this.replaceMarker(seen, { isFilled: false, stores: this.#count, id, voidFrom }, left);
  }

  /**
   * Keeps ordinary writes from voiding the marker. The new limit follows from the revision at which the marker was
   * valid, so a restore before this write voids it all the same. Returns null if no renewal is due.
   */
  renewMarker(seen: Marked, left: TimeLeft): Promise<Marked> | null {
    const renewed = seen.marker?.isFilled === true && renewedMarker(seen.marker, seen.revision, this.#clock.wallMs());
    return renewed ? this.replaceMarker(seen, renewed, left) : null;
  }

  /** Returns the marker after `operations`, and the result of the first of them. */
  async #run(operations: readonly Operation[], left: TimeLeft): Promise<[Marked, OperationResult]> {
    const transaction = this.#kv.transaction().do(...operations, operation.get(this.#markerKey));
    // All requests are idempotent, and a store that was cut off for long has ended the session.
    const { results, revision } = await transaction.commit(left()).catch((error: unknown) => {
      if (error instanceof QuorateError && error.code === "SESSION_ENDED") return transaction.commit(left());
      throw error;
    });
    const [markerEntry = null] = rangeOf(results.at(-1)!).entries;
    const marker = markerEntry === null ? null : decodeMarker(markerEntry.value, revision);
    if (marker !== null && marker.stores !== this.#count) {
      const message = `it is one of ${marker.stores} stores, but ${this.#count} were given. Their number is fixed.`;
      throw new QuorateError("BAD_OPTION", "not-applied", message);
    }
    return [{ marker, markerEntry, revision }, results[0]!];
  }
}

function rangeOf(result: OperationResult): Extract<OperationResult, { readonly kind: "range" }> {
  if (result.kind !== "range") throw new TypeError(`read a range, and got ${result.kind}`);
  return result;
}

function recordOf({ key, value }: KvEntry): RegisterRecord {
  const record = decodeRecord(value);
  if (record !== null) return record;
  const message = `the key ${JSON.stringify(key)} was not written as a register. Save its value if you need it. Then delete it, and run repair().`;
  throw new QuorateError("BAD_COMMAND", "not-applied", message);
}
