/**
 * These functions check decoded values. Pass every value from a client or peer through one of them
 * before you use it. A function `expect…` checks one value. A function `check…` returns a check,
 * which can be combined with others: `checkTuple(checkInt(1, 9), checkText(64))`.
 */

/**
 * Returns the value as a `T`, or throws a `TypeError` that says what was expected. The result may
 * be `value` itself or a copy.
 */
export type Check<T> = (value: unknown) => T;

/** The types of the values that the checks in `T` return, as a tuple. */
export type Checked<T extends readonly Check<unknown>[]> = {
  readonly [K in keyof T]: T[K] extends Check<infer V> ? V : never;
};

/** Expects an integer from `from` to `to`, both included. Refuses −0. */
export function expectInt(value: unknown, from: number, to: number): number {
  if (typeof value !== "number" || !Number.isInteger(value) || value < from || value > to || Object.is(value, -0)) {
    throw expected(`an integer from ${from} to ${to}`, value);
  }
  return value;
}

/** Expects a finite number from `from` to `to`, both included. */
export function expectNumber(value: unknown, from: number, to: number): number {
  if (typeof value !== "number" || !(value >= from && value <= to) || !Number.isFinite(value)) {
    throw expected(`a number from ${from} to ${to}`, value);
  }
  return value;
}

/** Expects a string of at most `lengthMax` UTF-16 units, as `length` counts them. */
export function expectText(value: unknown, lengthMax: number): string {
  if (typeof value !== "string" || value.length > lengthMax)
    throw expected(`a string of at most ${lengthMax} characters`, value);
  return value;
}

/** Expects at most `lengthMax` bytes. By default, any length is allowed. */
export function expectBytes(value: unknown, lengthMax: number = Infinity): Uint8Array {
  if (!(value instanceof Uint8Array) || value.length > lengthMax) {
    throw expected(lengthMax === Infinity ? "bytes" : `at most ${lengthMax} bytes`, value);
  }
  return value;
}

/** Expects an array of at most `lengthMax` items. Does not check the items. */
export function expectList(value: unknown, lengthMax: number): readonly unknown[] {
  if (!Array.isArray(value) || value.length > lengthMax) throw expected(`a list of at most ${lengthMax}`, value);
  return value as readonly unknown[];
}

/** Expects an array of exactly `length` items. Does not check the items. */
export function expectTuple(value: unknown, length: number): readonly unknown[] {
  if (!Array.isArray(value) || value.length !== length) throw expected(`an array of ${length}`, value);
  return value as readonly unknown[];
}

/** Expects an object. Does not check its fields. */
export function expectObject(value: unknown): Readonly<Record<string, unknown>> {
  if (typeof value !== "object" || value === null) throw new TypeError("expected an object");
  return value as Readonly<Record<string, unknown>>;
}

/** Returns a check for an integer from `from` to `to`, both included. Refuses −0. */
export function checkInt(from: number, to: number): Check<number> {
  return (value) => expectInt(value, from, to);
}

/** Returns a check for a finite number from `from` to `to`, both included. */
export function checkNumber(from: number, to: number): Check<number> {
  return (value) => expectNumber(value, from, to);
}

/** Returns a check for a string of at most `lengthMax` UTF-16 units. */
export function checkText(lengthMax: number): Check<string> {
  return (value) => expectText(value, lengthMax);
}

/** Returns a check for at most `lengthMax` bytes. */
export function checkBytes(lengthMax: number): Check<Uint8Array> {
  return (value) => expectBytes(value, lengthMax);
}

/** Accepts `true` or `false`. */
export function checkBoolean(value: unknown): boolean {
  if (typeof value !== "boolean") throw expected("true or false", value);
  return value;
}

/** Accepts only `null`. */
export function checkNull(value: unknown): null {
  if (value !== null) throw expected("null", value);
  return null;
}

/** Returns a check for one of the values `allowed`. */
export function checkOneOf<const T extends readonly (number | string | boolean)[]>(...allowed: T): Check<T[number]> {
  return (value) => {
    if (!allowed.includes(value as T[number])) throw expected(`one of ${allowed.join(", ")}`, value);
    return value as T[number];
  };
}

/** Returns a check for `null`, or what `check` accepts. */
export function checkNullable<T>(check: Check<T>): Check<T | null> {
  return (value) => (value === null ? null : check(value));
}

/**
 * Returns a check for an array with one item for each of `checks`, in this order. The check returns
 * the array itself, or a copy if one of `checks` returned a different item.
 */
export function checkTuple<const T extends readonly Check<unknown>[]>(...checks: T): Check<Checked<T>> {
  return (value) => {
    const items = expectTuple(value, checks.length);
    let result: unknown[] | null = null;
    for (let index = 0; index < checks.length; index++) {
      const checked = checks[index]!(items[index]);
      if (checked !== items[index]) (result ??= [...items])[index] = checked;
    }
    return (result ?? items) as unknown as Checked<T>;
  };
}

/** Returns a check for an array of at most `lengthMax` items that `check` accepts. */
export function checkList<T>(check: Check<T>, lengthMax: number): Check<readonly T[]> {
  return (value) => expectList(value, lengthMax).map((item) => check(item));
}

/**
 * Returns a check for tuples of several kinds. The first item of each tuple is an integer, which
 * says the kind of the tuple. `kinds` has one check for each kind, which gets the whole tuple:
 * `checkKinds({ 1: checkTuple(checkInt(1, 1), …), 2: … })`.
 */
export function checkKinds<const T extends Readonly<Record<number, Check<unknown>>>>(
  kinds: T,
): Check<T[keyof T] extends Check<infer V> ? V : never> {
  const checks = new Map(Object.entries(kinds).map(([kind, check]) => [Number(kind), check as Check<unknown>]));
  return (value) => {
    const check = Array.isArray(value) ? checks.get(value[0] as number) : undefined;
    if (check === undefined) throw expected(`an array that begins with one of ${[...checks.keys()].join(", ")}`, value);
    return check(value) as T[keyof T] extends Check<infer V> ? V : never;
  };
}

function expected(what: string, value: unknown): TypeError {
  return new TypeError(`expected ${what}, got ${describe(value)}`);
}

function describe(value: unknown): string {
  if (value === null || value === undefined || typeof value === "boolean" || typeof value === "number")
    return String(value);
  if (typeof value === "string") return `a string of ${value.length} characters`;
  if (value instanceof Uint8Array) return `${value.length} bytes`;
  if (Array.isArray(value)) return `an array of ${value.length}`;
  return typeof value === "object" ? "an object" : `a ${typeof value}`;
}
