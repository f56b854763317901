import { hasBytes, isObject } from "@quorate/base";
import { Decoy } from "../state/decoy.ts";
import { sealedForm } from "../state/state-rules.ts";

/**
 * What the machine of a reducer offers to readers in its process. They recognize it by these members, not by its class,
 * because the reducer may come from another copy of this package.
 */
export interface LocalReducer<State> {
  /** Changes whenever the state does. It is only for comparisons. */
  readonly stateIdentity: unknown;
  /** Returns the state in a form through which nobody can change the machine. */
  shareState(): State;
}

/** Returns a sealed state as it is. Typed arrays cannot be frozen, so they and the objects around them are copied. */
export function shareState<State>(state: State): State {
  const sealed = sealedForm(state);
  return isObject(sealed) && hasBytes(sealed) ? new Decoy(sealed, "bytes").state : sealed;
}
