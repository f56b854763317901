/** Keeps a method from carrying data to another room through a constant that it has put into its state. */
import { contentOf, isLeaf, isSameList, objectsIn, setContent } from "./copy-value.ts";
import { freezeConstant } from "./drafts.ts";

/** Each call compares the constants, so a larger one is frozen instead. */
const PARTS_MAX = 256;

/** An object in a constant, as it was loaded. */
interface Saved {
  readonly object: object;
  readonly keys: readonly string[];
  readonly content: readonly unknown[];
  /** An empty constant may be a cache, which the code fills on purpose. */
  readonly mayBeCache: boolean;
}

const noted: unknown[] = [];

/** The bundler appends a call of this to each file of the application, with its top-level variables. */
export function noteConstants(values: readonly unknown[]): void {
  noted.push(...values);
}

export class Constants {
  #saved: readonly Saved[];

  /** Takes those that were noted. */
  constructor() {
    this.#saved = noted.splice(0).filter(isData).flatMap(save);
  }

  /**
   * Undoes the changes that a function has made to constants.
   *
   * @param state - as the function has left it, or the answer of a query.
   * @param keep - called first if `state` has one of them.
   */
  restore(state: unknown, keep: () => void): void {
    if (!this.#saved.some(hasChanged)) return;
    const [changed, inState] = [this.#saved.filter(hasChanged), objectsIn(state, false)];
    const caches = changed.filter(({ object, mayBeCache }) => mayBeCache && !inState.has(object));
    this.#saved = this.#saved.filter((each) => !caches.includes(each));
    try {
      if (changed.some(({ object }) => inState.has(object))) keep();
    } finally {
      for (const each of changed) if (!caches.includes(each)) setContent(each.object, each.keys, each.content);
    }
  }
}

/** Definitions, schemas and the objects of libraries are none. */
function isData(value: unknown): value is object {
  const seen = new Set<unknown>();
  const check = (part: unknown): boolean => {
    if (typeof part !== "object" || part === null || seen.has(part)) return typeof part !== "function";
    seen.add(part);
    if (isLeaf(part)) return true;
    const isContainer = [Object, Array, Map, Set].some(({ prototype }) => Object.getPrototypeOf(part) === prototype);
    const hasGetter = Object.values(Object.getOwnPropertyDescriptors(part)).some(({ get }) => get !== undefined);
    return isContainer && !hasGetter && contentOf(part).every(check);
  };
  return typeof value === "object" && value !== null && check(value);
}

function save(constant: object): readonly Saved[] {
  const objects = [...objectsIn(constant, false)].filter((object) => isLeaf(object) || !Object.isFrozen(object));
  const saved = objects.map((object) => ({ object, keys: keysOf(object), content: contentOf(object) }));
  if (saved.reduce((sum, { content }) => sum + content.length, 0) <= PARTS_MAX)
    return saved.map((each) => ({ ...each, mayBeCache: each.object === constant && each.content.length === 0 }));
  freezeConstant(constant);
  return [];
}

function keysOf(object: object): readonly string[] {
  return Object.getPrototypeOf(object) === Object.prototype ? Object.keys(object) : [];
}

function hasChanged({ object, keys, content }: Saved): boolean {
  return !isSameList(contentOf(object), content) || !isSameList(keysOf(object), keys);
}
