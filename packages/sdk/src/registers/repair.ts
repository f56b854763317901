import { Knob, QuorateError } from "@quorate/base";
import { pause } from "@quorate/client";
import type { CallOptions } from "@quorate/machine";
import type { ConnectionParts } from "../connection-parts.ts";
import { CALL_MS_MAX, type Failures, givenTwiceError, storesError } from "./quorum.ts";
import { isOlder, newestOf, type RegisterRecord } from "./record.ts";
import type { Marked, Store, StorePage, TimeLeft } from "./store.ts";

/** Options of `Registers.repair`. `timeoutMs` limits each request to a store, not the whole repair. */
export interface RepairOptions extends CallOptions {
  /** The lowest W in use. The default is that of the registers. */
  readonly w?: number;
  /** Refills stores even if too few others are intact, so that acknowledged writes may be lost. */
  readonly acceptLoss?: boolean;
}

/** What a repair has done. */
export interface RepairResult {
  /** The number of keys, including deleted ones. */
  readonly keys: number;
  /** The number of values that it has sent to stores that lacked them. */
  readonly copied: number;
  /** The number of stores that were new or had lost writes, and that count now. */
  readonly refilled: number;
}

/** A call that has counted a store before it lost its data ends within this time, even on a slow clock. */
const PAUSE_MS = 1.5 * CALL_MS_MAX;
/** Small enough for stores with a low `commandBytesMax`. */
const BATCH_BYTES = new Knob("registers.batchBytes", 48 * 1024);
/** What the conditions of one write take, besides the key. */
const WRITE_OVERHEAD_BYTES = 256;

/** One run of `repair()`. A store that fails takes no further part. */
export class Repair {
  readonly #name: string;
  readonly #count: number;
  readonly #parts: ConnectionParts;
  readonly #options: RepairOptions;
  readonly #left: TimeLeft;
  /** The stores that take part, with their markers. */
  readonly #stores = new Map<Store, Marked>();
  readonly #failures: Failures = new Map();
  #keys = 0;
  #copied = 0;

  constructor(
    name: string,
    count: number,
    parts: ConnectionParts,
    options: RepairOptions & { readonly timeoutMs: number },
  ) {
    const { timeoutMs, signal } = options;
    this.#name = name;
    this.#count = count;
    this.#parts = parts;
    this.#options = options;
    this.#left = () => (signal === undefined ? { timeoutMs } : { timeoutMs, signal });
  }

