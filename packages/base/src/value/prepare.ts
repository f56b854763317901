import { SizeExceeded } from "../codec.ts";
import { ignoreRejectionsIn } from "./stray-promises.ts";
import { VALUE_DEPTH_MAX } from "./cbor-types.ts";
import {
  cannotEncode,
  flawOfArray,
  flawOfObject,
  flawOfPlainObject,
  flawOfPrimitive,
  flawOfProperty,
  TYPED_ARRAYS,
} from "./flaws.ts";
import { freezeContainer } from "./freeze.ts";
import { type AnyMap, isPersistentMap } from "./map-brand.ts";
import { builtInPrototypeOf, isObject } from "./parts.ts";
import { replaceBuffers } from "./replace-buffers.ts";
import { isSealed } from "./sealed.ts";
import { prepareNumber, SpecialValue } from "./special-value.ts";
import { unifyNans } from "./unify-nans.ts";

/**
 * Containers of states that cbor-x can encode unchanged. They are frozen, and not checked again. The
 * value is the number of their levels: 1 if they contain no other container.
 */
export type KnownContainers = WeakMap<object, number>;

/** What cbor-x gets in place of a `PersistentMap`. */
export interface PreparedMap {
  readonly value: Uint8Array;
}

export type PrepareMap = (map: AnyMap, bytesMax: number) => PreparedMap;

/** A map has checked its entries when it got them. */
const skipMap: PrepareMap = () => ({ value: new Uint8Array(0) });

/**
 * Returns a value that cbor-x encodes without loss. Each −0, NaN and `Date` is replaced by a
 * `SpecialValue`, and each `Buffer` by a `Uint8Array`. Containers of such parts are copied, not
 * changed. If the value has no such parts, it is returned unchanged.
 *
 * @param bytesMax - maximum length of the encoded value. Throws `SizeExceeded` as soon as it is
 * clear that the value needs more.
 * @throws TypeError with the path to the part that cannot be encoded.
 */
export function prepareValue(
  value: unknown,
  bytesMax: number = Infinity,
  prepareMap: PrepareMap | null = null,
): unknown {
  try {
    return new Preparation(bytesMax, null, prepareMap).visit(value);
  } catch (error) {
    ignoreRejectionsIn(value);
    throw error;
  }
}

/**
 * Returns a state in the form that cbor-x needs, like `prepareValue`, and freezes it like `checkState`.
 * Otherwise `checkState` would later find its containers in `known`, and leave them as they are.
 */
export function prepareState(state: unknown, known: KnownContainers, prepareMap: PrepareMap): unknown {
  return new Preparation(Infinity, known, prepareMap).visit(state);
}

/**
 * Checks that a state can be encoded, and freezes it. A machine that changes the state later, for
 * example in a query, then gets an error, instead of another state than its replicas.
 *
 * Returns the state as it will be after a restart: with a `Uint8Array` instead of each `Buffer`.
 * Replicas that have not restarted then compute the same as the others.
 *
 * @throws TypeError with the path to the part that cannot be encoded.
 */
export function checkState<State>(state: State, known: KnownContainers): State {
  const preparation = new Preparation(Infinity, known, skipMap);
  preparation.visit(state);
  return preparation.hasBuffer ? checkState(replaceBuffers(state, known) as State, known) : state;
}

/** The key of the whole value. It is the first of each path, and no message shows it. */
const WHOLE = null;

class Preparation {
  /** Whether a `Buffer` was found. */
  hasBuffer = false;
  readonly #bytesMax: number;
  /** Null if the value is no state. Only states are frozen. */
  readonly #known: KnownContainers | null;
  /** Null if maps are refused. */
  readonly #prepareMap: PrepareMap | null;
  /** The keys that lead from the value to the part that is being checked. */
  readonly #path: unknown[] = [];
  readonly #parents: object[] = [];
  /** Number of levels down to the deepest container that was found in the current one. */
  #deepestLevel = 0;
  #encodedBytesMin = 0;
  /** The arrays and objects of a sealed value were checked when they entered their state, and cannot have changed. */
  #isSealed = false;

  constructor(bytesMax: number, known: KnownContainers | null, prepareMap: PrepareMap | null) {
    this.#bytesMax = bytesMax;
    this.#known = known;
    this.#prepareMap = prepareMap;
  }

  visit(value: unknown): unknown {
    this.#isSealed = isObject(value) && isSealed(value);
    return this.#visitAt(WHOLE, value);
  }

