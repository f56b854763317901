/**
 * Finds options in the place of an argument, as in `next({ idempotencyKey })`. The call would ignore them.
 *
 * A caller may mean such an object as the argument. So it is refused only if the call has no options, the object has
 * nothing but options of that call, and one of them is unlikely to be data or the function takes no argument.
 */
import { QuorateError } from "@quorate/base";

/** For each option of a call: whether this value marks the object as options, whatever the function takes. */
export type OptionMarks = Readonly<Record<string, (value: unknown) => boolean>>;

const always = (): boolean => true;
const never = (): boolean => false;
const LEVELS: readonly unknown[] = ["linearizable", "lease", "session", "stale"];

export const WAIT_MARKS: OptionMarks = {
  timeoutMs: never,
  signal: (value) => Object.prototype.toString.call(value) === "[object AbortSignal]",
};
export const CALL_MARKS: OptionMarks = { ...WAIT_MARKS, idempotencyKey: always };
export const READ_MARKS: OptionMarks = { ...WAIT_MARKS, level: (value) => LEVELS.includes(value), at: never };
export const APPEND_MARKS: OptionMarks = { ...CALL_MARKS, expectedEnd: always };
export const PART_MARKS: OptionMarks = { expect: always, idempotencyKey: always };

/** Whether the function of a reducer declares no parameter after its state. One with a default value does not count. */
export function takesOnlyState(handler: { readonly length: number } | undefined): boolean {
  return handler === undefined || handler.length < 2;
}

/** Returns the options in `value` as `{ a, b }`; an empty text if it is an argument. */
export function findOptionsIn(value: unknown, marks: OptionMarks, takesNoArgument: boolean = false): string {
  if (typeof value !== "object" || value === null || Array.isArray(value) || ArrayBuffer.isView(value)) return "";
  let isMarked = false;
  for (const name in value) {
    if (!Object.hasOwn(marks, name)) return "";
    isMarked ||= takesNoArgument || marks[name]!((value as Readonly<Record<string, unknown>>)[name]);
  }
  return isMarked ? `{ ${Object.keys(value).join(", ")} }` : "";
}

/**
 * Returns the error for `method(value, options)`; null if the options are in their place.
 *
 * @param start - the call up to its argument, such as `next(`.
 */
export function findMisplacedOptions(
  start: string,
  value: unknown,
  options: unknown,
  marks: OptionMarks,
  takesNoArgument: boolean = false,
): QuorateError | null {
  const given = options === undefined ? findOptionsIn(value, marks, takesNoArgument) : "";
  if (given === "") return null;
  const advice = `Write ${start}undefined, ${given}). If that object is the argument, write ${start}${given}, {})`;
  return misplacedOptions(`${start}${given})`, advice);
}

/** Like `findMisplacedOptions`, but throws the error. */
export function refuseMisplacedOptions(...values: Parameters<typeof findMisplacedOptions>): void {
  const error = findMisplacedOptions(...values);
  if (error !== null) throw error;
}

/** For a call within `transact`, which has no options. */
export function refuseOptionsInTransaction(method: string, value: unknown): void {
  const given = findOptionsIn(value, CALL_MARKS);
  if (given === "") return;
  const advice = `Write q.transact(run, ${given}). If that object is the argument, add another field to it`;
  throw misplacedOptions(`${method}(${given})`, advice);
}

export function misplacedOptions(call: string, advice: string): QuorateError {
  const message = `${call} has options in the place of its argument, where they would be ignored. ${advice}. Nothing was sent.`;
  return new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { argument: "options" } });
}
