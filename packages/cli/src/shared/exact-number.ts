/** Finds decimal numerals that a double cannot hold. */

/** The limit of `toPrecision`. */
const DIGITS_MAX = 100;
const SHOWN_DIGITS_MAX = 40;

/** Whether the nearest double prints as the same digits. That holds for 0.1, and for C's 0.10000000000000001. */
export function keepsDigits(numeral: string): boolean {
  const number = Number(numeral);
  if (!Number.isFinite(number)) return false;
  if (String(number) === numeral) return true;
  const digits = significantDigits(numeral);
  if (digits === significantDigits(String(number))) return true;
  return digits.length <= DIGITS_MAX && digits === significantDigits(number.toPrecision(digits.length));
}

/** @throws RangeError if a numeral of JSON would be rounded. */
export function checkNumerals(numerals: Iterable<string>): void {
  for (const numeral of numerals) {
    if (!keepsDigits(numeral))
      throw new RangeError(
        `${numeral.slice(0, SHOWN_DIGITS_MAX)} would be rounded to ${Number(numeral)}. Round it, or put it into quotes`,
      );
  }
}

function significantDigits(numeral: string): string {
  const mantissa = numeral.replace(/e.*/iu, "").replace(".", "");
  return /[1-9](?:\d*[1-9])?/u.exec(mantissa)?.[0] ?? "";
}
