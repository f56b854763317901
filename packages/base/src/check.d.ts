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
export declare function expectInt(value: unknown, from: number, to: number): number;
/** Expects a finite number from `from` to `to`, both included. */
export declare function expectNumber(value: unknown, from: number, to: number): number;
/** Expects a string of at most `lengthMax` UTF-16 units, as `length` counts them. */
export declare function expectText(value: unknown, lengthMax: number): string;
/** Expects at most `lengthMax` bytes. By default, any length is allowed. */
export declare function expectBytes(value: unknown, lengthMax?: number): Uint8Array;
/** Expects an array of at most `lengthMax` items. Does not check the items. */
export declare function expectList(value: unknown, lengthMax: number): readonly unknown[];
/** Expects an array of exactly `length` items. Does not check the items. */
export declare function expectTuple(value: unknown, length: number): readonly unknown[];
/** Expects an object. Does not check its fields. */
export declare function expectObject(value: unknown): Readonly<Record<string, unknown>>;
/** Returns a check for an integer from `from` to `to`, both included. Refuses −0. */
export declare function checkInt(from: number, to: number): Check<number>;
/** Returns a check for a finite number from `from` to `to`, both included. */
export declare function checkNumber(from: number, to: number): Check<number>;
/** Returns a check for a string of at most `lengthMax` UTF-16 units. */
export declare function checkText(lengthMax: number): Check<string>;
/** Returns a check for at most `lengthMax` bytes. */
export declare function checkBytes(lengthMax: number): Check<Uint8Array>;
/** Accepts `true` or `false`. */
export declare function checkBoolean(value: unknown): boolean;
/** Accepts only `null`. */
export declare function checkNull(value: unknown): null;
/** Returns a check for one of the values `allowed`. */
export declare function checkOneOf<const T extends readonly (number | string | boolean)[]>(
  ...allowed: T
): Check<T[number]>;
/** Returns a check for `null`, or what `check` accepts. */
export declare function checkNullable<T>(check: Check<T>): Check<T | null>;
/**
 * Returns a check for an array with one item for each of `checks`, in this order. The check returns
 * the array itself, or a copy if one of `checks` returned a different item.
 */
export declare function checkTuple<const T extends readonly Check<unknown>[]>(...checks: T): Check<Checked<T>>;
/** Returns a check for an array of at most `lengthMax` items that `check` accepts. */
export declare function checkList<T>(check: Check<T>, lengthMax: number): Check<readonly T[]>;
/**
 * Returns a check for tuples of several kinds. The first item of each tuple is an integer, which
 * says the kind of the tuple. `kinds` has one check for each kind, which gets the whole tuple:
 * `checkKinds({ 1: checkTuple(checkInt(1, 1), …), 2: … })`.
 */
export declare function checkKinds<const T extends Readonly<Record<number, Check<unknown>>>>(
  kinds: T,
): Check<T[keyof T] extends Check<infer V> ? V : never>;
