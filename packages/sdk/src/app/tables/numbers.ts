/**
 * Gives out the numbers of `nextNumber` for one tenant.
 *
 * Numbers have no gaps, but a program that uses them as keys must not overwrite a record, as it could after an import.
 * No program says what its numbers are for. If that matters, the transaction runs again to find out:
 * 1. The first run counts. It commits, unless it uses a record whose key is one of its numbers.
 * 2. The second run skips such numbers. If it leaves that record alone, the key came from the number, and it commits.
 * 3. Otherwise the key only happened to equal the number, so the third run counts again.
 * 4. If that run uses a taken key more often than the second did, a last run skips.
 *
 * A number that no write to the tenant follows may become a key after the commit, or may have to be free of gaps. If it is
 * taken, a run that counts is refused.
 *
 * Invariant: a run that counts commits only if a run that skipped has used the same taken keys at least as often.
 */
import { keyOfRecord, NUMBER_KEY } from "@quorate/kv";
import { keyOf } from "./record-values.ts";
import { type Reader, tableError, type Tenant } from "./tenant.ts";

/** How often a run has read or written each record, by record key. */
type Uses = ReadonlyMap<string, number>;

interface Use {
  readonly recordKey: string;
  /** 1 for the first use of this record in its run. */
  readonly count: number;
}

/** `trial` has the uses of step 2, once that has run. `suspect` is the use that ended step 1; null in step 4. */
export type Numbering =
  | { readonly kind: "count"; readonly trial: Uses | null }
  | { readonly kind: "skip"; readonly suspect: Use | null };

/** By `placeOf`. A tenant that is missing counts. */
export type Numberings = ReadonlyMap<string, Numbering>;

export const COUNTING: Numbering = { kind: "count", trial: null };
export const SKIPPING: Numbering = { kind: "skip", suspect: null };

const UNKNOWN_USE =
  "nextNumber has returned the key of a record, and the transaction does not show whether it uses the number as a key. " +
  "Store the number in this tenant in the same transaction. " +
  "Or, if the numbers may have a gap, first call nextNumber once outside a transaction, which skips the keys that are taken";

/** What the numbers need to know of their run. */
interface Records {
  readonly tenant: Tenant;
  readonly reader: Reader;
  readonly writtenKeys: readonly string[];
  bytesOf(recordKey: string): Promise<Uint8Array | null>;
  storedBytesOf(key: string): Promise<Uint8Array | null>;
}

/** Ends a run of a transaction, whose next run needs another numbering. */
export class Renumbering extends Error {
  readonly place: string;
  readonly numbering: Numbering;

  constructor(place: string, numbering: Numbering) {
    super("nextNumber has returned the key of a record. Let this error end the function of the transaction.");
    this.place = place;
    this.numbering = numbering;
  }
}

/** Names a tenant within a transaction. */
export function placeOf({ keyspace }: Tenant): string {
  return `${keyspace.name}/${keyspace.tenant}`;
}

/** Runs a transaction until its numbers fit. */
export async function withNumbering<T>(work: (numberings: Numberings) => Promise<T>): Promise<T> {
  const numberings = new Map<string, Numbering>();
  for (;;) {
    try {
      return await work(numberings);
    } catch (error) {
      if (!(error instanceof Renumbering)) throw error;
      numberings.set(error.place, error.numbering);
    }
  }
}

/** The numbers of one run. */
export class Numbers {
  readonly #records: Records;
  readonly #numbering: Numbering;
  readonly #uses = new Map<string, number>();
  /** By the record key of each number: whether this run had written that record before it got the number. */
  readonly #given = new Map<string, boolean>();
  /** The uses of these keys after the number was given. */
  readonly #suspects: Use[] = [];
  /** The record keys of the numbers that no write has followed, in ascending order. */
  #unstored: string[] = [];
  #last: Promise<number> | null = null;
  /** No stored key is a number from the last one up to this, exclusive. */
  #freeBelow = 0;

  constructor(records: Records, numbering: Numbering) {
    this.#records = records;
    this.#numbering = numbering;
  }

