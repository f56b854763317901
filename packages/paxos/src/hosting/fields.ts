/**
 * The building blocks of `codec.ts`. A frame is a format byte, one value, and the CRC-32 of both. Numbers are big-endian
 * doubles, lists and byte strings begin with their length, and the fields of a struct follow each other without names.
 */

const NUMBER_BYTES = 8;
const CHECKSUM_BYTES = 4;

const CRC_TABLE = /* @__PURE__ */ Uint32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte;
  for (let bit = 0; bit < 8; bit++) crc = (crc & 1) === 1 ? 0xedb88320 ^ (crc >>> 1) : crc >>> 1;
  return crc;
});

/** Writes and reads one type. `read` throws a RangeError for bytes that `write` cannot have produced. */
export interface Field<T> {
  readonly write: (value: T, parts: Uint8Array[]) => void;
  readonly read: (take: (length: number) => Uint8Array) => T;
}

type Fields<T> = { readonly [Name in keyof Required<T>]: Field<T[Name]> };

export const number: Field<number> = {
  write(value, parts) {
    if (!Number.isFinite(value)) throw new TypeError(`Cannot encode ${value}: a finite number is needed.`);
    const part = new Uint8Array(NUMBER_BYTES);
    viewOf(part).setFloat64(0, value);
    parts.push(part);
  },
  read(take) {
    const value = viewOf(take(NUMBER_BYTES)).getFloat64(0);
    if (!Number.isFinite(value)) throw new RangeError("a number is not finite");
    return value;
  },
};

export const byteString: Field<Uint8Array> = {
  write(value, parts) {
    // A string would be stored as zeros.
    if (!ArrayBuffer.isView(value)) throw new TypeError("Cannot encode a batch that is not a Uint8Array.");
    number.write(value.length, parts);
    parts.push(value);
  },
  // A copy, because the engine keeps entries, and the caller may reuse its buffer.
  read: (take) => new Uint8Array(take(number.read(take))),
};

/** Stores the index of the value in one byte. */
export function oneOf<const T extends string | boolean>(values: readonly T[]): Field<T> {
  return {
    write(value, parts) {
      if (!values.includes(value)) throw new TypeError(`Cannot encode ${value}: it is none of ${values.join(", ")}.`);
      parts.push(Uint8Array.of(values.indexOf(value)));
    },
    read(take) {
      const value = values[take(1)[0]!];
      if (value === undefined) throw new RangeError("a kind is unknown");
      return value;
    },
  };
}

export function list<T>(item: Field<T>): Field<readonly T[]> {
  return {
    write(values, parts) {
      number.write(values.length, parts);
      for (const value of values) item.write(value, parts);
    },
    read(take) {
      const length = number.read(take);
      const values: T[] = [];
      while (values.length < length) values.push(item.read(take));
      return values;
    },
  };
}

export function optional<T>(item: Field<T>): Field<T | undefined> {
  const items = list(item);
  return {
    write: (value, parts) => items.write(value === undefined ? [] : [value], parts),
    read: (take) => items.read(take)[0],
  };
}

export function struct<T>(fields: Fields<T>): Field<T> {
  const names = Object.keys(fields) as (keyof T)[];
  return {
    write(value, parts) {
      for (const name of names) fields[name].write(value[name], parts);
    },
    read(take) {
      const value: Partial<T> = {};
      for (const name of names) {
        const read = fields[name].read(take);
        if (read !== undefined) value[name] = read;
      }
      return value as T;
    },
  };
}

/** The compiler demands every kind of `T`, and every field of each. */
export function union<T extends { readonly kind: string }>(kinds: {
  readonly [Kind in T["kind"]]: Fields<Omit<Extract<T, { readonly kind: Kind }>, "kind">>;
}): Field<T> {
  const tag = oneOf(Object.keys(kinds));
  const bodies = new Map(Object.entries(kinds).map(([kind, fields]) => [kind, struct<T>(fields as Fields<T>)]));
  return {
    write(value, parts) {
      tag.write(value.kind, parts);
      bodies.get(value.kind)!.write(value, parts);
    },
    read(take) {
      const kind = tag.read(take);
      return { ...bodies.get(kind)!.read(take), kind };
    },
  };
}

export function encodeFrame<T>(format: number, field: Field<T>, value: T): Uint8Array {
  const parts: Uint8Array[] = [Uint8Array.of(format)];
  field.write(value, parts);
  const frame = new Uint8Array(parts.reduce((sum, part) => sum + part.length, CHECKSUM_BYTES));
  let offset = 0;
  for (const part of parts) {
    frame.set(part, offset);
    offset += part.length;
  }
  viewOf(frame).setUint32(offset, crc32(frame.subarray(0, offset)));
  return frame;
}

/** @throws RangeError if the frame is damaged, or has another format. */
export function decodeFrame<T>(format: number, field: Field<T>, frame: Uint8Array): T {
  if (!ArrayBuffer.isView(frame)) throw new TypeError("Cannot decode this value: pass a Uint8Array.");
  const end = frame.length - CHECKSUM_BYTES;
  if (end < 1 || viewOf(frame).getUint32(end) !== crc32(frame.subarray(0, end)))
    throw new RangeError("the checksum is wrong");
  if (frame[0] !== format) throw new RangeError(`the format is ${frame[0]}, and this release expects ${format}`);
  let offset = 1;
  const value = field.read((length) => {
    if (!Number.isInteger(length) || length < 0 || offset + length > end) throw new RangeError("a length is wrong");
    offset += length;
    return frame.subarray(offset - length, offset);
  });
  if (offset !== end) throw new RangeError("bytes are left over");
  return value;
}

function crc32(bytes: Uint8Array): number {
  let crc = -1;
  for (const byte of bytes) crc = CRC_TABLE[(crc ^ byte) & 0xff]! ^ (crc >>> 8);
  return ~crc >>> 0;
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
