import type { Entry } from "../entry.ts";
import { must } from "../invariants.ts";

const INITIAL_CAPACITY = 16;

/**
 * The entries of the latest slots, in a ring buffer indexed by slot. A slot may have no entry. The
 * buffer doubles when it is full and never shrinks.
 *
 * To keep the buffer small, a node accepts entries only for `slotsAheadMax` slots above the last
 * slot that it knows to be chosen. It drops entries after it has applied them.
 */
export class SlotWindow {
  /** Lowest slot that can have an entry. The entries below it were dropped. */
  firstSlot: number;
  /** Highest slot ever set or dropped; `firstSlot` − 1 if the window is empty. */
  lastSlot: number;
  private ring: (Entry | null)[];
  private mask: number;

  constructor(first: number) {
    this.firstSlot = first;
    this.lastSlot = first - 1;
    this.ring = new Array<Entry | null>(INITIAL_CAPACITY).fill(null);
    this.mask = INITIAL_CAPACITY - 1;
  }

  get(slot: number): Entry | null {
    return slot < this.firstSlot || slot > this.lastSlot ? null : this.ring[slot & this.mask]!;
  }

  /** Stores an entry in its slot, which must be at least `firstSlot`. */
  set(entry: Entry): void {
    must(entry.slot >= this.firstSlot, "no entry returns to a slot that was dropped");
    while (entry.slot - this.firstSlot > this.mask) this.grow();
    if (entry.slot > this.lastSlot) this.lastSlot = entry.slot;
    this.ring[entry.slot & this.mask] = entry;
  }

  /** Forgets everything up to `slot`. */
  dropTo(slot: number): void {
    const end = Math.min(slot, this.lastSlot);
    for (let dropped = this.firstSlot; dropped <= end; dropped++) this.ring[dropped & this.mask] = null;
    if (slot >= this.firstSlot) this.firstSlot = slot + 1;
    if (this.lastSlot < slot) this.lastSlot = slot;
  }

  private grow(): void {
    const size = (this.mask + 1) * 2;
    const ring = new Array<Entry | null>(size).fill(null);
    for (let slot = this.firstSlot; slot <= this.lastSlot; slot++)
      ring[slot & (size - 1)] = this.ring[slot & this.mask]!;
    this.ring = ring;
    this.mask = size - 1;
  }
}
