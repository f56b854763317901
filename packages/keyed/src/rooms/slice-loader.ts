import { Knob } from "@quorate/base";
import { positionOf } from "@quorate/ranges";
import type { RowTable } from "@quorate/machine";
import type { PositionIndex } from "./position-index.ts";

/** The blocks of so many rooms fit into what one piece of work may hold. */
const PREFETCHED_ROOMS = 256;
/** More than the largest slice. */
const HELD_BYTES_MAX = /* @__PURE__ */ new Knob("rows.sliceBytesMax", 12 << 20);
/** The rooms may leave the memory after this many sweeps without a use. */
const IDLE_SWEEPS_MAX = 3;

/** What a {@link SliceLoader} needs from its rooms. */
export interface LoadedRooms {
  readonly rows: RowTable;
  readonly byPosition: PositionIndex;
  get(key: string): unknown;
  prefetch(key: string): void;
}

interface Slice {
  readonly from: number;
  /** The rooms below this position are in memory, and those below `end` are on their way. */
  loadedTo: number;
  end: number;
  keys: number;
  idleSweeps: number;
}

/**
 * Reads the rooms of a slice from disk, and keeps them in memory. Each costs a block, because the files are in the order
 * of the keys. A move measures, reserves, exports and drops them, and would otherwise pay that four times.
 */
export class SliceLoader {
  readonly #rooms: LoadedRooms;
  #slice: Slice | null = null;

  constructor(rooms: LoadedRooms) {
    this.#rooms = rooms;
  }

  holds(key: string): boolean {
    if (this.#slice === null) return false;
    const position = positionOf(key);
    return this.#slice.from <= position && position < this.#slice.end;
  }

  /**
   * Loads the first rooms at some positions, and returns the position at which it has stopped. If it throws, the next
   * call for the same start continues.
   */
  load(from: number, end: number, keysMax: number, bytesMax: number): number {
    const rooms = this.#rooms;
    if (this.#slice?.from !== from) this.#slice = { from, loadedTo: from, end: from, keys: 0, idleSweeps: 0 };
    const slice = this.#slice;
    const wanted = Math.min(keysMax, Math.min(bytesMax, HELD_BYTES_MAX.value) / rooms.rows.meanRowBytes);
    slice.idleSweeps = 0;
    while (slice.loadedTo < end && slice.keys < wanted) {
      // An attempt completes the last batch before it requests more, so that it can note its progress.
      slice.end = this.prefetch(slice.loadedTo, slice.loadedTo < slice.end ? slice.end : end);
      for (; slice.loadedTo < slice.end; slice.loadedTo++) {
        const keys = rooms.byPosition.keysAt(slice.loadedTo) ?? [];
        for (const key of keys) rooms.get(key);
        slice.keys += keys.length;
      }
      rooms.rows.noteProgress();
    }
    return slice.loadedTo;
  }

  /** Requests the first rooms at some positions. Returns the first position whose rooms it has not requested. */
  prefetch(from: number, end: number): number {
    const rooms = this.#rooms;
    const countMax = Math.min(PREFETCHED_ROOMS, rooms.rows.pageRowsMax);
    let position = from;
    for (let count = 0; position < end && count < countMax; position++) {
      for (const key of rooms.byPosition.keysAt(position) ?? []) {
        rooms.prefetch(key);
        count++;
      }
    }
    return position;
  }

  sweep(): void {
    if (this.#slice !== null && ++this.#slice.idleSweeps > IDLE_SWEEPS_MAX) this.#slice = null;
  }
}
