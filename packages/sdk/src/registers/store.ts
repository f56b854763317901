import { type Clock, Knob, QuorateError } from "@quorate/base";
import { compare, type Kv, type KvEntry, type Operation, operation, type OperationResult } from "@quorate/kv";
import type { CallOptions } from "@quorate/machine";
import {
  decodeMarker,
  encodeMarker,
  type Marker,
  markerBoundOf,
  MARKERS_END,
  renewedMarker,
  voidFromOf,
} from "./marker.ts";
import { foreignError, wrongCountError } from "./quorum.ts";
import { decodeRecord, lowerBoundOf, RECORDS_END, type RegisterRecord } from "./record.ts";
import type { Layout, MarkerIds } from "./ring.ts";

/** The marker as of one request. */
export interface Marked {
  /** Null if it is absent or void. */
  readonly marker: Marker | null;
  /** Also that of a void marker, because the stores had agreed on it. Null at epoch 0. */
  readonly layout: Layout | null;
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

export interface StoreRequest {
  /** A store with a higher epoch refuses the request. */
  readonly layout: Layout;
  readonly left: TimeLeft;
}

/** A store has refused a request of an earlier epoch. */
export class NewerLayout extends QuorateError {
  readonly layout: Layout;

  constructor(layout: Layout) {
    super("NO_QUORUM", "the stores were changed meanwhile. Try again.", { outcome: "not-applied" });
    this.layout = layout;
  }
}

/** Such a store may still delete a key that it owns under `layout`, so its copy must not count towards W. */
export function isBehind(marked: Marked, layout: Layout): boolean {
  return (marked.layout?.epoch ?? 0) < layout.epoch;
}

const PAGE_KEYS = new Knob("registers.pageKeys", 500);

export function keyPrefixOf(name: string): string {
  return `quorate/registers/${name}/keys/`;
}

/** The registers of one name in one cluster. Each request also reads the marker, in the same step. */
export class Store {
  /** In a list of stores, its place from 1. */
  readonly name: string;
  readonly #kv: Kv;
  readonly #clock: Clock;
  readonly #count: number | null;
  readonly #prefix: string;
  readonly #markerKey: string;

  /** @param count - the length of the list of stores, or null if they have names. */
  constructor(kv: Kv, clock: Clock, registers: string, name: string, count: number | null) {
    this.name = name;
    this.#kv = kv;
    this.#clock = clock;
    this.#count = count;
    this.#prefix = keyPrefixOf(registers);
    this.#markerKey = `quorate/registers/${registers}/marker`;
  }

  async read(key: string, request: StoreRequest): Promise<Marked & { readonly record: RegisterRecord | null }> {
    const [marked, result] = await this.#run([operation.get(this.#prefix + key)], request);
    const [entry] = rangeOf(result).entries;
    return { ...marked, record: entry === undefined ? null : recordOf(entry) };
  }

