import { isObject } from "@quorate/base";
import { isFacade } from "./call-state.ts";
import { contentOf, isContainer, isLeaf, objectsIn } from "./copy-value.ts";

/** Searching in text is slow, so only the last few values are looked for. */
const SEARCHED_MAX = 32;

/** All keys and values in some data, at one moment. It lets copies be recognized, whatever their shape. */
export class Trace {
  /** Without the containers. */
  readonly #parts: unknown[] = [];
  #containers = 0;
  /** The strings among the values. */
  #text = "";

  constructor(values: readonly unknown[], keys: readonly unknown[] = []) {
    for (const key of keys) this.#parts.push(key);
    for (const object of objectsIn([...keys.filter(isObject), ...values], isOpaque)) {
      if (isOpaque(object) || isLeaf(object)) continue;
      if (!Array.isArray(object)) for (const key of Object.keys(object)) this.#parts.push(key);
      for (const part of contentOf(object) as unknown[]) {
        if (isObject(part) && !isOpaque(part)) this.#containers++;
        else this.#parts.push(part);
        if (typeof part === "string") this.#text += part;
      }
    }
  }

  get count(): number {
    return this.#containers + this.#parts.length;
  }

  isAsLargeAs(other: Trace): boolean {
    return this.count === other.count && this.#text.length === other.#text.length;
  }

  sharesPartWith(other: Trace): boolean {
    const own = new Set(this.#parts.filter((part) => part !== undefined && part !== null && typeof part !== "boolean"));
    return other.#parts.some((part) => own.has(part));
  }

  /** Whether it has a key or value of `other`, also within a string. */
  mentions(other: Trace): boolean {
    const text = this.#text.toLowerCase();
    const isInText = (part: unknown): boolean =>
      (typeof part === "string" || typeof part === "number") && text.includes(String(part).toLowerCase());
    return this.sharesPartWith(other) || other.#parts.slice(-SEARCHED_MAX).some(isInText);
  }
}

/** The parts of a state, and the instances of classes. */
export function isOpaque(object: object): boolean {
  return isFacade(object) || !isContainer(object);
}
