import { must, type At, type MachineContext } from "@quorate/machine";
import { type Refused, refused } from "./command.ts";
import type { History } from "./history.ts";
import { createDeletedState, type KeyState, nullIfDeleted, countBytes } from "./key-state.ts";
import type { KvLimits } from "./limits.ts";
import { RangeScan } from "./range-scan.ts";
import type { Store } from "./store.ts";

/** The first version of the store in which `rangeKeysMax` limits commands. */
const LIMITS_RANGES_SINCE = 2;

const utf8 = new TextEncoder();

/** Returns the size of a key in UTF-8 if it is empty or too long, and null if it is valid. */
export function findInvalidKeySize(key: string, keyBytesMax: number): number | null {
  // A UTF-16 unit takes at most 3 bytes in UTF-8. So most keys are certainly short enough, and need
  // not be encoded.
  if (key.length > 0 && key.length * 3 <= keyBytesMax) return null;
  const bytes = utf8.encode(key).length;
  return bytes === 0 || bytes > keyBytesMax ? bytes : null;
}

/**
 * When a key is deleted automatically: at the end of `session`, or when log time reaches
 * `expiresAtMs`. 0 means that this condition does not apply.
 */
export interface Lifetime {
  readonly session: number;
  readonly expiresAtMs: number;
  /** See `KeyState.lease`. */
  readonly lease?: string;
}

/**
 * Applies the changes of one step of the log: a command, expired keys, or the end of a session.
 * Each change is written to the store immediately, so that later operations of the same step see
 * it. This class also remembers the state of each changed key before the step. With these states,
 * it can roll back a step that is refused or fails.
 */
export class Step {
  readonly store: Store;
  readonly limits: KvLimits;
  readonly context: MachineContext;
  readonly #history: History;
  readonly #limitsRangesSince: number;
  #valueBytesMax = 0;
  #ownedKeysMax = 0;
  /** The number of keys that this step may change. */
  changesMax = 0;
  revision = 0;
  logTimeMs = 0;
  session = 0;
  /** Reads the ranges of the command. */
  scan: RangeScan;
  /** Operations and conditions evaluated so far; `operationsMax` limits them. */
  operationCount = 0;
  /** Upper bound for the encoded size of the results so far; `resultBytesMax` limits it. */
  resultBytes = 0;
  /**
   * The latest state of each key that the step has changed or deleted, in the order in which the
   * step first changed the keys.
   */
  #changedStates: KeyState[] = [];
  /** Index in `#changedStates` of each changed key. Empty until the step changes a second key. */
  readonly #changeIndexes: Map<string, number> = new Map();

  constructor(
    store: Store,
    history: History,
    limits: KvLimits,
    context: MachineContext,
    limitsRangesSince: number = LIMITS_RANGES_SINCE,
  ) {
    this.#limitsRangesSince = limitsRangesSince;
    this.store = store;
    this.#history = history;
    this.limits = limits;
    this.context = context;
    this.scan = new RangeScan(store, limits.rangeKeysMax);
  }

