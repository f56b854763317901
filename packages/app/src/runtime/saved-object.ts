import { contentOf, isSameList, setContent } from "./copy-value.ts";

/** What an object was like at one moment. */
export interface Saved {
  readonly object: object;
  readonly hasChanged: boolean;
  restore(): void;
}

/** The shallow content of a container, date or typed array at one moment. */
export class SavedObject implements Saved {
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
    // The code has frozen it since. That does not protect a leaf, or the entries of a map or set.
    if ((Array.isArray(object) || this.#prototype === Object.prototype) && Object.isFrozen(object)) return;
    Reflect.setPrototypeOf(object, this.#prototype);
    setContent(object, this.#keys, this.content);
    if (Array.isArray(object)) Reflect.set(object, "length", this.#length);
  }
}

/** The fields of an object that also has getters, which it never calls. */
export class SavedFields implements Saved {
  readonly object: object;
  readonly fields: readonly (readonly [key: string, value: unknown])[];
  readonly #keys: readonly string[];

  constructor(object: object) {
    this.object = object;
    this.#keys = Object.keys(object);
    this.fields = this.#keys.flatMap((key) => {
      const field = Object.getOwnPropertyDescriptor(object, key)!;
      return "value" in field ? [[key, field.value] as const] : [];
    });
  }

  get content(): readonly unknown[] {
    return this.fields.map(([, value]) => value);
  }

  get hasChanged(): boolean {
    const { object } = this;
    const keys = Object.keys(object);
    if (keys.some((key, index) => key !== this.#keys[index] && !this.#keys.includes(key))) return true;
    return this.fields.some(([key, value]) => !Object.is(Reflect.get(object, key), value));
  }

  restore(): void {
    const { object } = this;
    for (const key of Object.keys(object)) if (!this.#keys.includes(key)) Reflect.deleteProperty(object, key);
    for (const [key, value] of this.fields) Reflect.set(object, key, value);
  }
}

/** Where the next search of a global or sticky regular expression begins. */
export class SavedPosition implements Saved {
  readonly object: RegExp;
  readonly #lastIndex: number;

  constructor(pattern: RegExp) {
    this.object = pattern;
    this.#lastIndex = pattern.lastIndex;
  }

  get hasChanged(): boolean {
    return this.object.lastIndex !== this.#lastIndex;
  }

  restore(): void {
    this.object.lastIndex = this.#lastIndex;
  }
}

export function restoreAll(objects: Iterable<SavedObject>): void {
  for (const saved of objects) if (saved.hasChanged) saved.restore();
}

/** A list needs its keys only if it has holes or named properties. */
function keysOf(object: object, content: ArrayLike<unknown>): readonly string[] {
  const isDense = Array.isArray(object) && object.length === content.length;
  return isDense || ArrayBuffer.isView(object) ? [] : Object.keys(object);
}
