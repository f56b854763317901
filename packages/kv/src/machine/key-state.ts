import { sameBytes } from "@quorate/base";
import type { KeyTuple } from "./command.ts";

/**
 * One state of a key, from the revision that made it until the next change of the key. The store,
 * the history and images share this object, so only its `before` link may ever change.
 */
export interface KeyState {
  readonly key: string;
  readonly value: Uint8Array;
  /** Revision that created the key. A key that was deleted and put again counts as new. */
  readonly createRevision: number;
  /** Revision that made this state. */
  readonly modRevision: number;
  /**
   * 1 when the key is created, and one more for each revision that changes it. 0 marks a delete.
   */
  readonly version: number;
  /** Session whose end deletes the key; 0 if there is none. */
  readonly session: number;
  /** Log time at which the key expires, in milliseconds; 0 if it never does. */
  readonly expiresAtMs: number;
  /** The id of an etcd lease, if `session` stands for one. Other keys lack the property, which would take memory. */
  readonly lease?: string;
  /**
   * The previous state of the key, for reads of past revisions. It may record a delete. Null if
   * there is no previous state, or if the history has dropped it. Only the history may change this
   * link.
   */
  before: KeyState | null;
}

export const NO_VALUE: Uint8Array = new Uint8Array(0);

/**
 * Returns the state that records the delete of `key` at `revision`. Only the history has such
 * states, never the store.
 */
export function createDeletedState(key: string, revision: number, before: KeyState | null): KeyState {
  return {
    key,
    value: NO_VALUE,
    createRevision: 0,
    modRevision: revision,
    version: 0,
    session: 0,
    expiresAtMs: 0,
    before,
  };
}

/** Returns `state` if the key exists in it, and null if it records a delete. */
export function nullIfDeleted(state: KeyState | null): KeyState | null {
  return state === null || state.version === 0 ? null : state;
}

/** Whether both are states with the same content. They must be of one key. */
export function areEqualStates(one: KeyState | null | undefined, other: KeyState | null): boolean {
  if (!one || other === null) return false;
  return (
    one.modRevision === other.modRevision &&
    one.createRevision === other.createRevision &&
    one.version === other.version &&
    one.session === other.session &&
    one.expiresAtMs === other.expiresAtMs &&
    one.lease === other.lease &&
    sameBytes(one.value, other.value)
  );
}

/** Approximate memory that a key takes besides its text and value. */
const OVERHEAD_BYTES = 128;

/**
 * Returns the size of a state in bytes, as `KvLimits` counts it. Each character of the key counts
 * as 2 bytes, as in memory.
 */
export function countBytes({ key, value }: KeyState): number {
  return OVERHEAD_BYTES + key.length * 2 + value.length;
}

/** Converts a state to the tuple that is sent to clients. */
export function toKeyTuple(state: KeyState, withValue: boolean): KeyTuple {
  return [
    state.key,
    withValue ? state.value : null,
    state.createRevision,
    state.modRevision,
    state.version,
    state.session,
    state.expiresAtMs,
  ];
}
