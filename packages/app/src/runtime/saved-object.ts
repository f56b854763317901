import { contentOf, isLeaf, isSameList, setContent } from "./copy-value.ts";

/** The shallow content of a container, date or typed array at one moment. */
export class SavedObject {
  readonly object: object;
  readonly content: ArrayLike<unknown>;
  readonly #prototype: object | null;
  readonly #keys: readonly string[];

  constructor(object: object) {
    this.object = object;
    this.content = contentOf(object);
    this.#prototype = Object.getPrototypeOf(object) as object | null;
    this.#keys = keysOf(object);
  }

  get hasChanged(): boolean {
    const { object } = this;
    if (Object.getPrototypeOf(object) !== this.#prototype) return true;
    return !isSameList(contentOf(object), this.content) || !isSameList(keysOf(object), this.#keys);
  }

  restore(): void {
    const { object } = this;
    // The code has frozen it since.
    if (!isLeaf(object) && Object.isFrozen(object)) return;
    Reflect.setPrototypeOf(object, this.#prototype);
    setContent(object, this.#keys, this.content);
  }
}

function keysOf(object: object): readonly string[] {
  return Array.isArray(object) || ArrayBuffer.isView(object) ? [] : Object.keys(object);
}
