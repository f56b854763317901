/** Lets methods change a state in place, although stored states are immutable. */
import { current, enableMapSet, freeze, Immer, isDraft, isDraftable } from "immer";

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
  try {
    if (isDraft(value)) return current(value);
    const box = draftOf({}) as { value: unknown };
    box.value = value;
    return current(box).value;
  } catch (error) {
    if (hasCycle(value)) throw new TypeError("a state, result or argument cannot contain itself");
    throw error;
  }
}

/** Makes a constant of the application read-only, with all that it contains. */
export function freezeConstant(value: unknown): void {
  freeze(value, true);
}

function hasCycle(root: object): boolean {
  const [path, done] = [new Set<object>(), new Set<object>()];
  const stack: (readonly [value: object, isLeaving: boolean])[] = [[root, false]];
  for (let top = stack.pop(); top !== undefined; top = stack.pop()) {
    const [value, isLeaving] = top;
    if (isLeaving) {
      path.delete(value);
      done.add(value);
    } else if (path.has(value)) return true;
    else if (!done.has(value)) {
      path.add(value);
      stack.push([value, true]);
      const parts: Iterable<unknown> =
        value instanceof Map || value instanceof Set ? value.values() : Object.values(value);
      for (const part of parts) if (isDraftable(part)) stack.push([part as object, false]);
    }
  }
  return false;
}
