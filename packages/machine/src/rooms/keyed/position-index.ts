import { Knob } from "@quorate/base";
import { positionOf } from "@quorate/ranges";

/** The index is dropped after this many batches without a use. */
const IDLE_BATCHES_MAX = new Knob("rooms.idleBatchesMax", 10_000);

/** Finds the keys at a position. Only moves need that, so the index exists only for a while after each use. */
export class PositionIndex {
  readonly #allKeys: () => Iterable<string>;
  #keys: Map<number, string[]> | null = null;
  #idleBatches = 0;

  constructor(allKeys: () => Iterable<string>) {
    this.#allKeys = allKeys;
  }

  /** In no particular order. */
  keysAt(position: number): readonly string[] | undefined {
    this.#idleBatches = 0;
    if (this.#keys === null) {
      this.#keys = new Map();
      for (const key of this.#allKeys()) this.add(key);
    }
    return this.#keys.get(position);
  }

  add(key: string): void {
    if (this.#keys === null) return;
    const position = positionOf(key);
    const keys = this.#keys.get(position);
    if (keys === undefined) this.#keys.set(position, [key]);
    else keys.push(key);
  }

  delete(key: string): void {
    if (this.#keys === null) return;
    const position = positionOf(key);
    const keys = this.#keys.get(position)!;
    if (keys.length === 1) this.#keys.delete(position);
    else keys.splice(keys.indexOf(key), 1);
  }

  endBatch(): void {
    if (this.#keys !== null && ++this.#idleBatches > IDLE_BATCHES_MAX.value) this.#keys = null;
  }
}
