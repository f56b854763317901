const SEGMENT_BYTES_MIN = 4 << 10;
const SEGMENT_BYTES_MAX = 256 << 10;
/** A shared segment has room for this many values of the size that opened it, so little of its end is lost. */
const VALUES_PER_SEGMENT_MIN = 16;
/** Freed bytes are reclaimed once they exceed this share of the live ones. */
const WASTE_SHARE_MAX = 1 / 8;

interface Segment {
  readonly bytes: Uint8Array;
  readonly values: StoredBytes[];
  usedBytes: number;
  liveBytes: number;
}

/** One value in a {@link ByteArena}. The arena may move it, but never changes its content. */
export interface StoredBytes {
  segment: Segment;
  offset: number;
  readonly length: number;
  isLive: boolean;
}

/** Returns a view of a value, which is valid until the arena next changes. */
export function viewOf({ segment, offset, length }: StoredBytes): Uint8Array {
  return segment.bytes.subarray(offset, offset + length);
}

/**
 * Stores many byte strings outside of the JavaScript heap. A `Uint8Array` for each would cost some
 * 300 bytes more. Values are appended to a segment; when too much was freed, the live values of the
 * emptiest segment are appended again.
 */
export class ByteArena {
  /** While this is above 0, freed values stay readable, because no segment is reused. */
  readers = 0;
  readonly #usage: { bytes: number };
  /** The shared segments, except `#head`. */
  readonly #sealed = new Set<Segment>();
  #head: Segment = createSegment(new Uint8Array(0));
  /** Reused for the next head: each new buffer brings the next full garbage collection closer. */
  #spare: Uint8Array | null = null;
  #sealedBytes = 0;
  #sealedLiveBytes = 0;

  /** @param usage - the arena keeps the size of its buffers in `bytes`. */
  constructor(usage: { bytes: number }) {
    this.#usage = usage;
  }

  /** Stores a copy of `bytes`. */
  add(bytes: Uint8Array): StoredBytes {
    const { length } = bytes;
    const segment = isShared(length) ? this.#headFor(length) : createSegment(this.#allocate(length));
    const value = { segment, offset: append(segment, bytes), length, isLive: true };
    segment.values.push(value);
    return value;
  }

  free(value: StoredBytes): void {
    const { segment, length } = value;
    value.isLive = false;
    segment.liveBytes -= length;
    if (!isShared(length)) this.#usage.bytes -= length;
    else if (segment !== this.#head) this.#sealedLiveBytes -= length;
  }

  /** Empties one segment if too much was freed. Call it once for each `free`. It may allocate, and so throw. */
  reclaim(): void {
    if (this.#sealedBytes <= this.#sealedLiveBytes * (1 + WASTE_SHARE_MAX)) return;
    let emptiest = this.#head;
    let lowestShare = Infinity;
    for (const segment of this.#sealed) {
      const share = segment.liveBytes / segment.bytes.length;
      if (share >= lowestShare) continue;
      emptiest = segment;
      lowestShare = share;
    }
    for (const value of emptiest.values) {
      if (!value.isLive || value.segment !== emptiest) continue;
      const head = this.#headFor(value.length);
      value.offset = append(head, viewOf(value));
      value.segment = head;
      head.values.push(value);
      emptiest.liveBytes -= value.length;
      this.#sealedLiveBytes -= value.length;
    }
    this.#sealed.delete(emptiest);
    this.#sealedBytes -= emptiest.bytes.length;
    if (this.readers === 0 && this.#spare === null) this.#spare = emptiest.bytes;
    else this.#usage.bytes -= emptiest.bytes.length;
  }

  #headFor(length: number): Segment {
    const full = this.#head;
    if (full.usedBytes + length <= full.bytes.length) return full;
    // Segments grow with the arena: a node may have thousands of arenas that are almost empty.
    const wanted = Math.max(SEGMENT_BYTES_MIN, length * VALUES_PER_SEGMENT_MIN, this.#sealedLiveBytes / 64);
    const size = Math.min(SEGMENT_BYTES_MAX, 2 ** Math.ceil(Math.log2(wanted)));
    const spare = this.#spare;
    this.#head = createSegment(spare?.length === size ? spare : this.#allocate(size));
    if (spare !== null && spare.length !== size) this.#usage.bytes -= spare.length;
    this.#spare = null;
    if (full.bytes.length > 0) this.#sealed.add(full);
    this.#sealedBytes += full.bytes.length;
    this.#sealedLiveBytes += full.liveBytes;
    return this.#head;
  }

  #allocate(size: number): Uint8Array {
    const bytes = new Uint8Array(size);
    this.#usage.bytes += size;
    return bytes;
  }
}

/** A larger value gets a segment of its own, which the garbage collector frees. */
function isShared(length: number): boolean {
  return length * VALUES_PER_SEGMENT_MIN <= SEGMENT_BYTES_MAX;
}

function createSegment(bytes: Uint8Array): Segment {
  return { bytes, values: [], usedBytes: 0, liveBytes: 0 };
}

/** Returns the offset of the copy. */
function append(segment: Segment, bytes: Uint8Array): number {
  const offset = segment.usedBytes;
  segment.bytes.set(bytes, offset);
  segment.usedBytes += bytes.length;
  segment.liveBytes += bytes.length;
  return offset;
}
