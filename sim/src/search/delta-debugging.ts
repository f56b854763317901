/**
 * Delta debugging (A. Zeller, R. Hildebrandt, *Simplifying and Isolating Failure-Inducing Input*, 2002): removes ever
 * smaller groups of items from a list, as long as a run still fails without them.
 */

export interface Reduction<Item> {
  /** Returns the items of the smallest failing run so far. A removal may take more items with it than it was asked to. */
  readonly list: () => readonly Item[];
  /** Runs without `count` items from the index `from` on. Resolves to whether that run has become the smallest one. */
  readonly tryWithout: (from: number, count: number) => Promise<boolean>;
  readonly isOver: () => boolean;
  /** The size of the first groups. The default is the whole list. */
  readonly firstSize?: number;
  /** The size of the last groups. The default is 1. */
  readonly lastSize?: number;
  /** The default is "last to first", because later items depend on earlier ones. */
  readonly order?: "last to first" | "first to last";
}

export async function reduceList<Item>(reduction: Reduction<Item>): Promise<void> {
  const { list, tryWithout, isOver, firstSize = list().length, lastSize = 1, order = "last to first" } = reduction;
  for (let size = firstSize; size >= lastSize; size = Math.max(lastSize, Math.ceil(size / 2))) {
    // So many items, at the end where the pass has begun, were tried and must stay.
    for (let kept = 0; kept < list().length && !isOver();) {
      const count = Math.min(size, list().length - kept);
      const lengthBefore = list().length;
      const isAdopted = await tryWithout(order === "first to last" ? kept : lengthBefore - kept - count, count);
      // Other items may take the place of the removed ones, so a success alone does not bring the pass nearer to its end.
      if (!isAdopted || list().length >= lengthBefore) kept += count;
    }
    size = Math.min(size, list().length);
    if (size <= lastSize) return;
  }
}
