const SEGMENT_BYTES_MIN = 4 << 10;
const SEGMENT_BYTES_MAX = 256 << 10;
/** A shared segment has room for this many values of the size that opened it, so little of its end is lost. */
const VALUES_PER_SEGMENT_MIN = 16;
/** Freed bytes are reclaimed once they exceed this share of the live ones. */
const WASTE_SHARE_MAX = 1 / 8;
/** Each value follows its handle and its length (u32 each). */
const PREFIX_BYTES = 8;
/** Values take a multiple of this, so a state that changes little keeps its place. */
const ALIGNMENT = 8;
const NOWHERE = -1;

export const NO_HANDLE = -1;

export interface Segment {
  readonly id: number;
  readonly bytes: Uint8Array;
  readonly view: DataView;
  usedBytes: number;
  liveBytes: number;
}

/** Finds values by their handles. What it returns is valid until the arena next changes. */
export class ArenaView {
  /** By handle: the id of the segment times `SEGMENT_BYTES_MAX`, plus the offset of the value. */
  protected readonly places: number[];
  protected readonly segments: (Segment | null)[];

  constructor(places: number[], segments: (Segment | null)[]) {
    this.places = places;
    this.segments = segments;
  }

  segmentOf(handle: number): Segment {
    return this.segments[Math.floor(this.places[handle]! / SEGMENT_BYTES_MAX)]!;
  }

  offsetOf(handle: number): number {
    return this.places[handle]! & (SEGMENT_BYTES_MAX - 1);
  }

  lengthOf(handle: number): number {
    return this.segmentOf(handle).view.getUint32(this.offsetOf(handle) - 4, true);
  }
}

/** Releases frozen views that nobody can read any more. */
const abandonedViews = new FinalizationRegistry<() => void>((release) => release());

/**
 * Stores many byte strings outside of the JavaScript heap. Each has a number, its handle, and no
 * object that the garbage collector would have to visit. Values are appended to a segment; when too
 * much was freed, the live values of the emptiest segment are appended again.
 */
export class ByteArena extends ArenaView {
  readonly #usage: { bytes: number };
  readonly #freeHandles: number[] = [];
  readonly #freeSegmentIds: number[] = [];
  /** The shared segments, except `#head`. */
  readonly #sealed = new Set<Segment>();
  #head: Segment | null = null;
  /** Reused for the next head: each new buffer brings the next full garbage collection closer. */
  #spare: Uint8Array | null = null;
  #sealedBytes = 0;
  #sealedLiveBytes = 0;
  #frozenViews = 0;

  /** @param usage - the arena keeps the size of its buffers in `bytes`. */
  constructor(usage: { bytes: number }) {
    super([], []);
    this.#usage = usage;
  }

  /** While a frozen view is open, no byte is overwritten. */
  get isFrozen(): boolean {
    return this.#frozenViews > 0;
  }

