import {
  encodePreparedAsView,
  containsCollections,
  hasBytes,
  hasChunks,
  isObject,
  isSealed,
  isSealedMap,
  type KnownContainers,
  prepareMap,
  type PrepareMap,
  prepareState,
  requireSynchronous,
  type ReviveMap,
  viewOf,
  weightOf,
} from "@quorate/base";
import { adopt } from "./adopt.ts";
import { encodeChunked } from "./chunked-codec.ts";
import { type Copied, Decoy } from "./decoy.ts";
import { isLightBesideMaps } from "./map-queues.ts";
import { decodeSealed, encodeSealed } from "./state-codec.ts";

/**
 * A state up to this weight, a few objects, is always handed out as a decoy. That costs a microsecond.
 * Most states begin this small, so it also reveals changes by libraries that are not in strict mode.
 * Changing the number changes results, and needs a new version of the log.
 */
const DECOY_WEIGHT_MAX = 256;

/**
 * How much of a state is copied to notice changes. `small` means all of a small state, else `bytes`. `views` notices every
 * change at any size: it means all of a state that is small beside its maps, else `bytes-and-views`.
 * `views-or-all` is for reducers in sloppy mode. It means `all` if the state has a `Map` or `Set`, else `views`.
 */
export type Guard = Exclude<Copied, "bytes-and-views"> | "small" | "views" | "views-or-all" | "none";

/** A state that a function of a reducer may look at. */
export interface Loan<State> {
  readonly state: State;
  /**
   * Returns `returned`, which the function `name` returned.
   *
   * @throws TypeError if it is a promise, or if the function changed the state.
   */
  check<T>(name: string, returned: T): T;
  /** Returns the state to keep for `next`; the original one if the function returned what it got. */
  keep(next: State): State;
}

/** How states are protected, kept and encoded. The version of the log selects the rules. */
export interface StateRules {
  lend<State>(state: State, guard: Guard): Loan<State>;
  /** @throws TypeError if `state` cannot be encoded. */
  keep<State>(state: State): State;
  /** Returns a copy that is not frozen. The values of its maps are, unless `guard` is "all". */
  thaw<State>(state: State, guard?: Guard): State;
  /** @param revive - null refuses a `PersistentMap`. */
  decode(bytes: Uint8Array, revive?: ReviveMap | null): unknown;
}

/** Parts of unsealed states that are known to be encodable. They are frozen, so one check is enough. */
export const knownParts: KnownContainers = new WeakMap();
/** The sealed form of each state that was kept under the old rules. */
const sealedForms = new WeakMap<object, unknown>();

/** Encodes a state of either rules. Use the result at once, or copy it. */
export function encodeState(state: unknown, prepare: PrepareMap = prepareMap): Uint8Array {
  if (!isObject(state) || !isSealed(state)) return encodePreparedAsView(prepareState(state, knownParts, prepare));
  // Only deployed rooms have chunks, and they have no maps.
  return hasChunks(state) ? encodeChunked(state) : encodeSealed(state, prepare);
}

/** Like `weighState`, but in constant time: a state of the old rules counts as 0. */
export function weighIfSealed(state: unknown): number {
  return isObject(state) && !isSealed(state) ? 0 : weightOf(state);
}

/** Returns the rough size of a state of either rules, in bytes. */
export function weighState(state: unknown): number {
  return isObject(state) && !isSealed(state) ? encodeState(state).length : weightOf(state);
}

/**
 * Replicas may disagree on which parts of an old state are shared, depending on when they restored it.
 * Its encoding shares nothing, so they agree on the sealed form.
 */
export function sealedForm<State>(state: State): State {
  if (!isObject(state) || isSealed(state)) return state;
  if (!sealedForms.has(state)) sealedForms.set(state, decodeSealed(encodeState(state)));
  return sealedForms.get(state) as State;
}

class SealedLoan<State> implements Loan<State> {
  readonly state: State;
  readonly #original: State;
  readonly #decoy: Decoy<State> | null = null;
  #mapValues: Decoy<object>[] | null = null;
  readonly #hasViews: boolean = false;

  constructor(original: State, wanted: Guard) {
    const sealed = sealedForm(original);
    let guard = wanted;
    if (guard === "views-or-all") guard = isObject(sealed) && containsCollections(sealed) ? "all" : "views";
    let lent = sealed;
    if (isObject(sealed) && guard === "views") {
      // The values of maps guard themselves.
      if (isLightBesideMaps(sealed, DECOY_WEIGHT_MAX)) {
        if (!isSealedMap(sealed)) this.#decoy = new Decoy(sealed, "all");
      } else {
        this.#hasViews = true;
        if (hasBytes(sealed)) this.#decoy = new Decoy(sealed, "bytes-and-views");
        else lent = viewOf(sealed) as State;
      }
    } else if (isObject(sealed) && guard !== "none") {
      if (guard === "all") this.#decoy = new Decoy(sealed, "all", (value) => this.#lendMapValue(value));
      else if (guard === "small" && weightOf(sealed) <= DECOY_WEIGHT_MAX) this.#decoy = new Decoy(sealed, "all");
      else if (hasBytes(sealed)) this.#decoy = new Decoy(sealed, "bytes");
    }
    this.#original = original;
    this.state = this.#decoy?.state ?? lent;
  }

  check<T>(name: string, returned: T): T {
    this.#decoy?.requireUnchanged(name);
    this.#mapValues?.forEach((value) => value.requireUnchanged(name, "map.get(…)"));
    return requireSynchronous(name, returned);
  }

  keep(next: State): State {
    return isObject(next) && next === this.state ? this.#original : adopt(next, this.#decoy?.originals, this.#hasViews);
  }

  #lendMapValue(value: object): object {
    const decoy = new Decoy(value, "all");
    (this.#mapValues ??= []).push(decoy);
    return decoy.state;
  }
}

/** A state behaves the same before and after it was encoded, and no function can change it. */
export const SEALED_STATES: StateRules = {
  lend: (state, guard) => new SealedLoan(state, guard),
  keep: (state) => adopt(state),
  thaw: (state, guard) => new Decoy(sealedForm(state), "all", guard === "all" ? (value) => value : null).state,
  decode: decodeSealed,
};
