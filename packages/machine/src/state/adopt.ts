import {
  cannotEncode,
  flawOfObject,
  flawOfPrimitive,
  flawOfProperty,
  isObject,
  isPersistentMap,
  isSealed,
  keyOfPart,
  levelsOf,
  originalOf,
  partsOf,
  seal,
  sealMap,
  unifyNans,
  VALUE_DEPTH_MAX,
  withParts,
} from "@quorate/base";
import { ChunkedEdit } from "./chunked-edit.ts";
import { ObjectMap } from "./object-map.ts";

/**
 * Returns `value` as a sealed state: exactly what decoding its encoding would give. Sealed parts are
 * kept, and all others are copied. Two references to one object stay references to one object.
 *
 * @param replacements - the sealed objects to use in place of others. The copies are added to it.
 * @param hasViews - whether `value` may contain views of sealed objects.
 * @throws TypeError with the path to the part that cannot be encoded.
 */
export function adopt<T>(value: T, replacements?: ObjectMap<object | null>, hasViews: boolean = false): T {
  if (isObject(value) && isSealed(value) && levelsOf(value) <= VALUE_DEPTH_MAX) return value;
  if (isObject(value)) return new Adoption(replacements ?? new ObjectMap(), hasViews).visit(value) as T;
  const flaw = flawOfPrimitive(value);
  if (flaw !== null) throw cannotEncode([], flaw);
  return value;
}

/** An object whose parts are being visited. */
interface Level {
  readonly object: object;
  /** The index of its current part. */
  index: number;
  readonly depth: number;
  readonly above: Level | null;
}

class Adoption {
  /** Null while the parts of the object are being visited. */
  readonly #replacements: ObjectMap<object | null>;
  #level: Level | null = null;
  readonly #hasViews: boolean;

  constructor(replacements: ObjectMap<object | null>, hasViews: boolean) {
    this.#hasViews = hasViews;
    this.#replacements = replacements;
  }

  visit(object: object): object {
    let sealed: object | null | undefined = object;
    let levels = levelsOf(object);
    if (levels === 0) {
      const shown = this.#hasViews ? originalOf(object) : undefined;
      sealed = shown !== undefined && isSealed(shown) ? shown : this.#replacements.get(object);
      if (sealed === null) this.#refuse("a cycle");
      levels = sealed ? levelsOf(sealed) : 1;
    }
    this.#requireDepth(levels);
    return sealed ?? (object instanceof ChunkedEdit ? this.#applyEdit(object) : this.#copy(object));
  }

  #requireDepth(levels: number): void {
    if ((this.#level?.depth ?? 0) + levels > VALUE_DEPTH_MAX) this.#refuse(`more than ${VALUE_DEPTH_MAX} levels`);
  }

  #enter(object: object): Level {
    const above = this.#level;
    return (this.#level = { object, index: 0, depth: (above?.depth ?? 0) + 1, above });
  }

  #applyEdit(edit: ChunkedEdit): object {
    const level = this.#enter(edit.writes);
    const edited = edit.apply(partsOf(edit.writes).map((part, index) => this.#visitPart(part, level, index)));
    this.#level = level.above;
    // The container may have moved to a deeper place.
    this.#requireDepth(levelsOf(edited));
    this.#replacements.add(edit, edited);
    return edited;
  }

  #copy(object: object): object {
    if (isPersistentMap(object)) {
      const map = sealMap(object);
      this.#replacements.add(object, map);
      return map;
    }
    this.#refuse(flawOfObject(object));
    const entry = this.#replacements.add(object, null);
    const level = this.#enter(object);
    const isPlain = Object.getPrototypeOf(object) === Object.prototype;
    const copy = isPlain ? this.#copyFields(object as Record<string, unknown>, level) : this.#copyParts(object, level);
    this.#level = level.above;
    entry.value = copy;
    return copy;
  }

  #copyFields(object: Record<string, unknown>, level: Level): object {
    const keys = Object.keys(object);
    // First, so that no getter runs.
    for (let index = 0; index < keys.length; index++) {
      level.index = index;
      this.#refuse(flawOfProperty(object, keys[index]!));
    }
    const copy: Record<string, unknown> = {};
    const parts = new Array<unknown>(keys.length);
    for (let index = 0; index < keys.length; index++) {
      const key = keys[index]!;
      copy[key] = parts[index] = this.#visitPart(object[key], level, index);
    }
    return seal(copy, parts);
  }

  #copyParts(object: object, level: Level): object {
    const parts = partsOf(object);
    for (let index = 0; index < parts.length; index++) parts[index] = this.#visitPart(parts[index], level, index);
    const isFloats = object instanceof Float32Array || object instanceof Float64Array;
    return seal(withParts(isFloats ? unifyNans(object) : object, parts), parts);
  }

  #visitPart(part: unknown, level: Level, index: number): unknown {
    level.index = index;
    if (isObject(part)) return this.visit(part);
    this.#refuse(flawOfPrimitive(part));
    return part;
  }

  #refuse(flaw: string | null): void {
    if (flaw === null) return;
    const path: unknown[] = [];
    for (let level = this.#level; level !== null; level = level.above)
      path.unshift(keyOfPart(level.object, level.index));
    throw cannotEncode(path, flaw);
  }
}
