/**
 * Turns a value with drafts in it into plain data.
 *
 * An unchanged draft gives its stored container. Of a changed one, only the parts that the method has touched are
 * visited. The method's own objects are copied, because their changes are undone after the call. Only a state
 * keeps its chunked containers.
 */
import { cannotEncode, describePath, flawOfObject, isObject, VALUE_DEPTH_MAX, WALK_DEPTH_MAX } from "@quorate/base";
import { type Container, copyLeaf, isContainer, isIndex, isLeaf, shallowCopy } from "./copy-value.ts";
import { type Draft, findDraft, lostProperty } from "./drafts.ts";
import { Overlay } from "./overlay.ts";

/** The properties of a typed array can be listed only with all its indexes, which is slow. */
const CHECKED_BYTES_MAX = 1_024;
/** What `String.prototype.match` adds to its list. Whoever stores that list means its items. */
const MATCH_FIELDS = new Set(["index", "input", "groups", "indices"]);

interface Place {
  readonly parent: Place | null;
  readonly key: unknown;
  readonly level: number;
  /** Absent while the parts of the object are being visited. */
  result?: object;
}

/** For results, arguments and clones. */
export function snapshotOf(value: unknown): unknown {
  return isObject(value) ? new Snapshot(false).visit(value, null, "") : value;
}

/** @throws TypeError if a part of the state cannot be stored. */
export function snapshotOfState(state: unknown): {
  readonly next: unknown;
  readonly visited: ReadonlyMap<object, unknown>;
} {
  const snapshot = new Snapshot(true);
  const next = snapshot.visit(state, null, "");
  snapshot.refuseUnvisitedAliases();
  return { next, visited: snapshot.places };
}

class Snapshot {
  readonly #isState: boolean;
  readonly places = new Map<object, Place>();
  /** Visited drafts whose stored parent is unchanged, and so still has them. */
  readonly #borrowed: Draft[] = [];

  constructor(isState: boolean) {
    this.#isState = isState;
  }

  visit(value: unknown, parent: Place | null, key: unknown): unknown {
    if (!isObject(value)) return value;
    const place: Place = { parent, key, level: (parent?.level ?? 0) + 1 };
    if (place.level > WALK_DEPTH_MAX)
      throw new TypeError(
        `a state, result or argument may have ${VALUE_DEPTH_MAX} levels, and a job ${WALK_DEPTH_MAX}. Flatten the value`,
      );
    const first = this.places.get(value);
    if (first !== undefined) {
      if (first.result === undefined) throw new TypeError("a state, result or argument cannot contain itself");
      if (this.#isState && !isLeaf(value) && !Object.isFrozen(value)) throw aliasError(keysTo(first), keysTo(place));
      return first.result;
    }
    this.places.set(value, place);
    const draft = findDraft(value);
    place.result = draft === undefined ? this.#copyOwn(value, place) : this.#copyDraft(draft, place);
    return place.result;
  }

  /** Refuses the objects whose other place is within an unchanged part of the state. */
  refuseUnvisitedAliases(): void {
    for (const draft of this.#borrowed) {
      const keys = [draft.key];
      for (let holder = draft.parent; holder !== null && !holder.isChanged; holder = holder.parent) {
        const [place, other] = [this.places.get(holder.facade), this.places.get(draft.facade)];
        if (place !== undefined && other !== undefined) throw aliasError([...keysTo(place), ...keys], keysTo(other));
        keys.unshift(holder.key);
      }
    }
  }

  #copyDraft(draft: Draft, place: Place): object {
    let content = draft.read();
    if (draft.parent?.isChanged === false) this.#borrowed.push(draft);
    if (!draft.isChanged) return this.#keep(draft.stored, draft);
    if (content instanceof Overlay) {
      if (this.#isState) return this.#copyOverlay(content, place, draft);
      content = draft.copy();
    }
    if (content instanceof Set) return this.#copySet(content, place);
    if (content instanceof Map) return this.#copyMap(content, place, draft);
    const copy = shallowCopy(content) as Record<string, unknown>;
    if (!this.#isState && draft.chunks !== undefined) {
      const keys = Object.keys(copy).filter((key) => draft.parts?.has(key) !== true);
      for (const key of keys) copy[key] = draft.chunks.expand(copy[key]);
    }
    draft.parts?.forEach((part, key) => {
      if (Object.hasOwn(copy, key as string)) copy[key as string] = this.visit(part, place, key);
    });
    for (const index of draft.deleted ?? []) {
      if (index in copy || !(index < (content as unknown[]).length)) continue;
      if (this.#isState)
        throw new TypeError(
          `the hole at ${pathOf([...keysTo(place), index])} cannot be stored. Use splice, or assign null, instead of delete`,
        );
      copy[index] = undefined;
    }
    return copy;
  }

  #copyOverlay(overlay: Overlay, place: Place, draft: Draft): object {
    const writes = new Map(overlay.writes);
    draft.parts?.forEach((part, key) => {
      const value = this.visit(part, place, key);
      if (value !== overlay.get(key)) writes.set(key, value);
    });
    return draft.chunks!.edit(overlay.stored, overlay.removed, writes);
  }

  /** Returns the result for a stored value that the method has not changed. */
  #keep<T>(stored: T, draft: Draft | null): T {
    return !this.#isState && draft?.chunks !== undefined ? draft.chunks.expand(stored) : stored;
  }

