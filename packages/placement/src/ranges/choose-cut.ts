import { hasKey, positionBound, positionsOfSpan, type Span, tenantOf } from "@quorate/ranges";
import type { Segment } from "./report.ts";

const FILL_MAX = 0.85;

/**
 * Returns the bound that has nearest to `share` of the weight below it; null if all weight is in one segment.
 *
 * @param segments - in ascending order.
 * @param keepsTenants - whether to cut inside a tenant only if it has `share` of the weight.
 */
export function chooseCut(segments: readonly Segment[], keepsTenants: boolean, share: number = 1 / 2): string | null {
  const total = weightOf(segments);
  let below = 0;
  const bounds = segments.map(({ from, weight }) => ({ key: from, below: (below += weight) - weight }));
  const middle = nearestTo(share, bounds, total);
  const tenant = middle === null || !keepsTenants ? null : tenantOf(middle);
  if (tenant === null || weightOf(segments.filter(({ from }) => hasKey(tenant, from))) >= share * total) return middle;
  const outside = [tenant.from, tenant.end].map((key) => ({
    key,
    below: weightOf(segments.filter(({ from }) => from < key)),
  }));
  return nearestTo(share, outside, total);
}

/**
 * Returns `chooseCut`, but null unless each side gets at least half of `share`, and the lower one at most `shareMax`. A huge
 * room would move back and forth.
 */
export function chooseEvenCut(
  segments: readonly Segment[],
  keepsTenants: boolean,
  share: number,
  shareMax: number = 1,
): string | null {
  const total = weightOf(segments);
  const isEven = (cut: string | null): boolean => {
    const below = cut === null ? 0 : weightOf(segments.filter(({ from }) => from < cut));
    return 2 * Math.min(below, total - below) >= share * total && below <= shareMax * total;
  };
  return [chooseCut(segments, keepsTenants, share), chooseCut(segments, false, share)].find(isEven) ?? null;
}

/**
 * Returns the part that a group of this size gives away: half, or less if the receiver would have to split
 * again. So no byte moves twice. The receiver keeps some room to grow.
 */
export function chooseShare(bytes: number, splitBytes: number): number {
  return 1 / Math.max(2, Math.ceil(bytes / (FILL_MAX * splitBytes)));
}

/**
 * Returns the machines from which a group gives `share` of its bytes away, each with the share of its own bytes. What
 * one machine has is often used together, so whole machines go if they are near enough, and otherwise only one is cut.
 */
export function chooseMachines(
  bytesByMachine: ReadonlyMap<string, number>,
  share: number,
): ReadonlyMap<string, number> {
  const sizes = [...bytesByMachine].filter(([, bytes]) => bytes > 0).sort(([, one], [, other]) => other - one);
  const wanted = share * sizes.reduce((sum, [, bytes]) => sum + bytes, 0);
  const whole = new Map<string, number>();
  let taken = 0;
  for (const [machine, bytes] of sizes) {
    if (taken >= wanted / 2 || taken + bytes > wanted / FILL_MAX) continue;
    whole.set(machine, 1);
    taken += bytes;
  }
  if (taken >= wanted / 2) return whole;
  const [machine, bytes] = sizes[0]!;
  return new Map([[machine, Math.min(1 / 2, wanted / bytes)]]);
}

/** Returns the bound that has `share` of the positions of ascending spans below it; null if they have too few. */
export function chooseMiddlePosition(spans: readonly Span[], share: number = 1 / 2): string | null {
  const ranges = spans.map(positionsOfSpan);
  let rest = Math.floor(countPositions(spans) * share);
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

function nearestTo(share: number, bounds: readonly { key: string; below: number }[], total: number): string | null {
  const distance = ({ below }: { below: number }): number => Math.abs(below - share * total);
  const inner = bounds.filter(({ below }) => below > 0 && below < total);
  return inner.sort((one, other) => distance(one) - distance(other))[0]?.key ?? null;
}