  /** Most parts are primitives, so only an object adds its key to the path. */
  #visitAt(key: unknown, value: unknown): unknown {
    if (isObject(value)) {
      this.#path.push(key);
      const prepared = this.#visitObject(value);
      this.#path.pop();
      return prepared;
    }
    this.#addEncodedBytes(typeof value === "string" ? value.length + 1 : typeof value === "bigint" ? 9 : 1);
    if (typeof value === "number") return prepareNumber(value);
    this.#refuseAt(key, flawOfPrimitive(value));
    return value;
  }

  #visitObject(value: object): unknown {
    const knownLevels = this.#known?.get(value);
    if (knownLevels !== undefined) {
      this.#reachLevel(this.#parents.length + knownLevels);
      return value;
    }
    if (this.#parents.includes(value)) this.#refuse("a cycle");
    const deepestBefore = this.#deepestLevel;
    this.#deepestLevel = 0;
    this.#parents.push(value);
    this.#reachLevel(this.#parents.length);
    const prepared = this.#visitContainer(value);
    if (this.#known !== null && !ArrayBuffer.isView(value)) freezeContainer(value);
    this.#parents.pop();
    if (prepared === value) this.#known?.set(value, this.#deepestLevel - this.#parents.length);
    this.#deepestLevel = Math.max(this.#deepestLevel, deepestBefore);
    return prepared;
  }

  #reachLevel(level: number): void {
    if (level > VALUE_DEPTH_MAX) this.#refuse(`more than ${VALUE_DEPTH_MAX} levels`);
    this.#deepestLevel = Math.max(this.#deepestLevel, level);
  }

  #visitContainer(value: object): unknown {
    this.#addEncodedBytes(1);
    if (this.#prepareMap !== null && isPersistentMap(value)) {
      const prepared = this.#prepareMap(value, this.#bytesMax);
      this.#addEncodedBytes(prepared.value.length);
      return prepared;
    }
    const prototype: unknown = Object.getPrototypeOf(value);
    const isView = ArrayBuffer.isView(value);
    if (prototype === Array.prototype && !isView) return this.#visitArray(value as unknown[]);
    if (prototype === Object.prototype && !isView) return this.#visitPlain(value as Record<string, unknown>);
    this.#refuse(flawOfObject(value));
    if (isView) return this.#visitBytes(value, prototype);
    const builtIn = builtInPrototypeOf(prototype);
    if (builtIn === Map.prototype) return this.#visitMap(value as Map<unknown, unknown>);
    if (builtIn === Set.prototype) return this.#visitSet(value as Set<unknown>);
    this.#addEncodedBytes(8);
    return new SpecialValue(value as Date);
  }

  #visitArray(array: unknown[]): unknown {
    const isChecked = this.#isSealed;
    if (!isChecked) this.#refuse(flawOfArray(array));
    const { length } = array;
    let copy: unknown[] | null = null;
    for (let index = 0; index < length; index++) {
      if (!isChecked) this.#refuseAt(index, flawOfProperty(array, index));
      const value = array[index];
      const prepared = this.#visitAt(index, value);
      if (copy !== null) copy[index] = prepared;
      else if (!Object.is(prepared, value)) {
        copy = array.slice();
        copy[index] = prepared;
      }
    }
    return copy ?? array;
  }

  #visitPlain(object: Record<string, unknown>): unknown {
    const keys = Object.keys(object);
    const isChecked = this.#isSealed;
    if (!isChecked) this.#refuse(flawOfPlainObject(object, keys));
    let copy: Record<string, unknown> | null = null;
    for (const key of keys) {
      if (!isChecked) this.#refuseAt(key, flawOfProperty(object, key));
      this.#addEncodedBytes(key.length + 1);
      const value = object[key];
      const prepared = this.#visitAt(key, value);
      if (!Object.is(prepared, value)) {
        copy ??= { ...object };
        copy[key] = prepared;
      }
    }
    return copy ?? object;
  }

  #visitMap(map: Map<unknown, unknown>): unknown {
    const entries: [unknown, unknown][] = [];
    let isSame = true;
    for (const [key, value] of map) {
      const prepared: [unknown, unknown] = [this.#visitAt(key, key), this.#visitAt(key, value)];
      isSame &&= Object.is(prepared[0], key) && Object.is(prepared[1], value);
      entries.push(prepared);
    }
    return isSame ? map : new Map(entries);
  }

  #visitSet(set: Set<unknown>): unknown {
    const values = [...set];
    const prepared = values.map((value, index) => this.#visitAt(index, value));
    return prepared.every((value, index) => Object.is(value, values[index])) ? set : new Set(prepared);
  }

  #visitBytes(view: ArrayBufferView, prototype: unknown): unknown {
    this.#addEncodedBytes(view.byteLength);
    if (TYPED_ARRAYS.has(prototype))
      return view instanceof Float32Array || view instanceof Float64Array ? unifyNans(view) : view;
    this.hasBuffer = true;
    return replaceBuffers(view, null);
  }

  /**
   * Adds to the minimum length of the encoded value. Throws once this minimum is above the limit.
   */
  #addEncodedBytes(bytes: number): void {
    this.#encodedBytesMin += bytes;
    if (this.#encodedBytesMin > this.#bytesMax) throw new SizeExceeded(this.#bytesMax);
  }

  #refuse(flaw: string | null): void {
    if (flaw !== null) throw cannotEncode(this.#path.slice(1), flaw);
  }

  #refuseAt(key: unknown, flaw: string | null): void {
    if (flaw !== null) throw cannotEncode([...this.#path, key].slice(1), flaw);
  }
}