  /** Accepts any epoch. */
  async readMarker(left: TimeLeft): Promise<Marked> {
    return (await this.#send([], left))[0];
  }

  async checkMarker(request: StoreRequest): Promise<Marked> {
    return (await this.#run([], request))[0];
  }

  /** @param after - empty for the first page. */
  async readPage(after: string, request: StoreRequest): Promise<StorePage> {
    const prefix = this.#prefix;
    const options = { limit: PAGE_KEYS.value, after: after === "" ? "" : prefix + after };
    const [marked, result] = await this.#run([operation.range({ prefix }, options)], request);
    const { entries, next } = rangeOf(result);
    const records = new Map(entries.map((entry) => [entry.key.slice(prefix.length), recordOf(entry)]));
    return { ...marked, records, last: next === "" ? null : entries.at(-1)!.key.slice(prefix.length) };
  }

  /** Stores each record unless the store has the same or a newer one. */
  async write(records: readonly (readonly [string, RegisterRecord])[], request: StoreRequest): Promise<Marked> {
    const writes = records.map(([name, record]) => {
      const key = this.#prefix + name;
      const hasIt = [compare.value(key, ">", lowerBoundOf(record)), compare.value(key, "<", RECORDS_END)];
      return operation.transaction(hasIt, [], [operation.put(key, record.bytes)]);
    });
    let marked = await this.#change(writes, request);
    while (marked.marker?.isFilled === true && isBehind(marked, request.layout)) {
      await this.mark(marked, request);
      marked = await this.#change(writes, request);
    }
    return marked;
  }

  delete(keys: readonly string[], request: StoreRequest): Promise<Marked> {
    return this.#change(
      keys.map((key) => operation.delete(this.#prefix + key)),
      request,
    );
  }

  /** Raises the epoch to that of the request. */
  mark(seen: Marked, request: StoreRequest): Promise<Marked> {
    const { layout } = request;
    const raise = (marker: Marker): Marker | null =>
      (marker.layout?.epoch ?? 0) < layout.epoch ? this.#withLayout(marker, layout) : null;
    return this.updateMarker(seen, raise, request);
  }

  /** Retries until the idempotent `change` has no effect or returns null, or the store has lost the marker of `seen`. */
  async updateMarker(seen: Marked, change: (marker: Marker) => Marker | null, request: StoreRequest): Promise<Marked> {
    for (let marked = seen; ;) {
      requireLayout(marked, request.layout, this.name);
      const { marker } = marked;
      if (marker === null || marker.id !== seen.marker?.id) return marked;
      const changed = change(marker);
      if (changed === null || encodeMarker(changed) === encodeMarker(marker)) return marked;
      marked = await this.#replaceMarker(marked, changed, request.left);
    }
  }

  /** Gives a store without a valid marker one that does not count yet. */
  beginRefill(seen: Marked, id: string, { layout, left }: StoreRequest): Promise<Marked> {
    const voidFrom = voidFromOf(seen.revision, this.#clock.wallMs());
    const marker = { isFilled: false, stores: layout.ring.n, id, voidFrom };
    return this.#replaceMarker(seen, seen.layout === null ? marker : this.#withLayout(marker, seen.layout), left);
  }

  /**
   * Keeps ordinary writes from voiding the marker. The new limit follows from the revision at which the marker was
   * valid, so a restore before this write voids it all the same. Returns null if no renewal is due.
   */
  renewMarker(seen: Marked, left: TimeLeft): Promise<Marked> | null {
    const renewed = seen.marker?.isFilled === true && renewedMarker(seen.marker, seen.revision, this.#clock.wallMs());
    return renewed ? this.#replaceMarker(seen, renewed, left) : null;
  }

  #withLayout({ isFilled, id, voidFrom }: Marker, layout: Layout): Marker {
    return { isFilled, stores: 0, id, voidFrom, name: this.name, layout };
  }

  /** Replaces the marker unless it has changed since `seen`. Returns the marker after that. */
  async #replaceMarker(seen: Marked, marker: Marker, left: TimeLeft): Promise<Marked> {
    const expected = seen.markerEntry?.value ?? null;
    return (await this.#send([operation.compareAndSet(this.#markerKey, expected, encodeMarker(marker))], left))[0];
  }

  /** Applies `operations` unless the store has a higher epoch. */
  async #change(operations: readonly Operation[], request: StoreRequest): Promise<Marked> {
    const bound = markerBoundOf(request.layout.epoch + 1);
    const isNewer = [compare.value(this.#markerKey, ">", bound), compare.value(this.#markerKey, "<", MARKERS_END)];
    return (await this.#run([operation.transaction(isNewer, [], operations)], request))[0];
  }

  async #run(operations: readonly Operation[], { layout, left }: StoreRequest): Promise<[Marked, OperationResult]> {
    const answer = await this.#send(operations, left);
    requireLayout(answer[0], layout, this.name);
    return answer;
  }

  /** Returns the marker after `operations`, and the result of the first of them. */
  async #send(operations: readonly Operation[], left: TimeLeft): Promise<[Marked, OperationResult]> {
    const transaction = this.#kv.transaction().do(...operations, operation.get(this.#markerKey));
    // All requests are idempotent, and a store that was cut off for long has ended the session.
    const { results, revision } = await transaction.commit(left()).catch((error: unknown) => {
      if (error instanceof QuorateError && error.code === "SESSION_ENDED") return transaction.commit(left());
      throw error;
    });
    const [markerEntry = null] = rangeOf(results.at(-1)!).entries;
    const marker = markerEntry === null ? null : decodeMarker(markerEntry.value, revision);
    const layout = markerEntry === null ? null : ((marker ?? decodeMarker(markerEntry.value, 0))?.layout ?? null);
    const count = layout === null ? marker?.stores : 0;
    if (this.#count !== null && count !== undefined && count !== this.#count) throw wrongCountError(count, this.#count);
    if (marker?.name !== undefined && marker.name !== this.name) {
      const message = `the ring knows this cluster as "${marker.name}". Give it under that name, and only once.`;
      throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
    }
    return [{ marker, layout, markerEntry, revision }, results[0]!];
  }
}

function requireLayout({ layout, marker }: Marked, own: Layout, name: string): void {
  if (layout !== null && own.epoch > 0 && layout.origin !== own.origin) throw foreignError();
  if (layout !== null && layout.epoch > own.epoch) throw new NewerLayout(layout);
  if (marker?.isFilled !== true || own.epoch === 0) return;
  const idIn = (ids: MarkerIds = []): string | undefined => ids.find(([store]) => store === name)?.[1];
  // A founder that was refilled during the first change has a new id, but has inherited a vote.
  const mayBeFounder = marker.vote !== undefined || (idIn(own.founders.ids) ?? marker.id) === marker.id;
  if (marker.stores > 0 && !(mayBeFounder && marker.stores === own.founders.n)) throw foreignError();
  const id = idIn(own.admitted);
  if (id === undefined || id === marker.id || id === idIn(layout?.admitted)) return;
  const message = "another cluster was added under this name. Correct its address, or wipe it and run repair().";
  throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
}

function rangeOf(result: OperationResult): Extract<OperationResult, { readonly kind: "range" }> {
  if (result.kind !== "range") throw new TypeError(`read a range, and got ${result.kind}`);
  return result;
}

function recordOf({ key, value }: KvEntry): RegisterRecord {
  const record = decodeRecord(value);
  if (record !== null) return record;
  const message = `the key ${JSON.stringify(key)} was not written as a register. Save its value if you need it. Then delete it, and run repair().`;
  throw new QuorateError("BAD_COMMAND", message, { outcome: "not-applied" });
}
