/**
 * Remembers the first call with each idempotency key, for the machines of a log that have no rooms (rule 70).
 *
 * The calls of a few hours form a generation, which is one packed map. A lookup asks each generation, newest first, and
 * ignores a call whose time is over. A clock step drops a generation as a whole, once that is true of all its calls. So
 * expiry needs no index, and takes constant time.
 *
 * Invariants:
 * - Only the newest generation changes, and the generations are in the order of their due times.
 * - No generation is empty.
 */
import {
  checkBytes,
  checkNumber,
  checkText,
  checkTuple,
  MapContents,
  packBytes,
  packKey,
  tupleCodec,
  unpackBytes,
} from "@quorate/base";
import { type FirstCall, type FirstCalls, KEYS_KEPT_MS } from "../contract/idempotent-call.ts";
import { type CheckedPosition, must } from "../invariants.ts";

/** A lookup then asks at most five maps, and expired calls add at most a quarter to the memory. Replays depend on it. */
const GENERATION_MS = KEYS_KEPT_MS / 4;
const EMPTY: Uint8Array = new Uint8Array(0);

interface Generation {
  /** The due times of its first and of its last call. */
  readonly firstDueMs: number;
  lastDueMs: number;
  readonly calls: MapContents;
}

const checkTimeMs = checkNumber(0, Number.MAX_VALUE);
const headCodec = tupleCodec(checkTuple(checkTimeMs, checkTimeMs));
const callCodec = tupleCodec(checkTuple(checkTimeMs, checkText(Infinity), checkBytes(Infinity)));

export class FirstCallTable {
  /** Oldest first. */
  readonly #generations: Generation[] = [];
  /** The generation whose pages `readRecord` expects. */
  #restoring: Generation | null = null;

  get generationCount(): number {
    return this.#generations.length;
  }

  get bytes(): number {
    return this.#generations.reduce((sum, { calls }) => sum + calls.bytes, 0);
  }

  /** Returns the part of this table that belongs to one machine. */
  of(machine: string): FirstCalls {
    // No name has an "@".
    const prefix = `${machine}@`;
    return {
      find: (_room, key, logTimeMs) => this.#find(packKey(prefix + key), logTimeMs),
      add: (_room, key, first, { logTimeMs }) => this.#add(packKey(prefix + key), first, logTimeMs),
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
    return encodeRecords(this.#generations.map((each) => ({ ...each, calls: each.calls.clone() })));
  }

  /** Reads the next record of `freeze`. Returns whether it has completed a generation. */
  readRecord(record: Uint8Array): boolean {
    if (this.#restoring === null) {
      const [firstDueMs, lastDueMs] = headCodec.decode(record);
      this.#restoring = { firstDueMs, lastDueMs, calls: new MapContents() };
    } else if (record.length > 0) this.#restoring.calls.appendPages(record);
    else {
      this.#generations.push(this.#restoring);
      this.#restoring = null;
    }
    return this.#restoring === null;
  }

  assertInvariants({ logTimeMs }: CheckedPosition): void {
    let earlierDueMs = -Infinity;
    for (const { firstDueMs, lastDueMs, calls } of this.#generations) {
      must(calls.size > 0, "no generation of idempotency keys is empty");
      must(earlierDueMs < firstDueMs && firstDueMs <= lastDueMs, "the generations are in the order of their due times");
      must(lastDueMs < firstDueMs + GENERATION_MS, "the calls of a generation are due within its span");
      must(lastDueMs > logTimeMs, "a generation is dropped once all its calls are due");
      earlierDueMs = lastDueMs;
    }
  }

  #find(packedKey: string, logTimeMs: number): FirstCall | undefined {
    for (let index = this.#generations.length - 1; index >= 0; index--) {
      const packed = this.#generations[index]!.calls.get(packedKey);
      if (packed === undefined) continue;
      const [dueMs, checksum, outcome] = callCodec.decode(unpackBytes(packed as string));
      return dueMs > logTimeMs ? [checksum, outcome] : undefined;
    }
    return undefined;
  }

  #add(packedKey: string, [checksum, outcome]: FirstCall, logTimeMs: number): void {
    const dueMs = Math.ceil(logTimeMs) + KEYS_KEPT_MS;
    let newest = this.#generations.at(-1);
    if (newest === undefined || dueMs >= newest.firstDueMs + GENERATION_MS) {
      newest = { firstDueMs: dueMs, lastDueMs: dueMs, calls: new MapContents() };
      this.#generations.push(newest);
    }
    newest.lastDueMs = dueMs;
    newest.calls.set(packedKey, packBytes(callCodec.encode([dueMs, checksum, outcome])));
  }
}

function* encodeRecords(generations: readonly Generation[]): Generator<Uint8Array, void> {
  for (const { firstDueMs, lastDueMs, calls } of generations) {
    yield headCodec.encode([firstDueMs, lastDueMs]);
    yield* calls.writePages();
    yield EMPTY;
  }
}
