import { Knob } from "@quorate/base";
import { positionOf } from "@quorate/ranges";

/** The index is dropped after this many batches without a use. */
const IDLE_BATCHES_MAX = new Knob("rooms.idleBatchesMax", 10_000);

/** An index of rooms on disk takes memory that they need, so it also goes after this many sweeps without a use. */
const IDLE_SWEEPS_MAX = 20;
/** The memory of a key in the index. */
const KEY_BYTES = 70;

/** Finds the keys at a position. Only moves need that, so the index exists only for a while after each use. */
export class PositionIndex {
  readonly #keysAfter: (key: string) => Iterable<string>;
  #keys: Map<number, string[]> | null = null;
  /** The index has only the keys up to this one; null if it has all. */
  #builtTo: string | null = null;
  #size = 0;
  #idleBatches = 0;
  #idleSweeps = 0;

  /** @param keysAfter - yields the keys in order. If it throws, the next use continues where it stopped. */
  constructor(keysAfter: (key: string) => Iterable<string>) {
    this.#keysAfter = keysAfter;
  }

  get bytes(): number {
    return this.#keys === null ? 0 : this.#size * KEY_BYTES;
  }

  /** In no particular order. */
  keysAt(position: number): readonly string[] | undefined {
    this.#idleBatches = 0;
    this.#idleSweeps = 0;
    if (this.#keys === null) [this.#keys, this.#builtTo, this.#size] = [new Map(), "", 0];
    if (this.#builtTo !== null) {
      for (const key of this.#keysAfter(this.#builtTo)) this.add((this.#builtTo = key));
      this.#builtTo = null;
    }
    return this.#keys.get(position);
  }

  add(key: string): void {
    if (this.#keys === null || key > (this.#builtTo ?? key)) return;
    this.#size++;
    const position = positionOf(key);
    const keys = this.#keys.get(position);
    if (keys === undefined) this.#keys.set(position, [key]);
    else keys.push(key);
  }

  delete(key: string): void {
    if (this.#keys === null || key > (this.#builtTo ?? key)) return;
    this.#size--;
    const position = positionOf(key);
    const keys = this.#keys.get(position)!;
    if (keys.length === 1) this.#keys.delete(position);
    else keys.splice(keys.indexOf(key), 1);
  }

  endBatch(): void {
    if (this.#keys !== null && ++this.#idleBatches > IDLE_BATCHES_MAX.value) this.#keys = null;
  }

  sweep(): void {
    if (++this.#idleSweeps > IDLE_SWEEPS_MAX) this.#keys = null;
  }
}
