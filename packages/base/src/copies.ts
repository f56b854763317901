/**
 * Lets several copies of this package work together in one process, as a production build of Next.js loads them.
 *
 * The copies may be of different releases, so the names that are given to these functions never change their meaning.
 */
import { RELEASE } from "./release.ts";

/**
 * Makes `instanceof type` true for the instances of each copy's class with this name. A subclass keeps the ordinary
 * check, unless it has a brand of its own. It also restores the name of the class, which Node prints for an uncaught error.
 *
 * @param name - is not read from the class, because bundlers rename classes. It may have a prefix, as in "sqlite.Conflict".
 */
export function brandClass(type: { readonly prototype: object }, name: string): void {
  const brand = Symbol.for(`quorate.class.${name}`);
  Object.defineProperty(type, "name", { value: name.split(".").at(-1) });
  Object.defineProperty(type.prototype, brand, { value: true });
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      if (this !== type) return Function.prototype[Symbol.hasInstance].call(this, value);
      return typeof value === "object" && value !== null && Object.getPrototypeOf(value)?.[brand] === true;
    },
  });
}

/** Returns the `value` of the first copy that has used `name`. Only for data whose shape is the same in all releases. */
export function sharedByCopies<T extends object>(name: string, value: T): T {
  const global = globalThis as Record<symbol, T | undefined>;
  const key = Symbol.for(`quorate.shared.${name}`);
  // If the global object is frozen, this has no effect, and each copy keeps its own value.
  if (global[key] === undefined) Reflect.defineProperty(global, key, { value, configurable: true });
  return global[key] ?? value;
}

/** Like `sharedByCopies`, for objects of internal classes, which only the code of the same release can use. */
export function sharedInRelease<T extends object>(name: string, value: T): T {
  return sharedByCopies(`${name}@${RELEASE}`, value);
}
