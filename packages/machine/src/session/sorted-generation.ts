/** A generation that a log has begun before version 12: a packed map, whose pages are sorted by machine and key. */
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
import type { IdempotentCall } from "../contract/idempotent-call.ts";
import type { Generation, MachineName, StoredCall } from "./generation.ts";

const callCodec = tupleCodec(checkTuple(checkNumber(0, Number.MAX_VALUE), checkText(Infinity), checkBytes(Infinity)));

export class SortedGeneration implements Generation {
  readonly firstDueMs: number;
  lastDueMs: number;
  readonly bufferBytes = 0;
  readonly isFull = false;
  readonly #calls = new MapContents();

  constructor(firstDueMs: number, lastDueMs: number) {
    this.firstDueMs = firstDueMs;
    this.lastDueMs = lastDueMs;
  }

  get bytes(): number {
    return this.#calls.bytes;
  }

  find(machine: MachineName, call: IdempotentCall): StoredCall | undefined {
    const packed = this.#calls.get(packName(machine, call));
    return packed === undefined ? undefined : callCodec.decode(unpackBytes(packed as string));
  }

  add(machine: MachineName, call: IdempotentCall, _hash: number, dueMs: number, outcome: Uint8Array): void {
    this.#calls.set(packName(machine, call), packBytes(callCodec.encode([dueMs, call.checksum, outcome])));
  }

  freeze(): Iterable<Uint8Array> {
    return this.#calls.clone().writePages();
  }

  restorePage(page: Uint8Array): void {
    this.#calls.appendPages(page);
  }
}

/** No name of a machine has an "@". */
function packName(machine: MachineName, call: IdempotentCall): string {
  return packKey(`${machine.text}@${call.key}`);
}