  next(): Promise<number> {
    this.#last = (this.#last ?? this.#readCounter()).then(async (last) => {
      const number = this.#numbering.kind === "skip" ? await this.#findFree(last + 1) : last + 1;
      const recordKey = keyOf(this.#records.tenant, number);
      this.#given.set(recordKey, this.#records.writtenKeys.includes(recordKey));
      this.#unstored.push(recordKey);
      return number;
    });
    return this.#last;
  }

  /** @param storesValue - whether it is a write that may hold the numbers so far. */
  noteUse(recordKey: string, storesValue: boolean): void {
    const count = (this.#uses.get(recordKey) ?? 0) + 1;
    this.#uses.set(recordKey, count);
    if (this.#given.has(recordKey)) this.#suspects.push({ recordKey, count });
    if (storesValue) this.#unstored = [];
  }

  /**
   * Call it before a record is shown or changed, which could fail only because its key is taken.
   *
   * @throws Renumbering
   */
  async checkUsesOf(recordKey: string): Promise<void> {
    const numbering = this.#numbering;
    if (numbering.kind === "skip" || !this.#given.has(recordKey)) return;
    const allowed = numbering.trial?.get(recordKey) ?? 0;
    const suspect = this.#suspects.findLast((use) => use.recordKey === recordKey && use.count > allowed);
    if (suspect === undefined) return;
    if (!this.#given.get(recordKey) && (await this.#records.storedBytesOf(recordKey)) === null) return;
    this.#runAgain(numbering.trial === null ? { kind: "skip", suspect } : SKIPPING);
  }

  /**
   * Returns by how much the commit raises the counter.
   *
   * @throws Renumbering
   */
  async settle(): Promise<number> {
    if (this.#last === null) return 0;
    const increase = (await this.#last) - (await this.#readCounter());
    const numbering = this.#numbering;
    if (numbering.kind === "count") {
      await Promise.all([...this.#given.keys()].map((recordKey) => this.checkUsesOf(recordKey)));
      if (await this.#isUnstoredTaken()) throw tableError(this.#records.tenant, "", UNKNOWN_USE, "REFUSED");
      return increase;
    }
    const { suspect } = numbering;
    if (suspect !== null && (this.#uses.get(suspect.recordKey) ?? 0) >= suspect.count)
      this.#runAgain({ kind: "count", trial: this.#uses });
    return increase;
  }

  #runAgain(numbering: Numbering): never {
    throw new Renumbering(placeOf(this.#records.tenant), numbering);
  }

  /** One read covers all these numbers, because a transaction has a limited number of parts. */
  async #isUnstoredTaken(): Promise<boolean> {
    const [from, last] = [this.#unstored[0], this.#unstored.at(-1)];
    if (from === undefined) return false;
    if (this.#unstored.some((recordKey) => this.#given.get(recordKey))) return true;
    const { entries } = await this.#records.reader.range({ from, end: `${last!}\0` }, { limit: 1, keysOnly: true });
    return entries.length > 0;
  }

  async #readCounter(): Promise<number> {
    const bytes = await this.#records.storedBytesOf(NUMBER_KEY);
    return bytes === null ? 0 : Number(new TextDecoder().decode(bytes));
  }

  /** Each read covers as many numbers as were given before it, so many numbers need few parts. */
  async #lookAhead(number: number): Promise<void> {
    const { tenant, reader } = this.#records;
    const end = number + this.#given.size;
    const range = { from: keyOf(tenant, number), end: keyOf(tenant, end) };
    const [first] = (await reader.range(range, { limit: 1, keysOnly: true })).entries;
    this.#freeBelow = first === undefined ? end : Number(keyOfRecord(first.key));
  }

  /** It goes on above the highest key. Counting up to there could take any number of reads. */
  async #findFree(number: number): Promise<number> {
    const records = this.#records;
    const [from, end] = [keyOf(records.tenant, number), keyOf(records.tenant, Number.MAX_SAFE_INTEGER)];
    if (number >= this.#freeBelow && this.#given.size > 0) await this.#lookAhead(number);
    if (number < this.#freeBelow && !records.writtenKeys.includes(from)) return number;
    if ((await records.bytesOf(from)) === null) return number;
    const { entries } = await records.reader.range({ from, end }, { limit: 1, descending: true, keysOnly: true });
    const taken = [...entries.map(({ key }) => key), ...records.writtenKeys.filter((key) => key >= from && key < end)];
    return Math.floor(Math.max(number, ...taken.map((key) => Number(keyOfRecord(key)) || 0))) + 1;
  }
}
