import { checkState, decodeValue, decodeWithMaps, isObject, requireSynchronous, reviveMap } from "@quorate/base";
import { encodeState, knownParts, type StateRules } from "../../state/state-rules.ts";

/** The states that `checkState` has frozen. `knownParts` lacks those that contain a `Date`, −0 or NaN. */
const frozenStates = new WeakSet<object>();

function freeze<State>(state: State): State {
  if (isObject(state) && frozenStates.has(state)) return state;
  const frozen = checkState(state, knownParts);
  if (isObject(frozen)) frozenStates.add(frozen);
  return frozen;
}

/**
 * The rules of log versions 1 and 2, whose entries must replay to the results that were acknowledged:
 * the objects of the reducer are frozen in place, and an encoding shares nothing.
 */
export const FROZEN_STATES: StateRules = {
  lend: (state) => ({ state: freeze(state), check: requireSynchronous, keep: freeze }),
  keep: freeze,
  thaw: <State>(state: State) => decodeWithMaps(encodeState(state)) as State,
  decode: (bytes, revive = reviveMap) => decodeValue(bytes, revive),
};
