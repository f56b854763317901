import { hasKey, positionBound, positionsOfSpan, type Span, tenantOf } from "@quorate/ranges";
import type { Segment } from "./report.ts";

/**
 * Returns the bound that divides the weight most evenly; null if all weight is in one segment.
 *
 * @param segments - in ascending order.
 * @param keepsTenants - whether to cut inside a tenant only if it has half of the weight.
 */
export function chooseCut(segments: readonly Segment[], keepsTenants: boolean): string | null {
  const total = weightOf(segments);
  let below = 0;
  const bounds = segments.map(({ from, weight }) => ({ key: from, below: (below += weight) - weight }));
  const middle = nearestToHalf(bounds, total);
  const tenant = middle === null || !keepsTenants ? null : tenantOf(middle);
  if (tenant === null || 2 * weightOf(segments.filter(({ from }) => hasKey(tenant, from))) >= total) return middle;
  const outside = [tenant.from, tenant.end].map((key) => ({
    key,
    below: weightOf(segments.filter(({ from }) => from < key)),
  }));
  return nearestToHalf(outside, total);
}

/** Returns the bound that divides the positions of ascending spans; null if they have fewer than two. */
export function chooseMiddlePosition(spans: readonly Span[]): string | null {
  const ranges = spans.map(positionsOfSpan);
  let rest = Math.floor(countPositions(spans) / 2);
  if (rest === 0) return null;
  for (const { from, end } of ranges) {
    if (rest < end - from) return positionBound(from + rest);
    rest -= end - from;
  }
  return null;
}

export function countPositions(spans: readonly Span[]): number {
  return spans.map(positionsOfSpan).reduce((sum, { from, end }) => sum + end - from, 0);
}

export function weightOf(segments: readonly Segment[]): number {
  return segments.reduce((sum, { weight }) => sum + weight, 0);
}

function nearestToHalf(bounds: readonly { key: string; below: number }[], total: number): string | null {
  const distance = ({ below }: { below: number }): number => Math.abs(2 * below - total);
  const inner = bounds.filter(({ below }) => below > 0 && below < total);
  return inner.sort((one, other) => distance(one) - distance(other))[0]?.key ?? null;
}