  /** The part of its buffers that no value takes. */
  get unusedBytes(): number {
    const headBytes = this.#head === null ? 0 : this.#head.bytes.length - this.#head.liveBytes;
    return headBytes + (this.#spare?.length ?? 0) + this.#sealedBytes - this.#sealedLiveBytes;
  }

  /**
   * Makes room for a value, which the caller must then write. If this throws, no value has changed.
   *
   * @param replaced - the value whose handle the new one takes over, or `NO_HANDLE`.
   * @returns the handle.
   */
  allocate(replaced: number, length: number): number {
    const size = sizeFor(length);
    if (replaced !== NO_HANDLE && !this.isFrozen && sizeFor(this.lengthOf(replaced)) === size) {
      this.segmentOf(replaced).view.setUint32(this.offsetOf(replaced) - 4, length, true);
      return replaced;
    }
    this.#reclaim();
    const segment = this.#segmentFor(size);
    if (replaced !== NO_HANDLE) this.#vacate(replaced);
    const handle = replaced === NO_HANDLE ? (this.#freeHandles.pop() ?? this.places.length) : replaced;
    this.#append(segment, handle, length);
    return handle;
  }

  /** Must be called before a part of a value is overwritten. If this throws, no value has changed. */
  unshare(handle: number): void {
    if (!this.isFrozen) return;
    this.#reclaim();
    this.#move(handle);
  }

  /** If this throws, no value has changed. */
  free(handle: number): void {
    this.#reclaim();
    this.#vacate(handle);
    this.places[handle] = NOWHERE;
    this.#freeHandles.push(handle);
  }

  /** Keeps the present values readable until `release`. Copies 8 bytes for each. */
  freeze(): { readonly view: ArenaView; readonly release: () => void } {
    const view = new ArenaView(this.places.slice(), this.segments.slice());
    const release = ByteArena.#countView(this);
    abandonedViews.register(view, release);
    return { view, release };
  }

  /** Returns the function that ends the view, however often it is called. */
  static #countView(arena: ByteArena | null): () => void {
    arena!.#frozenViews += 1;
    return () => {
      if (arena !== null) arena.#frozenViews -= 1;
      arena = null;
    };
  }

  /** Empties one segment if too much was freed. */
  #reclaim(): void {
    if (this.#sealedBytes <= this.#sealedLiveBytes * (1 + WASTE_SHARE_MAX)) return;
    let emptiest = this.#head!;
    let lowestShare = Infinity;
    for (const segment of this.#sealed) {
      const share = segment.liveBytes / segment.bytes.length;
      if (share >= lowestShare) continue;
      emptiest = segment;
      lowestShare = share;
    }
    const { id, bytes, view } = emptiest;
    for (let at = 0; emptiest.liveBytes > 0; at += sizeFor(view.getUint32(at + 4, true))) {
      const handle = view.getUint32(at, true);
      if (this.places[handle] === id * SEGMENT_BYTES_MAX + at + PREFIX_BYTES) this.#move(handle);
    }
    this.#sealed.delete(emptiest);
    this.#sealedBytes -= bytes.length;
    this.#removeSegment(emptiest);
    if (!this.isFrozen && this.#spare === null) this.#spare = bytes;
    else this.#usage.bytes -= bytes.length;
  }

  #move(handle: number): void {
    const offset = this.offsetOf(handle);
    const length = this.lengthOf(handle);
    const value = this.segmentOf(handle).bytes.subarray(offset, offset + length);
    const segment = this.#segmentFor(sizeFor(length));
    this.#vacate(handle);
    this.#append(segment, handle, length);
    segment.bytes.set(value, this.offsetOf(handle));
  }

  #append(segment: Segment, handle: number, length: number): void {
    const at = segment.usedBytes;
    segment.view.setUint32(at, handle, true);
    segment.view.setUint32(at + 4, length, true);
    segment.usedBytes += sizeFor(length);
    segment.liveBytes += sizeFor(length);
    this.places[handle] = segment.id * SEGMENT_BYTES_MAX + at + PREFIX_BYTES;
  }

  #vacate(handle: number): void {
    const segment = this.segmentOf(handle);
    const size = sizeFor(this.lengthOf(handle));
    segment.liveBytes -= size;
    if (!isShared(size)) {
      this.#usage.bytes -= size;
      this.#removeSegment(segment);
    } else if (segment !== this.#head) this.#sealedLiveBytes -= size;
  }

  /** Returns a segment that has `size` unused bytes. */
  #segmentFor(size: number): Segment {
    if (!isShared(size)) return this.#addSegment(this.#createBuffer(size));
    const full = this.#head;
    if (full !== null && full.usedBytes + size <= full.bytes.length) return full;
    // Segments grow with the arena: a node may have thousands of arenas that are almost empty.
    const wanted = Math.max(SEGMENT_BYTES_MIN, size * VALUES_PER_SEGMENT_MIN, this.#sealedLiveBytes / 64);
    const length = Math.min(SEGMENT_BYTES_MAX, 2 ** Math.ceil(Math.log2(wanted)));
    const spare = this.#spare;
    this.#head = this.#addSegment(spare?.length === length ? spare : this.#createBuffer(length));
    if (spare !== null && spare.length !== length) this.#usage.bytes -= spare.length;
    this.#spare = null;
    if (full !== null) {
      this.#sealed.add(full);
      this.#sealedBytes += full.bytes.length;
      this.#sealedLiveBytes += full.liveBytes;
    }
    return this.#head;
  }

  #createBuffer(length: number): Uint8Array {
    const bytes = new Uint8Array(length);
    this.#usage.bytes += length;
    return bytes;
  }

  #addSegment(bytes: Uint8Array): Segment {
    const id = this.#freeSegmentIds.pop() ?? this.segments.length;
    const segment = { id, bytes, view: new DataView(bytes.buffer), usedBytes: 0, liveBytes: 0 };
    this.segments[id] = segment;
    return segment;
  }

  #removeSegment({ id }: Segment): void {
    this.segments[id] = null;
    this.#freeSegmentIds.push(id);
  }
}

function sizeFor(length: number): number {
  return PREFIX_BYTES + Math.ceil(length / ALIGNMENT) * ALIGNMENT;
}

/** A larger value gets a segment of its own, which the garbage collector frees. */
function isShared(size: number): boolean {
  return size * VALUES_PER_SEGMENT_MIN <= SEGMENT_BYTES_MAX;
}
