/**
 * Remembers the first call with each idempotency key, for the machines of a log that have no rooms (rule 70).
 *
 * The calls of a few hours form a generation. A lookup asks each generation, newest first, and ignores a call whose time
 * is over. A clock step drops a generation as a whole, once that is true of all its calls. So expiry needs no index, and
 * takes constant time.
 *
 * Invariants:
 * - Only the newest generation changes, and the generations are in the order of their due times.
 * - No generation is empty.
 * - The version of the log decides the layout of a new generation, and no generation ever changes its layout. So all
 *   replicas have the same image, whichever release they run, and whenever they were restored.
 */
import { checkList, checkNumber, tupleCodec } from "@quorate/base";
import { type FirstCall, type FirstCalls, type IdempotentCall, KEYS_KEPT_MS } from "../contract/idempotent-call.ts";
import type { LogRules } from "../contract/log-rules.ts";
import { type CheckedPosition, must } from "../invariants.ts";
import type { Generation, MachineName } from "./generation.ts";
import { halfSipHash } from "./half-sip-hash.ts";
import { PagedGeneration } from "./paged-generation.ts";
import { SortedGeneration } from "./sorted-generation.ts";

/** A lookup then asks about five generations, and expired calls add at most a quarter to the memory. Replays depend on it. */
const GENERATION_MS = KEYS_KEPT_MS / 4;
/** The third item in the head of a `PagedGeneration`. That of a `SortedGeneration` has only the two due times. */
const PAGED_LAYOUT = 2;
const EMPTY: Uint8Array = new Uint8Array(0);

const headCodec = tupleCodec(checkList(checkNumber(0, Number.MAX_VALUE), 3));

export class FirstCallTable {
  readonly #log: { readonly rules: LogRules };
  readonly #seed: number;
  /** Oldest first. */
  readonly #generations: Generation[] = [];
  /** The generation whose pages `readRecord` expects. */
  #restoring: Generation | null = null;

  /** @param seed - see `ComposeOptions.seed`. */
  constructor(log: { readonly rules: LogRules }, seed: number) {
    this.#log = log;
    this.#seed = seed;
  }

  get generationCount(): number {
    return this.#generations.length;
  }

  /** The size of the calls in an image. */
  get bytes(): number {
    return this.#generations.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** The memory of the pages and their indexes, which is outside of the heap. */
  get bufferBytes(): number {
    return this.#generations.reduce((sum, { bufferBytes }) => sum + bufferBytes, 0);
  }

  /** Returns the part of this table that belongs to one machine. */
  of(name: string): FirstCalls {
    const machine = { text: name, utf8: new TextEncoder().encode(name) };
    return {
      find: (_room, call, logTimeMs) => this.#find(machine, call, logTimeMs),
      add: (_room, call, outcome, { logTimeMs }) => this.#add(machine, call, outcome, logTimeMs),
    };
  }

  dueMs(): number {
    return this.#generations.length === 0 ? Infinity : this.#generations[0]!.lastDueMs;
  }

  expire(logTimeMs: number): void {
    while (this.dueMs() <= logTimeMs) this.#generations.shift();
  }

  /** Returns the records of an image: for each generation its head, its pages, and an empty record. Takes constant time. */
  freeze(): Iterable<Uint8Array> {
    return listRecords(this.#generations.map((each) => ({ head: encodeHead(each), pages: each.freeze() })));
  }

  /**
   * Reads the next record of `freeze`, and may keep its bytes. Returns whether it has completed a generation.
   *
   * @throws TypeError if the record is damaged.
   */
  readRecord(record: Uint8Array): boolean {
    if (this.#restoring === null) this.#restoring = this.#readHead(record);
    else if (record.length > 0) this.#restoring.restorePage(record);
    else {
      this.#generations.push(this.#restoring);
      this.#restoring = null;
    }
    return this.#restoring === null;
  }

  assertInvariants({ logTimeMs }: CheckedPosition): void {
    let earlierDueMs = -Infinity;
    let mayBeSorted = true;
    for (const generation of this.#generations) {
      const { firstDueMs, lastDueMs, bytes } = generation;
      must(bytes > 0, "no generation of idempotency keys is empty");
      must(
        earlierDueMs <= firstDueMs && firstDueMs <= lastDueMs,
        "the generations are in the order of their due times",
      );
      must(lastDueMs < firstDueMs + GENERATION_MS, "the calls of a generation are due within its span");
      must(lastDueMs > logTimeMs, "a generation is dropped once all its calls are due");
      const isSorted = generation instanceof SortedGeneration;
      must(isSorted ? mayBeSorted : this.#log.rules.appendsKeysToPages, "the layout changes once, at its log version");
      earlierDueMs = lastDueMs;
      mayBeSorted = isSorted;
    }
  }

  #readHead(record: Uint8Array): Generation {
    const [firstDueMs, lastDueMs, layout] = headCodec.decode(record);
    if (firstDueMs !== undefined && lastDueMs !== undefined) {
      if (layout === undefined) return new SortedGeneration(firstDueMs, lastDueMs);
      if (layout === PAGED_LAYOUT) return new PagedGeneration(firstDueMs, lastDueMs, this.#seed);
    }
    throw new TypeError("Cannot decode idempotency keys: the head of a generation has an unknown form.");
  }

  #hash({ bytes, keyFrom, keyEnd }: IdempotentCall): number {
    return halfSipHash(this.#seed, bytes, keyFrom, keyEnd);
  }

  #find(machine: MachineName, call: IdempotentCall, logTimeMs: number): FirstCall | undefined {
    const hash = this.#hash(call);
    for (let index = this.#generations.length - 1; index >= 0; index--) {
      const stored = this.#generations[index]!.find(machine, call, hash);
      if (stored === undefined) continue;
      const [dueMs, checksum, outcome] = stored;
      return dueMs > logTimeMs ? [checksum, outcome] : undefined;
    }
    return undefined;
  }

  #add(machine: MachineName, call: IdempotentCall, outcome: Uint8Array, logTimeMs: number): void {
    const dueMs = Math.ceil(logTimeMs) + KEYS_KEPT_MS;
    const newest = this.#generations.at(-1);
    const generation = newest !== undefined && this.#isOpen(newest, dueMs) ? newest : this.#createGeneration(dueMs);
    generation.add(machine, call, this.#hash(call), dueMs, outcome);
    generation.lastDueMs = dueMs;
    if (generation !== newest) this.#generations.push(generation);
  }

  #isOpen(newest: Generation, dueMs: number): boolean {
    if (this.#log.rules.appendsKeysToPages && newest instanceof SortedGeneration) return false;
    return dueMs < newest.firstDueMs + GENERATION_MS && !newest.isFull;
  }

  #createGeneration(dueMs: number): Generation {
    if (this.#log.rules.appendsKeysToPages) return new PagedGeneration(dueMs, dueMs, this.#seed);
    return new SortedGeneration(dueMs, dueMs);
  }
}

function encodeHead(generation: Generation): Uint8Array {
  const dueTimes = [generation.firstDueMs, generation.lastDueMs];
  return headCodec.encode(generation instanceof PagedGeneration ? [...dueTimes, PAGED_LAYOUT] : dueTimes);
}

function* listRecords(
  generations: readonly { readonly head: Uint8Array; readonly pages: Iterable<Uint8Array> }[],
): Generator<Uint8Array, void> {
  for (const { head, pages } of generations) {
    yield head;
    yield* pages;
    yield EMPTY;
  }
}
