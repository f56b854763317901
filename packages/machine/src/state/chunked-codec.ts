/**
 * Decodes a large state lazily, so that a call to an idle room pays mostly for the entries that it uses.
 *
 * 1. `decodeChunked` walks the bytes once. Each large container becomes a `Chunked` whose chunks are still encoded.
 * 2. A chunk decodes its keys or values at their first use.
 * 3. `encodeChunked` copies the bytes of the chunks that nobody has used, and encodes the others.
 *
 * Invariants:
 * - The bytes are those of `encodeSealed`, and the expanded value is that of `decodeSealed`.
 * - A chunk that still has its bytes has given out no object. So no other part of a state can refer into it.
 * - A state with shared references takes the plain way, because its links count all objects.
 */
import {
  CborCursor,
  concatenate,
  type ContainerKind,
  encodeContainerHead,
  encodePreparedAsView,
  hasChunks,
  isKeyedKind,
  isObject,
  Knob,
} from "@quorate/base";
import {
  type Chunk,
  CHUNK_ENTRIES_MAX,
  Chunked,
  containerKindOf,
  type Entries,
  entriesOf,
  sealEntries,
} from "./chunked.ts";
import { decodeSealed, decodeSealedItems, encodeSealed, hasLinks, Linker } from "./state-codec.ts";

/** A smaller state is faster to decode at once. */
const EAGER_BYTES_MAX = /* @__PURE__ */ new Knob("rooms.eagerBytesMax", 8 << 10);

/** Returns a sealed state that may have chunks below its root. It does not validate: `bytes` must be our own encoding. */
export function decodeChunked(bytes: Uint8Array): unknown {
  if (bytes.length <= EAGER_BYTES_MAX.value || hasLinks(bytes)) return decodeSealed(bytes);
  return new Decoder(new Uint8Array(bytes)).read(true) ?? decodeSealed(bytes);
}

/** The same as `encodeSealed`, but it decodes no chunk. */
export function encodeChunked(state: object): Uint8Array {
  if (!hasChunks(state)) return encodeSealed(state);
  const encoder = new Encoder();
  encoder.write(state);
  return encoder.linker.links.length === 0 ? concatenate(encoder.pieces) : encodeSealed(state);
}

class EncodedChunk implements Chunk {
  readonly length: number;
  readonly facts: number;
  /** The entries, one after the other; null once they are decoded. */
  bytes: Uint8Array | null;
  readonly #kind: ContainerKind;
  #keys: readonly unknown[] | null = null;
  #entries: Entries | null = null;

  constructor(kind: ContainerKind, length: number, facts: number, bytes: Uint8Array) {
    this.#kind = kind;
    this.length = length;
    this.facts = facts;
    this.bytes = bytes;
  }

  get keys(): readonly unknown[] | null {
    if (!isKeyedKind(this.#kind)) return null;
    return this.#entries?.keys ?? (this.#keys ??= this.#decodeKeys());
  }

  get values(): readonly unknown[] {
    return (this.#entries ?? this.#decode()).values;
  }

  #decode(): Entries {
    this.#entries = toEntries(this.#kind, decodeItems(countItems(this.#kind, this.length), this.bytes!));
    this.bytes = null;
    return this.#entries;
  }

  #decodeKeys(): readonly unknown[] | null {
    const bytes = this.bytes!;
    const cursor = new CborCursor(bytes);
    const encodedKeys: number[] = [];
    for (let left = this.length; left > 0; left--) {
      const start = cursor.position;
      cursor.skipValue();
      for (let at = start; at < cursor.position; at++) encodedKeys.push(bytes[at]!);
      cursor.skipValue();
    }
    const keys = decodeItems(this.length, new Uint8Array(encodedKeys));
    return keys.some(isObject) ? this.#decode().keys : keys;
  }
}

class Decoder {
  readonly #bytes: Uint8Array;
  readonly #cursor: CborCursor;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#cursor = new CborCursor(bytes);
  }

  /** Moves past the next value. Returns null if that has no large container, and so is left to the plain decoder. */
  read(isRoot: boolean): object | null {
    const cursor = this.#cursor;
    const container = cursor.enterContainer();
    if (container === null) return this.#skip();
    const { kind, size } = container;
    if (size > CHUNK_ENTRIES_MAX.value && !isRoot) return this.#readChunks(kind, size);
    const items: (object | null)[] = [];
    const bounds = [cursor.position];
    for (let index = 0; index < countItems(kind, size); index++) {
      const isKey = kind === "set" || (isKeyedKind(kind) && index % 2 === 0);
      items.push(isKey ? this.#skip() : this.read(false));
      bounds.push(cursor.position);
    }
    if (items.every((item) => item === null)) return null;
    const all = items.map(
      (item, index) => item ?? decodeSealed(this.#bytes.subarray(bounds[index], bounds[index + 1])),
    );
    return sealEntries(kind, toEntries(kind, all));
  }

  #skip(): null {
    this.#cursor.skipValue();
    return null;
  }

  #readChunks(kind: ContainerKind, size: number): Chunked {
    const cursor = this.#cursor;
    const chunks: Chunk[] = [];
    for (let left = size; left > 0;) {
      const length = Math.ceil(left / Math.ceil(left / CHUNK_ENTRIES_MAX.value));
      const start = cursor.position;
      const facts = cursor.measureEntries(kind, length);
      chunks.push(new EncodedChunk(kind, length, facts, this.#bytes.subarray(start, cursor.position)));
      left -= length;
    }
    return new Chunked(kind, chunks);
  }
}

class Encoder {
  readonly linker = new Linker();
  readonly pieces: Uint8Array[] = [];

  write(container: object): void {
    if (!this.linker.visit(container)) return;
    const runs = container instanceof Chunked ? container.chunks : [entriesOf(container)];
    const size = container instanceof Chunked ? container.size : runs[0]!.values.length;
    this.pieces.push(encodeContainerHead(containerKindOf(container)!, size));
    for (const run of runs) {
      if (!(run instanceof EncodedChunk) || run.bytes === null) this.#writeEntries(run);
      else if (this.linker.visit(run)) this.pieces.push(run.bytes);
    }
  }

  #writeEntries({ keys, values }: Entries): void {
    const plain: unknown[] = [];
    const writeItem = (item: unknown): void => {
      if (isObject(item) && hasChunks(item)) {
        this.#writePlain(plain.splice(0));
        this.write(item);
      } else plain.push(this.linker.flatten(item));
    };
    for (let index = 0; index < values.length; index++) {
      if (keys !== null) writeItem(keys[index]);
      writeItem(values[index]);
    }
    this.#writePlain(plain);
  }

  #writePlain(items: readonly unknown[]): void {
    if (items.length === 0) return;
    const headLength = encodeContainerHead("list", items.length).length;
    this.pieces.push(new Uint8Array(encodePreparedAsView(items).subarray(headLength)));
  }
}

/** In CBOR, a key and its value are two items. */
function countItems(kind: ContainerKind, entries: number): number {
  return isKeyedKind(kind) ? 2 * entries : entries;
}

function toEntries(kind: ContainerKind, items: readonly unknown[]): Entries {
  if (!isKeyedKind(kind)) return { keys: null, values: items };
  return { keys: items.filter((_, index) => index % 2 === 0), values: items.filter((_, index) => index % 2 === 1) };
}

function decodeItems(count: number, bytes: Uint8Array): readonly unknown[] {
  return decodeSealedItems(concatenate([encodeContainerHead("list", count), bytes]));
}
