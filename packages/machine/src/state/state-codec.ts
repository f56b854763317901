/**
 * The bytes of a sealed state. Without shared references, they are those of `encodeWithMaps`. Otherwise:
 *
 * - the byte `LINKED`, with which no CBOR value begins
 * - the number of links, in 32 bits (big-endian, as the following numbers)
 * - for each link: the index of a repeated reference, and the index of the first one
 * - the CBOR of the state, with an empty array for each repeated reference
 *
 * An index counts the objects that come before in the CBOR.
 */
import {
  countStateValues,
  decodeCbor,
  decodeValue,
  encodePreparedAsView,
  isDatePrototype,
  isObject,
  isPersistentMap,
  partsOf,
  prepareMap,
  type PrepareMap,
  prepareNumber,
  reviveMap,
  type ReviveMap,
  seal,
  sealMap,
  SpecialValue,
  withParts,
} from "@quorate/base";
import { corruptImage } from "../contract/record-image.ts";
import { expand } from "./chunked.ts";

const LINKED = 0xff;
const HEAD_BYTES = 5;
const LINK_BYTES = 8;

/** Prepares sealed values without chunks for cbor-x, and replaces each repeated reference by a link. */
export class Linker {
  readonly links: number[] = [];
  readonly #indexes = new Map<object, number>();
  readonly #prepareMap: PrepareMap;
  #count = 0;

  constructor(prepare: PrepareMap = prepareMap) {
    this.#prepareMap = prepare;
  }

  /** Returns false, and adds a link, if `object` was visited before. */
  visit(object: object): boolean {
    const first = this.#indexes.get(object);
    if (first === undefined) this.#indexes.set(object, this.#count++);
    else this.links.push(this.#count++, first);
    return first === undefined;
  }

  readonly flatten = (value: unknown): unknown => {
    if (!isObject(value)) return typeof value === "number" ? prepareNumber(value) : value;
    if (!this.visit(value)) return [];
    if (isPersistentMap(value)) return this.#prepareMap(value, Infinity);
    if (isDatePrototype(Object.getPrototypeOf(value))) return new SpecialValue(value as Date);
    const parts = partsOf(value);
    return replaceEach(parts, this.flatten) ? withParts(value, parts) : value;
  };
}

export function hasLinks(bytes: Uint8Array): boolean {
  return bytes[0] === LINKED;
}

/** Use the result at once, or copy it: it may be a view of a buffer of cbor-x. */
export function encodeSealed(state: unknown, prepare?: PrepareMap): Uint8Array {
  const { links, flatten } = new Linker(prepare);
  const tree = encodePreparedAsView(flatten(expand(state)));
  if (links.length === 0) return tree;
  const bytes = new Uint8Array(HEAD_BYTES + links.length * 4 + tree.length);
  const view = new DataView(bytes.buffer);
  view.setUint8(0, LINKED);
  view.setUint32(1, links.length / 2);
  links.forEach((index, place) => view.setUint32(HEAD_BYTES + place * 4, index));
  bytes.set(tree, bytes.length - tree.length);
  return bytes;
}

/** Returns a sealed state that shares no memory with `bytes`. */
export function decodeSealed(bytes: Uint8Array, revive: ReviveMap | null = reviveMap): unknown {
  const links = readLinks(bytes);
  const tree = links === null ? bytes : bytes.subarray(HEAD_BYTES + links.size * LINK_BYTES);
  return sealDecoded(decodeValue(tree, revive), links);
}

/** See `countStateValues`. The bytes may be malformed. */
export function countSealedValues(bytes: Uint8Array): number {
  if (!hasLinks(bytes) || bytes.length < HEAD_BYTES) return countStateValues(bytes);
  const linkCount = new DataView(bytes.buffer, bytes.byteOffset, bytes.length).getUint32(1);
  const tree = bytes.subarray(HEAD_BYTES + linkCount * LINK_BYTES);
  return tree.length === 0 ? 0 : linkCount + countStateValues(tree);
}

/** Returns the sealed items of an encoded list. The list is not frozen, because V8 reads frozen lists slowly. */
export function decodeSealedItems(bytes: Uint8Array): readonly unknown[] {
  if (hasLinks(bytes)) return partsOf(decodeSealed(bytes) as object);
  const items = decodeCbor(bytes) as unknown[];
  return items.some(isObject) ? partsOf(sealDecoded(items, null) as object) : items;
}

function sealDecoded(decoded: unknown, links: ReadonlyMap<number, number> | null): unknown {
  const objects: (object | undefined)[] = [];
  const revive = (value: unknown): unknown => {
    if (!isObject(value)) return value;
    const index = objects.push(undefined) - 1;
    const first = links?.get(index);
    if (first !== undefined) {
      if (objects[first] === undefined) throw corruptImage("a state refers to a part that it does not have");
      return objects[first];
    }
    if (isPersistentMap(value)) return (objects[index] = sealMap(value));
    const parts = partsOf(value);
    return (objects[index] = seal(replaceEach(parts, revive) ? withParts(value, parts) : value, parts));
  };
  return revive(decoded);
}

function readLinks(bytes: Uint8Array): ReadonlyMap<number, number> | null {
  if (!hasLinks(bytes)) return null;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const end = bytes.length < HEAD_BYTES ? Infinity : HEAD_BYTES + view.getUint32(1) * LINK_BYTES;
  if (end > bytes.length) throw corruptImage("a state ends too early");
  const links = new Map<number, number>();
  for (let at = HEAD_BYTES; at < end; at += LINK_BYTES) links.set(view.getUint32(at), view.getUint32(at + 4));
  return links;
}

/** Returns whether a part is different afterwards. */
function replaceEach(parts: unknown[], replace: (part: unknown) => unknown): boolean {
  let isChanged = false;
  for (let index = 0; index < parts.length; index++) {
    const part = replace(parts[index]);
    if (Object.is(part, parts[index])) continue;
    parts[index] = part;
    isChanged = true;
  }
  return isChanged;
}
