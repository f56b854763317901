/** A replica keeps at most this many. More changes of the leader between two audits lose the oldest. */
const TERMS_MAX = 100;

/** Remembers which node has proposed the applied batches, and so has answered their callers (stop rule 4). */
export class Terms {
  /** In ascending order of slots. Each lasts until the next begins. */
  readonly #terms: { readonly slotFrom: number; readonly node: number }[] = [];
  #lastNode = 0;

  add(slot: number, node: number): void {
    if (node === this.#lastNode) return;
    this.#lastNode = node;
    if (this.#terms.push({ slotFrom: slot, node }) > TERMS_MAX) this.#terms.shift();
  }

  /** Returns 0 if that is not known. */
  findProposer(slot: number): number {
    return this.#terms.findLast(({ slotFrom }) => slotFrom <= slot)?.node ?? 0;
  }

  /** Whether `node` has proposed a batch above `slotAfter`, up to `slotTo`. */
  hasProposed(node: number, slotAfter: number, slotTo: number): boolean {
    return this.#terms.some((term, index) => {
      const lastSlot = Math.min(slotTo, (this.#terms[index + 1]?.slotFrom ?? Infinity) - 1);
      return term.node === node && Math.max(term.slotFrom, slotAfter + 1) <= lastSlot;
    });
  }
}
