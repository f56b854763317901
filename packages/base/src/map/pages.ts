/**
 * Encodes the entries of a `PersistentMap` in pages, so that no step handles a whole map. A page is a CBOR sequence:
 *
 * 1. `[keys, numbers]`: its keys in ascending order, and for each key its value if that is a number, or else null
 * 2. the other values, one after the other. A map has these encoded already, so they are only copied.
 *
 * Where a page ends depends on the entries alone. So equal maps give equal bytes, whatever the shape of their trees.
 */
import { Knob } from "../knobs.ts";
import { decodeCbor, encodePrepared } from "../value/cbor.ts";
import { prepareNumber } from "../value/special-value.ts";
import { findValueEnds } from "../value/scan.ts";
import { ALL_KEYS, type MapContents, type PackedEntry, weighEntry } from "./contents.ts";
import { type MapKey, packKey, unpackKey } from "./keys.ts";
import { packBytes, type PackedValue, unpackBytes } from "./values.ts";

/** A page ends with the entry that reaches this weight. Audits compare the bytes, so another number needs a new log version. */
const PAGE_WEIGHT = /* @__PURE__ */ new Knob("maps.pageWeight", 16 << 10);

export function* encodePages(contents: MapContents): Generator<Uint8Array, void> {
  const weightMax = PAGE_WEIGHT.value;
  let page = new PageWriter();
  for (const [key, value] of contents.read()) {
    page.add(key, value);
    if (page.weight < weightMax) continue;
    yield page.encode();
    page = new PageWriter();
  }
  if (page.weight > 0) yield page.encode();
}

class PageWriter {
  weight = 0;
  readonly #keys: MapKey[] = [];
  readonly #numbers: unknown[] = [];
  readonly #others: string[] = [];

  add(key: string, value: PackedValue): void {
    this.weight += weighEntry(key, value);
    this.#keys.push(unpackKey(key));
    this.#numbers.push(typeof value === "number" ? prepareNumber(value) : null);
    if (typeof value === "string") this.#others.push(value);
  }

  encode(): Uint8Array {
    const head = encodePrepared([this.#keys, this.#numbers]);
    const others = this.#others.join("");
    const bytes = new Uint8Array(head.length + others.length);
    bytes.set(head);
    unpackBytes(others, bytes, head.length);
    return bytes;
  }
}

/**
 * Adds the entries of one or more pages to `contents`, which shares no memory with `bytes` afterwards.
 *
 * @throws TypeError if the bytes are invalid, or a key is not above all earlier ones.
 */
export function decodePages(bytes: Uint8Array, contents: MapContents): void {
  const ends = findValueEnds(bytes);
  let taken = 0;
  const takeItem = (): Uint8Array => {
    if (taken === ends.length) throw badPage("a value is missing");
    return bytes.subarray(taken === 0 ? 0 : ends[taken - 1], ends[taken++]);
  };
  let lastKey = contents.read({ ...ALL_KEYS, descending: true }).next().value?.[0] ?? "";
  while (taken < ends.length) {
    const [keys, numbers] = checkHead(decodeCbor(takeItem()));
    const entries: PackedEntry[] = [];
    for (let index = 0; index < keys.length; index++) {
      const key = packKey(keys[index]);
      if (key <= lastKey) throw badPage("its keys are out of order");
      entries.push([key, numbers[index] ?? packBytes(takeItem())]);
      lastKey = key;
    }
    contents.append(entries);
  }
}

function checkHead(head: unknown): readonly [keys: readonly unknown[], numbers: readonly (number | null)[]] {
  const [keys, numbers] = Array.isArray(head) ? (head as unknown[]) : [];
  if (!Array.isArray(keys) || !Array.isArray(numbers) || keys.length !== numbers.length)
    throw badPage("a page must begin with two arrays of one length");
  if (numbers.some((each) => each !== null && typeof each !== "number")) throw badPage("a number is expected");
  return [keys, numbers];
}

function badPage(what: string): TypeError {
  return new TypeError(`Cannot decode a PersistentMap: ${what}.`);
}
