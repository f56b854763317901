import { rounded } from "./rounded.ts";
import { sum } from "./sum.ts";

/**
 * Returns how far chance may have moved a ratio, in percent: twice the standard error of the logarithms of `ratios`, each of
 * which comes from one pair of turns. That is about a 95 % confidence interval. NaN for fewer than two pairs.
 */
export function spreadPercentOf(ratios: readonly number[]): number {
  const logs = ratios.map((ratio) => Math.log(ratio)).filter((log) => Number.isFinite(log));
  if (logs.length < 2) return NaN;
  const mean = sum(logs) / logs.length;
  const variance = sum(logs.map((log) => (log - mean) ** 2)) / (logs.length - 1);
  return rounded(100 * Math.expm1(2 * Math.sqrt(variance / logs.length)));
}