  #copyOwn(object: object, place: Place): object {
    if (isLeaf(object) && !Object.isExtensible(object)) return object;
    if (this.#isState) requireStorable(object, place);
    if (isLeaf(object)) return !this.#isState && isSubclassed(object) ? object : copyLeaf(object);
    if (!isContainer(object)) return object;
    if (object instanceof Set) return this.#copySet(object, place);
    if (object instanceof Map) return this.#copyMap(object, place, null);
    if (Array.isArray(object)) return object.map((item, index) => this.visit(item, place, index));
    const copy = { ...object };
    for (const key of Object.keys(copy)) copy[key] = this.visit(copy[key], place, key);
    return copy;
  }

  #copySet(set: ReadonlySet<unknown>, place: Place): object {
    const copy = new Set<unknown>();
    for (const member of set) copy.add(this.#visitKey(member, copy, place));
    return copy;
  }

  #copyMap(map: ReadonlyMap<unknown, unknown>, place: Place, draft: Draft | null): object {
    const copy = new Map<unknown, unknown>();
    map.forEach((value, key) => {
      const touched = draft === null ? value : draft.parts?.get(key);
      const keptKey = draft?.isCopied === false ? this.#keep(key, draft) : this.#visitKey(key, copy, place);
      copy.set(keptKey, touched === undefined ? this.#keep(value, draft) : this.visit(touched, place, key));
    });
    return copy;
  }

  /** Two drafts of one stored object must stay two keys. */
  #visitKey(key: unknown, copy: ReadonlySet<unknown> | ReadonlyMap<unknown, unknown>, place: Place): unknown {
    const result = this.visit(key, place, copy.size);
    if (!isObject(result) || !copy.has(result)) return result;
    return shallowCopy((findDraft(key as object)?.chunks?.expand(result) ?? result) as Container);
  }
}

function aliasError(one: readonly unknown[], other: readonly unknown[]): TypeError {
  return new TypeError(
    `one object cannot be stored at both ${pathOf(one)} and ${pathOf(other)}, because later calls would find two separate objects. Store an id or a structuredClone in one of the places`,
  );
}

/** A `Buffer` or a library's date has a JSON form of its own, which a job must keep. */
function isSubclassed(leaf: object): boolean {
  return ArrayBuffer.isView(leaf) ? "toJSON" in leaf : flawOfObject(leaf) !== null;
}

/** The `indices` of a match have only the field `groups`, and begin with the range of the whole match. */
function isMatchIndices(list: object): boolean {
  const [range] = list as readonly unknown[];
  return Array.isArray(range) && range.length === 2 && range.every(Number.isInteger);
}

/** Refuses what a copy would drop. The node checks the copy for all other flaws. */
function requireStorable(object: object, place: Place): void {
  const prototype: unknown = Object.getPrototypeOf(object);
  const isCollection = object instanceof Map || object instanceof Set;
  let lost: string | symbol | undefined;
  if (Array.isArray(object) || (ArrayBuffer.isView(object) && object.byteLength <= CHECKED_BYTES_MAX)) {
    // Named properties come after the indexes.
    const isMatch = "groups" in object && ("input" in object || isMatchIndices(object));
    const last = Object.keys(object).findLast((key) => !(isMatch && MATCH_FIELDS.has(key)));
    lost = last === undefined || isIndex(last) ? Object.getOwnPropertySymbols(object)[0] : last;
  } else if (prototype === Map.prototype || prototype === Set.prototype) lost = Object.keys(object)[0];
  else if (prototype !== null && !isCollection) {
    const flaw = flawOfObject(object);
    if (flaw !== null) throw cannotEncode(["state", ...keysTo(place)], flaw);
  }
  if (lost !== undefined) throw lostProperty(pathOf(keysTo(place)), object, lost);
}

function keysTo({ parent, key }: Place): unknown[] {
  return parent === null ? [] : [...keysTo(parent), key];
}

function pathOf(keys: readonly unknown[]): string {
  return `state${describePath(keys)}`;
}
