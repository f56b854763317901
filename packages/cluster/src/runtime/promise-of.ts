import type { Done } from "@quorate/log";

/** Returns a promise for an operation that takes a callback. */
export function promiseOf<T = void>(begin: (done: Done<T>) => void): Promise<T> {
  return new Promise((settle, reject) => begin((error, value) => (error === null ? settle(value) : reject(error))));
}
