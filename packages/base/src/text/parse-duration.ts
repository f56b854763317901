import ms, { type StringValue } from "ms";

/**
 * Parses a duration such as `500ms`, `30 s`, `5min` or `1h30m`, in any letter case. A bare number
 * is in milliseconds. Returns whole milliseconds, or null for any other text.
 */
export function durationMs(text: string): number | null {
  // The libraries that read several units at once skip what they do not know, and take `1,5h` for 15 hours.
  const parts = text.trim().split(/(?<=[a-z])\s*(?=[\d.])/iu);
  let [totalMs, lastUnitMs] = [0, Infinity];
  for (const part of parts) {
    const unit = part.replace(/^[\d.]+/u, "");
    // A part lacks its number, or is the `30` of `1h30`.
    if (unit === part || (unit === "" && parts.length > 1)) return null;
    const [partMs, unitMs]: (number | undefined)[] = [ms(part as StringValue), ms(`1${unit}` as StringValue)];
    // Units must get smaller: `1m30m` is a typing error.
    if (partMs === undefined || unitMs === undefined || unitMs >= lastUnitMs) return null;
    totalMs += partMs;
    lastUnitMs = unitMs;
  }
  if (totalMs > Number.MAX_SAFE_INTEGER) return null;
  // Never round down to 0, which often means "for ever".
  return totalMs === 0 ? 0 : Math.max(1, Math.round(totalMs));
}
