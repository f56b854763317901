/**
 * Stands for a value that cbor-x would not encode exactly: −0, NaN or a `Date`. cbor-x writes −0 as
 * 0, and NaN with bits that depend on the processor. It writes a `Date` as a number of seconds,
 * which is not exact for distant years.
 */
export class SpecialValue {
  /**
   * `false` stands for −0, and `true` for NaN. A number stands for the `Date` with this
   * `getTime()`.
   */
  readonly content: boolean | number;

  constructor(value: number | Date) {
    this.content = typeof value === "number" ? Number.isNaN(value) : value.getTime();
  }
}

/**
 * Returns whether `prototype` is `Date.prototype`. The lint rules forbid `Date` in this package,
 * because machines must not read the clock. This file is an exception: it only converts dates from
 * and to numbers.
 */
export function isDatePrototype(prototype: unknown): boolean {
  return prototype === Date.prototype;
}

export function copyDate(date: Date): Date {
  return new Date(date.getTime());
}

/** Returns the value that `content` stands for. */
export function decodeSpecialValue(content: unknown): number | Date {
  if (typeof content === "number") return new Date(content);
  return content === true ? Number.NaN : -0;
}

export function prepareNumber(value: number): number | SpecialValue {
  return Number.isNaN(value) || Object.is(value, -0) ? new SpecialValue(value) : value;
}
