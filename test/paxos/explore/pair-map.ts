/** A map from pairs of non-negative 32-bit integers to such integers. The search spends most of its time in these lookups. */
export class PairMap {
  /** Three numbers for each slot: the pair and its value. −1 marks an empty slot. */
  private cells = new Int32Array(3 * 1_024).fill(-1);
  private mask = 1_023;
  private size = 0;

  /** Returns −1 if the pair has no value. */
  get(one: number, other: number): number {
    return this.cells[this.find(one, other) + 2]!;
  }

  /** Adds a new pair, and returns its value. */
  add(one: number, other: number, value: number): number {
    if (2 * ++this.size > this.mask) this.grow();
    this.put(one, other, value);
    return value;
  }

  private put(one: number, other: number, value: number): void {
    const at = this.find(one, other);
    this.cells[at] = one;
    this.cells[at + 1] = other;
    this.cells[at + 2] = value;
  }

  private find(one: number, other: number): number {
    const { cells, mask } = this;
    const hash = Math.imul(Math.imul(one, 0x9e3779b1) ^ other, 0x85ebca6b);
    for (let slot = (hash ^ (hash >>> 15)) & mask; ; slot = (slot + 1) & mask) {
      const at = 3 * slot;
      if (cells[at] === -1 || (cells[at] === one && cells[at + 1] === other)) return at;
    }
  }

  private grow(): void {
    const old = this.cells;
    this.cells = new Int32Array(2 * old.length).fill(-1);
    this.mask = 2 * this.mask + 1;
    for (let at = 0; at < old.length; at += 3) if (old[at] !== -1) this.put(old[at]!, old[at + 1]!, old[at + 2]!);
  }
}
