/** The bytes of staged changes and of exports: a format number, a log time, a count, and that many keys with states. */
import { copyOf } from "@quorate/base";
import { ByteReader, ByteWriter } from "../../machine/bytes.ts";
import { readState, writeState } from "../../machine/key-row.ts";
import type { KeyState } from "../../machine/key-state.ts";

const FORMAT = 1;

/** Reused, because most lists are far smaller than a new writer. */
const smallWriter = new ByteWriter();
const SMALL_BYTES_MAX = 2048;
/** More than the numbers of a usual key take. A writer that had to grow would take several times a large export. */
const NUMBERS_BYTES = 48;

export function encodeStates(states: readonly KeyState[], logTimeMs: number): Uint8Array {
  const bytes = states.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
  const writer = bytes <= SMALL_BYTES_MAX ? smallWriter : new ByteWriter(bytes + NUMBERS_BYTES * (states.length + 1));
  writer.clear();
  writer.writeInteger(FORMAT);
  writer.writeFloat(logTimeMs);
  writer.writeInteger(states.length);
  for (const state of states) {
    writer.writeText(state.key);
    writeState(writer, state);
  }
  return copyOf(writer.getWritten(), 0, writer.length);
}

export function decodeStates(bytes: Uint8Array): { readonly states: readonly KeyState[]; readonly logTimeMs: number } {
  // The `slice` of a Buffer would make each value a view that keeps all bytes in memory.
  const reader = new ByteReader(new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length));
  const format = reader.readInteger();
  if (format !== FORMAT) throw new TypeError(`keys of a keyspace have the unknown format ${format}`);
  const logTimeMs = reader.readFloat();
  const states: KeyState[] = [];
  for (let count = reader.readInteger(); count > 0; count--) states.push(readState(reader, reader.readText()));
  if (reader.position !== bytes.length) throw new TypeError("bytes follow the last key of a keyspace");
  return { states, logTimeMs };
}

/** Returns the states of a frozen store one by one, for audits. `return` releases the store, also before the first. */
export function listParts(
  states: Iterator<KeyState>,
  release: () => void,
): IterableIterator<readonly [string, Uint8Array]> {
  const end = (): IteratorReturnResult<undefined> => {
    release();
    return { done: true, value: undefined };
  };
  return {
    next() {
      const next = states.next();
      return next.done === true ? end() : { done: false, value: [next.value.key, encodeStates([next.value], 0)] };
    },
    return: end,
    [Symbol.iterator]() {
      return this;
    },
  };
}
