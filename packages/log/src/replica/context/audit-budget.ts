/** A node reads about this many bytes of state per millisecond for audits: some 1 % of a core. */
const BYTES_PER_MS = 256;
/** A state that is slow to read counts as this many bytes for each millisecond, so it gets the same share of a core. */
const BYTES_PER_READING_MS = 100 * BYTES_PER_MS;
/** The messages and entries of an audit cost about as much as reading this many bytes. */
const AUDIT_BYTES = 8 << 10;
const PERIOD_MS_MIN = 1_000;
/** A small group may be audited this many times in a row, unless the node has very many groups. */
const BURST = 4;
const BURST_BYTES_MAX = 2 << 20;

/** Limits the time that all groups of a node together spend on audits. */
export class AuditBudget {
  readonly #costs = new Map<number, number>();
  #total = 0;

  /**
   * @param bytes - the size of the states that the group audits often.
   * @param ms - how long it takes to read them.
   */
  set(group: number, bytes: number, ms: number = 0): void {
    const cost = AUDIT_BYTES + Math.max(bytes, Math.round(ms * BYTES_PER_READING_MS));
    this.remove(group);
    this.#costs.set(group, cost);
    this.#total += cost;
  }

  remove(group: number): void {
    this.#total -= this.#costs.get(group) ?? 0;
    this.#costs.delete(group);
  }

  /** The mean time between two audits of a group. A large group does not slow down the small ones. */
  periodMs(group: number): number {
    return Math.max(PERIOD_MS_MIN, this.#roundBytes(group) / BYTES_PER_MS);
  }

  burst(group: number): number {
    return this.#roundBytes(group) <= BURST_BYTES_MAX && this.#costs.get(group)! <= BURST_BYTES_MAX / 32 ? BURST : 1;
  }

  #roundBytes(group: number): number {
    return Math.min(this.#total, this.#costs.size * (this.#costs.get(group) ?? 0));
  }
}
