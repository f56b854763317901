/** Lets methods change a state in place, although stored states are immutable. */
import { current, enableMapSet, Immer, isDraft, isDraftable } from "immer";

let immer: Immer | null = null;

export function draftOf(state: unknown): unknown {
  if (!isDraftable(state)) return state;
  if (immer === null) enableMapSet();
  // The node seals the states that it keeps.
  immer ??= new Immer({ autoFreeze: false });
  return immer.createDraft(state as object);
}

/** Returns the present content of a value that may contain drafts. An unchanged draft gives its original. */
export function snapshotOf(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (isDraft(value)) return current(value);
  const box = draftOf({}) as { value: unknown };
  box.value = value;
  return current(box).value;
}
