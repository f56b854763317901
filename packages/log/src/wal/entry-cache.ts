import { freeBytes } from "@quorate/base";
import { ENTRY_OVERHEAD_BYTES } from "@quorate/paxos";
import type { IndexedEntry } from "./slot-index.ts";

/** Keeps the latest durable entries of all groups, in up to `bytesMax` bytes of memory. */
export class EntryCache {
  readonly #bytesMax: number;
  #queue: IndexedEntry[] = [];
  /** Index of the oldest entry in the queue. */
  #oldestIndex = 0;
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /**
   * Adds a durable entry that still has its payload. May drop the payloads of older entries, or of
   * this one, and frees those that their replica has released.
   */
  add(indexed: IndexedEntry): void {
    this.#queue.push(indexed);
    this.#bytes += ENTRY_OVERHEAD_BYTES + indexed.payloadBytes;
    while (this.#bytes > this.#bytesMax) {
      const oldest = this.#queue[this.#oldestIndex]!;
      this.#oldestIndex += 1;
      this.#bytes -= ENTRY_OVERHEAD_BYTES + oldest.payloadBytes;
      if (oldest.user === "nobody") freeBytes(oldest.entry!.bytes);
      oldest.entry = null;
    }
    if (this.#oldestIndex > 1_024 && this.#oldestIndex * 2 > this.#queue.length) {
      this.#queue = this.#queue.slice(this.#oldestIndex);
      this.#oldestIndex = 0;
    }
  }
}
