import { QuorateError } from "./errors.ts";
import { type Limit, LIMIT_TABLE, type LimitPart, type LimitRows } from "./limit-table.ts";

export function defaultLimits<Limits>(...parts: readonly LimitPart[]): Limits {
  const rows = parts.flatMap((part) => Object.entries(LIMIT_TABLE[part]));
  return Object.fromEntries(rows.map(([name, limit]) => [name, limit.default])) as Limits;
}

/**
 * Checks the limits that `rows` has.
 *
 * @throws QuorateError `BAD_OPTION` for a value outside its range.
 */
export function checkLimits(rows: LimitRows, limits: object): void {
  for (const [name, limit] of Object.entries(rows)) {
    if (!(name in limits)) continue;
    const value: unknown = Reflect.get(limits, name);
    if (typeof value !== "number" || !isInRange(limit, value)) {
      const given = typeof value === "string" ? `the text "${value}"` : String(value);
      const advice = `Give ${describeRange(limit)}. The default is ${limit.default} (${limit.unit})`;
      throw new QuorateError("BAD_OPTION", `limit ${name}: no node can work with ${given}. ${advice}`, {
        outcome: "not-applied",
      });
    }
  }
}

function isInRange({ min = 0, max = Infinity, step, isPowerOfTwo }: Limit, value: number): boolean {
  if (!(value >= min && value <= max)) return false;
  if (value === Infinity) return true;
  return (step === undefined || value % step === 0) && (isPowerOfTwo !== true || (value & (value - 1)) === 0);
}

export function describeRange({ min = 0, max, step, isPowerOfTwo }: Limit): string {
  if (isPowerOfTwo === true) return "0 or a power of two";
  const range = max === undefined ? `${min} or more` : `${min} to ${max}`;
  if (step === undefined) return range;
  return step === 1 ? `${range}, a whole number` : `${range}, a multiple of ${step}`;
}
