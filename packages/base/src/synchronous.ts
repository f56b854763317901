/** A step ends when the machine returns, so no function of a machine may be asynchronous. */
import { QuorateError } from "./errors.ts";

/**
 * Checks the functions `names` of `owner`, which belongs to `machine`.
 *
 * @throws QuorateError `BAD_OPTION` if one of them is `async` or a generator.
 */
export function refuseAsync<T extends object>(machine: string, owner: T, names: readonly (keyof T & string)[]): void {
  for (const name of names) {
    const kind = Object.prototype.toString.call(owner[name]);
    if (!/^\[object (Async|Generator|AsyncGenerator)Function\]$/.test(kind)) continue;
    const what = kind.includes("Async") ? "an async function" : "a generator";
    const words = `Defining machine "${machine}": "${name}" is ${what}. It must return its result at once. Do I/O before the call, and put what you read into the command.`;
    throw new QuorateError("BAD_OPTION", words, { outcome: "not-applied", detail: { machine, function: name } });
  }
}

export function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof value === "object" && value !== null && typeof (value as { then?: unknown }).then === "function";
}

/**
 * Returns `value`. If it is a promise, its rejection no longer ends the process: every replica would
 * end, and again at each replay of the log.
 */
export function ignoreRejection<T>(value: T): T {
  // Other thenables, such as query builders, start their work when `then` is called.
  if (isThenable(value) && Object.prototype.toString.call(value) === "[object Promise]")
    value.then(undefined, () => undefined);
  return value;
}

/** Returns `value`, which the function `name` returned. Throws a TypeError if it is a promise. */
export function requireSynchronous<T>(name: string, value: T): T {
  if (!isThenable(value)) return value;
  ignoreRejection(value);
  throw new TypeError(`"${name}" returned a promise. It must return its result at once.`);
}