  begin(at: At, valueBytesMax: number = this.limits.valueBytesMax, keysFactor: number = 1): void {
    this.changesMax = keysFactor * this.limits.changesMax;
    this.#ownedKeysMax = keysFactor * this.limits.ephemeralKeysMax;
    this.#valueBytesMax = valueBytesMax;
    this.revision = at.revision;
    this.logTimeMs = at.logTimeMs;
    this.session = at.session;
    this.scan = new RangeScan(this.store, at.version >= this.#limitsRangesSince ? this.limits.rangeKeysMax : Infinity);
    this.operationCount = 0;
    this.resultBytes = 0;
    this.#clear();
  }

  /** The latest state of each key that the step has changed so far. */
  get changes(): readonly KeyState[] {
    return this.#changedStates;
  }

  /** Sets the value of a key. Returns why this was refused, or null on success. */
  put(key: string, value: Uint8Array, lifetime: Lifetime): Refused | null {
    const { revision } = this;
    const cell = this.store.find(key);
    const presentState = cell === undefined ? null : cell.state;
    const index = this.#indexOf(key);
    const isSecondChange = presentState !== null && presentState.modRevision === revision;
    const next: KeyState = {
      // Reuse the string of the stored key, so that the string from the command can be freed.
      key: presentState === null ? key : presentState.key,
      value,
      createRevision: presentState === null ? revision : presentState.createRevision,
      modRevision: revision,
      version: presentState === null ? 1 : isSecondChange ? presentState.version : presentState.version + 1,
      session: lifetime.session,
      expiresAtMs: lifetime.expiresAtMs,
      before: this.#stateBeforeStep(key, index, presentState),
    };
    if (lifetime.lease !== undefined) Object.assign(next, { lease: lifetime.lease });
    const refusal = this.#findRefusal(index, presentState, next);
    if (refusal !== null) return refusal;
    this.store.put(next, cell);
    this.#recordChange(index, next);
    return null;
  }

  /** Deletes an existing key. Returns why this was refused, or null on success. */
  delete(key: string): Refused | null {
    if (this.#exceedsChangesMax(this.#indexOf(key))) return this.#refuseTooMany();
    this.deleteUnchecked(key);
    return null;
  }

  /**
   * Deletes a key without checking limits. For steps that cannot be refused: expiry and the end of
   * a session, which have limits of their own.
   */
  deleteUnchecked(key: string): void {
    const index = this.#indexOf(key);
    const presentState = this.store.get(key);
    this.store.delete(key);
    this.#recordChange(
      index,
      createDeletedState(
        presentState === null ? key : presentState.key,
        this.revision,
        this.#stateBeforeStep(key, index, presentState),
      ),
    );
  }

  /** Restores the store to its state before the step. */
  rollBack(): void {
    for (const { key, before } of this.#changedStates) {
      const previousState = nullIfDeleted(before);
      if (previousState === null) this.store.delete(key);
      else this.store.put(previousState);
    }
    this.#clear();
  }

  /** Returns what `end` would return, but rolls the step back. */
  stage(): readonly KeyState[] {
    const states = this.#changedStates.filter((state) => !isUnchanged(state));
    this.rollBack();
    return states;
  }

  /**
   * Ends the step and returns the latest state of each key that it changed. Omits keys that the
   * step both created and deleted.
   */
  end(): readonly KeyState[] {
    const changedStates = this.#changedStates;
    this.#changedStates = [];
    if (this.#changeIndexes.size > 0) this.#changeIndexes.clear();
    for (const state of changedStates)
      if (isUnchanged(state)) return changedStates.filter((each) => !isUnchanged(each));
    return changedStates;
  }

  assertInvariants(): void {
    must(this.#changedStates.length + this.#changeIndexes.size === 0, "each step has ended or was rolled back");
  }

  #findRefusal(index: number, present: KeyState | null, next: KeyState): Refused | null {
    const { limits, store } = this;
    const { key } = next;
    const invalidSize = findInvalidKeySize(key, limits.keyBytesMax);
    if (invalidSize !== null) return refused("TOO_LARGE", "key", invalidSize, limits.keyBytesMax);
    if (next.value.length > this.#valueBytesMax) {
      return refused("TOO_LARGE", key, next.value.length, this.#valueBytesMax);
    }
    const bytes = store.bytes + countBytes(next) - (present === null ? 0 : countBytes(present));
    if (bytes > limits.storeBytesMax && bytes > store.bytes)
      return refused("STORE_FULL", key, bytes, limits.storeBytesMax);
    if (next.session !== 0 && next.session !== (present?.session ?? 0)) {
      if (next.lease === undefined && !this.context.sessionLives(next.session))
        return refused("NO_SESSION", key, next.session, 0);
      const ownedKeyCount = store.countSessionKeys(next.session);
      if (ownedKeyCount >= this.#ownedKeysMax)
        return refused("TOO_MANY", "ephemeral keys", ownedKeyCount + 1, this.#ownedKeysMax);
    }
    return this.#exceedsChangesMax(index) ? this.#refuseTooMany() : null;
  }

  #exceedsChangesMax(index: number): boolean {
    return index < 0 && this.#changedStates.length >= this.changesMax;
  }

  #refuseTooMany(): Refused {
    return refused("TOO_MANY", "changed keys", this.changesMax + 1, this.changesMax);
  }

  /** Returns the state of a key before the step. */
  #stateBeforeStep(key: string, index: number, present: KeyState | null): KeyState | null {
    if (index >= 0) return (this.#changedStates[index] as KeyState).before;
    return present ?? this.#history.findDeletedState(key);
  }

  /** Returns the index of a key in `#changedStates`, or -1 if the step has not changed it. */
  #indexOf(key: string): number {
    const changedStates = this.#changedStates;
    if (changedStates.length === 0) return -1;
    if (changedStates.length === 1) return (changedStates[0] as KeyState).key === key ? 0 : -1;
    return this.#changeIndexes.get(key) ?? -1;
  }

  #recordChange(index: number, state: KeyState): void {
    const changedStates = this.#changedStates;
    if (index >= 0) {
      changedStates[index] = state;
      return;
    }
    changedStates.push(state);
    if (changedStates.length === 2) this.#changeIndexes.set((changedStates[0] as KeyState).key, 0);
    if (changedStates.length >= 2) this.#changeIndexes.set(state.key, changedStates.length - 1);
  }

  #clear(): void {
    if (this.#changedStates.length > 0) this.#changedStates = [];
    if (this.#changeIndexes.size > 0) this.#changeIndexes.clear();
  }
}

function isUnchanged(state: KeyState): boolean {
  return state.version === 0 && nullIfDeleted(state.before) === null;
}
