import { contentOf, isLeaf, isSameList, setContent } from "./copy-value.ts";

/** The shallow content of a container, date or typed array at one moment. */
export class SavedObject {
  readonly object: object;
  readonly content: ArrayLike<unknown>;
  readonly #prototype: object | null;
  readonly #keys: readonly string[];
  readonly #length: number;

  constructor(object: object) {
    this.object = object;
    this.content = contentOf(object);
    this.#prototype = Object.getPrototypeOf(object) as object | null;
    this.#keys = keysOf(object, this.content);
    this.#length = Array.isArray(object) ? object.length : 0;
  }

  get hasChanged(): boolean {
    const { object } = this;
    if (Object.getPrototypeOf(object) !== this.#prototype) return true;
    const content = contentOf(object);
    return !isSameList(content, this.content) || !isSameList(keysOf(object, content), this.#keys);
  }

  restore(): void {
    const { object } = this;
    // The code has frozen it since.
    if (!isLeaf(object) && Object.isFrozen(object)) return;
    Reflect.setPrototypeOf(object, this.#prototype);
    setContent(object, this.#keys, this.content);
    if (Array.isArray(object)) Reflect.set(object, "length", this.#length);
  }
}

export function hasChanged(saved: SavedObject): boolean {
  return saved.hasChanged;
}

export function restoreAll(objects: Iterable<SavedObject>): void {
  for (const saved of objects) if (saved.hasChanged) saved.restore();
}

/** A list needs its keys only if it has holes or named properties. */
function keysOf(object: object, content: ArrayLike<unknown>): readonly string[] {
  const isDense = Array.isArray(object) && object.length === content.length;
  return isDense || ArrayBuffer.isView(object) ? [] : Object.keys(object);
}
