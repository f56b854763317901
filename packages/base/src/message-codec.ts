import { type Check, checkList, expectList, expectTuple } from "./check.ts";
import type { Codec } from "./codec.ts";
import { decodePooledTuple, decodeTuple, encodeTuple } from "./tuple-codec.ts";

/**
 * Codecs for messages, which are objects in the code and tuples in their encoded form. A tuple has
 * the values of the object in a fixed order, without their names. If the object belongs to a union,
 * the tuple begins with a number that stands for its `kind`. These numbers are stored in logs and
 * sent to clients, so a number must never get a second meaning.
 */

/** Converts one value to an item of a tuple, and back. */
export interface Conversion<T> {
  readonly encode: (value: T) => unknown;
  /** Throws `TypeError` for an item that `encode` cannot have made. */
  readonly decode: (item: unknown) => T;
  /** See {@link optionalField}. */
  readonly isOptional?: boolean;
}

/**
 * The conversion of one property of an object. If the tuple contains the value unchanged, a check
 * is enough.
 */
export type Field<T> = Check<T> | Conversion<T>;

/** One field for each property of `T`, in the order of the tuple. */
export type Fields<T> = { readonly [K in keyof T]-?: Field<T[K]> };

/** The member of the union `U` that has the kind `K`. */
export type MemberOfKind<U, K> = U extends { readonly kind: infer Kinds } ? (K extends Kinds ? U : never) : never;

/**
 * For each `kind` in the union `U`: the number that stands for this kind in a tuple, and the fields
 * of the objects of this kind.
 */
export type Kinds<U extends { readonly kind: string }> = {
  readonly [K in U["kind"]]: readonly [number: number, fields: Fields<Omit<MemberOfKind<U, K>, "kind">>];
};

/** Returns a codec that converts each value to a tuple, and encodes that tuple. */
export function messageCodec<T>({ encode, decode }: Conversion<T>): Codec<T> {
  return { encode: (value) => encodeTuple(encode(value)), decode: (bytes) => decode(decodeTuple(bytes)) };
}

/** Like `messageCodec`, for commands whose byte strings a machine stores in great numbers. See `decodePooledTuple`. */
export function pooledMessageCodec<T>({ encode, decode }: Conversion<T>): Codec<T> {
  return { encode: (value) => encodeTuple(encode(value)), decode: (bytes) => decode(decodePooledTuple(bytes)) };
}

/** Converts an object to a tuple of its properties. */
export function objectField<T extends object>(fields: Fields<T>): Conversion<T> {
  const properties = propertiesOf(fields);
  return {
    encode: (value) => itemsOf(value, properties, 0),
    decode: (value) => {
      const object = {};
      readInto(object, properties, value, 0);
      return object as T;
    },
  };
}

/** Converts the members of a union that is tagged by `kind`. */
export function unionField<U extends { readonly kind: string }>(kinds: Kinds<U>): Conversion<U> {
  const byKind = new Map<string, readonly [number: number, properties: readonly Property[]]>();
  const byNumber = new Map<unknown, readonly [kind: string, properties: readonly Property[]]>();
  for (const [kind, [number, fields]] of Object.entries<readonly [number, object]>(kinds)) {
    const properties = propertiesOf(fields);
    byKind.set(kind, [number, properties]);
    byNumber.set(number, [kind, properties]);
  }
  return {
    encode: (value) => {
      const kindEntry = byKind.get(value.kind);
      if (kindEntry === undefined)
        throw new TypeError(`Cannot encode a message: it has the unknown kind ${value.kind}.`);
      const items = itemsOf(value, kindEntry[1], 1);
      items[0] = kindEntry[0];
      return items;
    },
    decode: (value) => {
      const items = expectList(value, Infinity);
      const kindEntry = byNumber.get(items[0]);
      if (kindEntry === undefined) {
        throw new TypeError(`expected an array that begins with one of ${[...byNumber.keys()].join(", ")}`);
      }
      const [kind, properties] = kindEntry;
      const object = { kind };
      readInto(object, properties, items, 1);
      return object as unknown as U;
    },
  };
}

/** Converts a name to its number in `numbers`. */
export function nameField<const K extends string>(numbers: Readonly<Record<K, number>>): Conversion<K> {
  const names = new Map<unknown, string>(Object.entries<number>(numbers).map(([name, number]) => [number, name]));
  return {
    encode: (name) => numbers[name],
    decode: (value) => {
      const name = names.get(value);
      if (name === undefined) throw new TypeError(`expected one of ${[...names.keys()].join(", ")}`);
      return name as K;
    },
  };
}

/** Converts a list of at most `lengthMax` values. */
export function listField<T>({ encode, decode }: Conversion<T>, lengthMax: number): Conversion<readonly T[]> {
  return { encode: (values) => values.map(encode), decode: checkList(decode, lengthMax) };
}

/** Converts one of the last properties of an object, if all of these are optional. The tuple ends at the first that is missing. */
export function optionalField<T>(field: Field<T>): Conversion<T | undefined> {
  const { encode, decode } = typeof field === "function" ? { encode: (value: T) => value, decode: field } : field;
  return { encode: (value) => encode(value!), decode, isOptional: true };
}

/** One property of an object. `encode` is null if the tuple contains the value unchanged. */
interface Property {
  readonly name: string;
  readonly encode: ((value: unknown) => unknown) | null;
  readonly decode: (item: unknown) => unknown;
  readonly isOptional: boolean;
}

function propertiesOf(fields: object): readonly Property[] {
  return Object.entries(fields).map(([name, field]: [string, Field<unknown>]) =>
    typeof field === "function"
      ? { name, encode: null, decode: field, isOptional: false }
      : { name, encode: field.encode, decode: field.decode, isOptional: field.isOptional === true },
  );
}

/** Leaves the places before `from` to the caller. A growing array would allocate 17 places, however few it needs. */
function itemsOf(value: object, properties: readonly Property[], from: number): unknown[] {
  const items = new Array<unknown>(from + properties.length);
  for (let index = 0; index < properties.length; index++) {
    const { name, encode, isOptional } = properties[index]!;
    const item = (value as Record<string, unknown>)[name];
    if (item === undefined && isOptional) return items.slice(0, from + index);
    items[from + index] = encode === null ? item : encode(item);
  }
  return items;
}

function readInto(object: object, properties: readonly Property[], tuple: unknown, from: number): void {
  let count = properties.length;
  while (Array.isArray(tuple) && tuple.length < from + count && properties[count - 1]?.isOptional === true) count--;
  const items = expectTuple(tuple, from + count);
  for (let index = 0; index < count; index++) {
    const { name, decode } = properties[index]!;
    (object as Record<string, unknown>)[name] = decode(items[from + index]);
  }
}
