import { type History, findStateAt } from "./history.ts";
import type { KeyState } from "./key-state.ts";
import { type Bounds, entriesIn } from "./range.ts";
import type { Store } from "./store.ts";

/**
 * Yields the keys within `bounds` as they were at `revision`. Every key that existed then is still
 * in the store, or its delete is in the history. So this function merges the keys of the store with
 * the deleted keys of the history, in order.
 */
export function* pastStatesIn(
  store: Store,
  history: History,
  revision: number,
  bounds: Bounds,
  after: string,
  descending: boolean,
): Generator<KeyState, void, undefined> {
  for (const last of lastStatesIn(store, history, bounds, after, descending)) {
    const state = findStateAt(last, revision);
    if (state !== null) yield state;
  }
}

/** Yields the latest state of each such key, which may record its delete. */
export function* lastStatesIn(
  store: Store,
  history: History,
  bounds: Bounds,
  after: string,
  descending: boolean,
): Generator<KeyState, void, undefined> {
  const presentStates = store.statesIn(bounds, after, descending);
  const deletedStates = entriesIn(history.deleted, bounds, after, descending);
  let nextPresent = presentStates.next();
  let nextDeleted = deletedStates.next();
  while (nextPresent.done !== true || nextDeleted.done !== true) {
    const isPresentNext =
      nextDeleted.done === true ||
      (nextPresent.done !== true && nextPresent.value.key < nextDeleted.value[0] === !descending);
    yield isPresentNext ? (nextPresent.value as KeyState) : (nextDeleted.value as [string, KeyState])[1];
    if (isPresentNext) nextPresent = presentStates.next();
    else nextDeleted = deletedStates.next();
  }
}
