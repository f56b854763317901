/** Finds decimal numerals that a double cannot hold, and decides which of them may be rounded. */
import { shown } from "@quorate/io/json";

/** The limit of `toPrecision`. */
const DIGITS_MAX = 100;
const HALF_A_CENT = 0.005;

/** Whether the nearest double prints as the same digits. That holds for 0.1, and for C's 0.10000000000000001. */
export function keepsDigits(numeral: string): boolean {
  const number = Number(numeral);
  if (!Number.isFinite(number)) return false;
  if (String(number) === numeral) return true;
  const digits = significantDigits(numeral);
  if (digits === significantDigits(String(number))) return true;
  return digits.length <= DIGITS_MAX && digits === significantDigits(number.toPrecision(digits.length));
}

/**
 * Whether the nearest double can stand for a numeral whose digits it does not keep. Databases print quotients and
 * doubles with surplus digits, such as 19.989999999999998436. But an amount must keep its cents, and must not become 0.
 */
export function mayRound(numeral: string): boolean {
  const size = Math.abs(Number(numeral));
  if (size === 0 || size > Number.MAX_SAFE_INTEGER) return false;
  const [, whole, fraction] = /^[+-]?(\d+)(\.\d+)$/u.exec(numeral) ?? [];
  return whole === undefined || Math.abs(size - Number(whole) - Number(fraction)) < HALF_A_CENT;
}

/**
 * Checks numerals of JSON. Returns a warning about the first one that is rounded, or null.
 *
 * @throws RangeError if one must not be rounded.
 */
export function checkNumerals(numerals: Iterable<string>): string | null {
  let warning: string | null = null;
  for (const numeral of numerals) {
    if (keepsDigits(numeral)) continue;
    if (!mayRound(numeral))
      throw new RangeError(`${shown(numeral)} would be rounded to ${Number(numeral)}. Round it, or put it into quotes`);
    warning ??= `${shown(numeral)} is rounded to ${Number(numeral)}, like any later number with more digits than a double holds. To keep all digits, put it into quotes`;
  }
  return warning;
}

/** Yields the numerals of a valid JSON text. In Node 20, `JSON.parse` does not show them to a reviver. */
export function* numeralsOfText(json: string): Generator<string> {
  let isInString = false;
  for (const [token] of json.matchAll(/\\.|"|-?\d[\d.eE+-]*/gu)) {
    if (token === '"') isInString = !isInString;
    else if (!isInString) yield token;
  }
}

function significantDigits(numeral: string): string {
  const mantissa = numeral.replace(/e.*/iu, "").replace(".", "");
  return /[1-9](?:\d*[1-9])?/u.exec(mantissa)?.[0] ?? "";
}