  /** @param w - the lowest W in use. */
  async run(stores: readonly Store[], w: number): Promise<RepairResult> {
    await this.#markAll(stores);
    const unfilled = (): Store[] => [...this.#stores].filter(([, { marker }]) => !marker!.isFilled).map(([one]) => one);
    const targets = unfilled();
    // A write that a lost store has acknowledged is on W − 1 of the others.
    const needed = Math.min(this.#count - 1, this.#count - w + 1);
    const sources = (): number => [...this.#stores.keys()].filter((store) => !targets.includes(store)).length;
    const mayRefill = (isEmpty: boolean): boolean =>
      sources() >= needed || this.#options.acceptLoss === true || (isEmpty && this.#failures.size === 0);
    const isEmpty = targets.length > 0 && (await this.#readPages("")).every(([, page]) => page.records.size === 0);
    const refills = targets.length > 0 && mayRefill(isEmpty);
    const areAllNew = isEmpty && targets.length === this.#count;
    if (refills && !areAllNew) await pause(this.#parts.clock, PAUSE_MS, this.#options.signal);
    for (let after: string | null = ""; after !== null;) after = await this.#copyPage(after);
    if (targets.length > 0 && !(refills && mayRefill(areAllNew || this.#keys === 0))) {
      const what = `refilled no store: that needs ${needed} intact stores, but there are ${sources()}. Bring the others back, or accept that writes may be lost (acceptLoss, --accept-loss).`;
      throw this.#error(what);
    }
    await this.#forEach(async (store, seen) => {
      const marker = { ...seen.marker!, isFilled: true };
      const marked = await (targets.includes(store)
        ? store.replaceMarker(seen, marker, this.#left)
        : store.renewMarker(seen, this.#left));
      if (marked !== null) this.#requireSameMarker(store, marked);
    });
    if (this.#failures.size > 0) throw this.#error(`made only ${this.#stores.size} of ${this.#count} stores equal.`);
    return { keys: this.#keys, copied: this.#copied, refilled: targets.length };
  }

  /** Gives each store a marker first. If it is wiped or restored during the repair, this marker shows it. */
  async #markAll(stores: readonly Store[]): Promise<void> {
    await Promise.all(
      stores.map((store) => this.#try(store, async () => this.#stores.set(store, await store.readMarker(this.#left)))),
    );
    if ([...this.#failures.values()].some((error) => error instanceof QuorateError && error.code === "BAD_OPTION"))
      throw this.#error("changed nothing.");
    await this.#forEach(async (store, seen) => {
      const marked = seen.marker === null ? await store.beginRefill(seen, this.#parts.newId(), this.#left) : seen;
      if (marked.marker === null) throw lostAgainError();
      this.#stores.set(store, marked);
    });
    const ids = new Set<string>();
    for (const [{ index }, { marker }] of this.#stores) {
      if (ids.has(marker!.id))
        throw storesError(this.#describe("failed."), "not-applied", new Map([[index, givenTwiceError()]]));
      ids.add(marker!.id);
    }
  }

  async #readPages(after: string): Promise<[Store, StorePage][]> {
    const pages: [Store, StorePage][] = [];
    await this.#forEach(async (store) => {
      const page = await store.readPage(after, this.#left);
      this.#requireSameMarker(store, page);
      pages.push([store, page]);
    });
    return pages;
  }

  /** Makes the stores equal up to the end of the shortest page. Returns this end, or null after the last page. */
  async #copyPage(after: string): Promise<string | null> {
    const pages = new Map(await this.#readPages(after));
    const [end = null] = [...pages.values()].flatMap(({ last }) => last ?? []).sort();
    const newest = new Map<string, RegisterRecord>();
    for (const { records } of pages.values())
      for (const [key, record] of records)
        if (end === null || key <= end) newest.set(key, newestOf([newest.get(key) ?? null, record])!);
    this.#keys += newest.size;
    await this.#forEach(async (store) => {
      const { records } = pages.get(store)!;
      const missing = [...newest].filter(([key, record]) => isOlder(records.get(key) ?? null, record));
      for (const batch of batchesOf(missing)) {
        this.#requireSameMarker(store, await store.write(batch, this.#left));
        this.#copied += batch.length;
      }
    });
    return end;
  }

  #requireSameMarker(store: Store, { marker }: Marked): void {
    if (marker?.id !== this.#stores.get(store)!.marker!.id) throw lostAgainError();
  }

  async #forEach(work: (store: Store, marked: Marked) => Promise<unknown>): Promise<void> {
    await Promise.all([...this.#stores].map(([store, marked]) => this.#try(store, () => work(store, marked))));
    if (this.#options.signal?.aborted === true)
      throw new QuorateError("ABORTED", "unknown", this.#describe("was cancelled by its signal. Run it again."));
  }

  async #try(store: Store, work: () => Promise<unknown>): Promise<void> {
    try {
      await work();
    } catch (error) {
      this.#stores.delete(store);
      this.#failures.set(store.index, error);
    }
  }

  #describe(what: string): string {
    return `The repair of the registers "${this.#name}" ${what}`;
  }

  #error(what: string): QuorateError {
    return storesError(this.#describe(what), "unknown", this.#failures);
  }
}

function lostAgainError(): QuorateError {
  return new QuorateError("NO_QUORUM", "not-applied", "it was wiped or restored during the repair. Run it again.");
}

/** A record that is larger than a batch goes alone. */
function* batchesOf(records: readonly [string, RegisterRecord][]): Generator<[string, RegisterRecord][]> {
  let batch: [string, RegisterRecord][] = [];
  let batchBytes = 0;
  for (const entry of records) {
    const bytes = WRITE_OVERHEAD_BYTES + 3 * entry[0].length + entry[1].bytes.length;
    if (batch.length > 0 && batchBytes + bytes > BATCH_BYTES.value) {
      yield batch;
      [batch, batchBytes] = [[], 0];
    }
    batch.push(entry);
    batchBytes += bytes;
  }
  if (batch.length > 0) yield batch;
}
