const UNITS: readonly (readonly [RegExp, number])[] = [
  [/^(?:ms|msecs?|millis|milliseconds?)$/, 1],
  [/^(?:s|secs?|seconds?)$/, 1_000],
  [/^(?:m|mins?|minutes?)$/, 60_000],
  [/^(?:h|hrs?|hours?)$/, 3_600_000],
  [/^(?:d|days?)$/, 86_400_000],
  [/^(?:w|weeks?)$/, 604_800_000],
];

const PART = /(\d+(?:\.\d+)?|\.\d+)\s*([a-z]+)\s*/gy;

/**
 * Parses a duration such as `500ms`, `30 s`, `5min` or `1h30m`, in any letter case. A bare number
 * is in milliseconds. Returns whole milliseconds, or null for any other text.
 */
export function durationMs(written: string): number | null {
  const text = written
    .trim()
    .toLowerCase()
    .replace(/^[\d.]+$/, "$&ms");
  let [totalMs, parsedLength, lastUnitMs] = [0, 0, Infinity];
  for (const [part, amount, unit] of text.matchAll(PART)) {
    const unitMs = UNITS.find(([names]) => names.test(unit!))?.[1];
    // Units must get smaller: `1m30m` is a typing error.
    if (unitMs === undefined || unitMs >= lastUnitMs) return null;
    totalMs += Number(amount) * unitMs;
    parsedLength += part.length;
    lastUnitMs = unitMs;
  }
  if (text === "" || parsedLength < text.length || totalMs > Number.MAX_SAFE_INTEGER) return null;
  // Never round down to 0, which often means "for ever".
  return totalMs === 0 ? 0 : Math.max(1, Math.round(totalMs));
}
