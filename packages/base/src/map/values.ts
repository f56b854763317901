/**
 * Packs the value of a `PersistentMap`. A number stays as it is. Any other value becomes its CBOR, in a string with one
 * character for each byte, which takes less memory than the object or a `Uint8Array`.
 *
 * Two versions of a map therefore never share an object. If they did, `===` would give another answer after a restart.
 */
import { SizeExceeded } from "../codec.ts";
import { decodeCbor, encodePreparedAsView } from "../value/cbor.ts";
import { freezeContainer } from "../value/freeze.ts";
import { isObject, partsOf } from "../value/parts.ts";
import { prepareValue } from "../value/prepare.ts";
import { packBytes, unpackBytes } from "./byte-strings.ts";

export type PackedValue = number | string;

const VALUE_BYTES_MAX = 4 << 20;
/** The usual value of an index or a queue. */
const PACKED_NULL = "\xf6";

/** @throws TypeError if it cannot be encoded, or is too large. */
export function packValue(value: unknown): PackedValue {
  // The bits of NaN depend on the processor.
  if (typeof value === "number" && !Number.isNaN(value)) return value;
  if (value === null) return PACKED_NULL;
  try {
    const bytes = encodePreparedAsView(prepareValue(value, VALUE_BYTES_MAX, refuseInnerMap));
    if (bytes.length <= VALUE_BYTES_MAX) return packBytes(bytes);
  } catch (error) {
    if (!(error instanceof SizeExceeded)) throw error;
  }
  throw new TypeError(`A value of a PersistentMap has at most ${VALUE_BYTES_MAX} bytes. Divide it among several keys.`);
}

/** Returns a new copy. */
export function unpackValue(packed: PackedValue): unknown {
  if (typeof packed === "number") return packed;
  return decodeCbor(unpackBytes(packed));
}

/** Freezes a tree of objects, apart from its typed arrays, which cannot be frozen. */
export function freezeDeeply(object: object): object {
  if (ArrayBuffer.isView(object)) return object;
  for (const part of partsOf(object)) if (isObject(part)) freezeDeeply(part);
  freezeContainer(object);
  return object;
}

function refuseInnerMap(): never {
  throw new TypeError("A value of a PersistentMap cannot hold another one. Use a longer key, such as [owner, id].");
}
