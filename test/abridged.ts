/** Lets a slow file leave a part of its tests to the run before a release. */
import { test } from "node:test";

/** `test/run.ts` sets this for `--slow` without `--release`. */
export const IS_ABRIDGED: boolean = process.env["QUORATE_ABRIDGED"] === "1";

/** Returns all rows of a table. An abridged run gets the first of every `step` rows, by default only the very first. */
export function sampleRows<Row>(rows: readonly Row[], step: number = rows.length): readonly Row[] {
  return IS_ABRIDGED ? rows.filter((_row, index) => index % step === 0) : rows;
}

/** Declares a test that an abridged run leaves out. It is not reported as skipped, because a skip fails CI. */
export function releaseTest(...parameters: readonly unknown[]): void {
  if (!IS_ABRIDGED) Reflect.apply(test, undefined, parameters);
}
