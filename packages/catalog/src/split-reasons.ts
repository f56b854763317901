/** Why a group is split, and how the catalog stores that in an order. Stored orders have these words, so they never change. */

const ENDINGS = { size: "too large", load: "too busy", tail: "filling up at its end" } as const;
const SPREADS_LEADERS = "the leaders are busier than the other nodes";

/** The values of an order's `reason`. */
export type StoredSplitReason = keyof typeof ENDINGS;

export type SplitReason = StoredSplitReason | "leaders";

export const STORED_SPLIT_REASONS = /* @__PURE__ */ Object.keys(ENDINGS) as readonly StoredSplitReason[];

interface StoredReason {
  readonly why: string;
  readonly reason?: StoredSplitReason;
}

/** Returns the fields of an order to split `group`. */
export function encodeSplitReason(group: number, reason: SplitReason): StoredReason {
  if (reason === "leaders") return { why: SPREADS_LEADERS, reason: "load" };
  return { why: `group ${group} is ${ENDINGS[reason]}`, reason };
}

/** Returns null for the orders of merges and of operators. Before version 3, the catalog stores only `why`. */
export function splitReasonOf({ why, reason }: StoredReason): SplitReason | null {
  if (why === SPREADS_LEADERS) return "leaders";
  return reason ?? STORED_SPLIT_REASONS.find((each) => why.endsWith(ENDINGS[each])) ?? null;
}
