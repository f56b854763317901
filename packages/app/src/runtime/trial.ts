/**
 * Decides whether a constant that a function has changed for the first time is a default or a cache.
 *
 * A default must be reset, or it leaks to other rooms. A cache must not, because a flag elsewhere may say that it is
 * full. The code of both can look alike, so the function runs again, without effects, to answer two questions:
 * 1. Does a leftover reach the state? It does if the constant itself has entered the state, or if the function
 *    stores more once the constant has an extra entry. Otherwise the constant is a cache.
 * 2. Is a reset safe? It is if the function makes its change again after a reset. Otherwise the constant is a cache.
 *
 * The function does not run again unless it has failed, or has stored a key or value that the constant has too.
 */
import { isObject } from "@quorate/base";
import { type Container, contentOf, isLeaf, objectsIn, shallowCopy } from "./copy-value.ts";
import { hasChanged, restoreAll, SavedObject } from "./saved-object.ts";
import { isOpaque, Trace } from "./trace.ts";

/** A constant that has this many values after one call is a table, and a trial would take too long. */
const FILLED_PARTS_MAX = 10_000;

/** `unknown` means that a reset is safe, but the run has not shown whether it is needed. */
export type Verdict = "default" | "cache" | "unknown";

/** What one run of a function has stored or sent. For a query, that is its answer. */
export interface Outcome {
  /** The function's own objects that are or were in the state. */
  readonly inserted: ReadonlySet<object>;
  readonly written: Trace;
  readonly hasFailed: boolean;
}

interface Trial {
  readonly first: Outcome;
  runAgain(): Outcome;
  /** Whether the first run has changed a numeric variable that the latest run has left alone. */
  hasCursor(): boolean;
}

/**
 * Leaves the constant as it is.
 *
 * @param loaded - the objects of the constant, as they were loaded.
 */
export function judge(loaded: readonly SavedObject[], trial: Trial): Verdict {
  const changed = loaded.filter(hasChanged).map(({ object }) => object);
  // All its changes were made in the state, and have been undone.
  if (changed.length === 0) return "default";
  if (changed.every((object) => !isLeaf(object) && Object.isFrozen(object))) return "cache";
  const { inserted, written, hasFailed } = trial.first;
  const isInserted = changed.some((object) => inserted.has(object));
  if (!isInserted) {
    if (changed.reduce((sum, object) => sum + contentOf(object).length, 0) > FILLED_PARTS_MAX) return "cache";
    // A call may have failed before it could store its copy.
    if (!hasFailed && !written.mentions(new Trace(changed))) return "cache";
  }
  const present = saveAll(loaded.map(({ object }) => object));
  try {
    return isInserted ? judgeInserted(loaded, changed, trial) : judgeCopied(loaded, changed, trial);
  } finally {
    restoreAll(present);
  }
}

function judgeInserted(loaded: readonly SavedObject[], changed: readonly object[], trial: Trial): Verdict {
  restoreAll(loaded);
  const { inserted } = trial.runAgain();
  const isFilledOnce = !loaded.some(hasChanged) && changed.some((object) => inserted.has(object));
  return isFilledOnce ? "cache" : "default";
}

function judgeCopied(loaded: readonly SavedObject[], changed: readonly object[], trial: Trial): Verdict {
  const { written, hasFailed } = trial.first;
  const filled = new Trace(changed);
  for (const object of changed) addEntry(object);
  const extended = saveAll(changed);
  const isLeaking = !trial.runAgain().written.isAsLargeAs(written);
  if (!isLeaking && !hasFailed) return "cache";
  const isChangedAgain = extended.some(hasChanged);
  // A `Map` is the documented place for data that stays, which may be a count of failed calls.
  if (isChangedAgain && !isLeaking && changed.every((object) => object instanceof Map)) return "cache";
  // Another run would move the cursor past entries that the cache then lacks.
  if (!isChangedAgain && trial.hasCursor()) return "cache";
  restoreAll(loaded);
  trial.runAgain();
  if (!loaded.some(hasChanged)) return "cache";
  // Entries may differ in a random id.
  const refilled = new Trace(changed);
  const isRefilled = refilled.count === filled.count && refilled.sharesPartWith(filled);
  if (!isChangedAgain && !isRefilled) return "cache";
  return isLeaking ? "default" : "unknown";
}

/** Saves the objects, and all data in them. */
export function saveAll(objects: readonly object[]): readonly SavedObject[] {
  const data = [...objectsIn(objects, isOpaque)].filter((object) => isLeaf(object) || !isOpaque(object));
  return data.map((object) => new SavedObject(object));
}

/** Adds an entry that resembles the last one, as the call of another room might have. */
function addEntry(object: object): void {
  if (isLeaf(object) || contentOf(object).length === 0) return;
  if (Array.isArray(object)) Reflect.set(object, object.length, variantOf(object.at(-1)));
  else if (object instanceof Set) object.add(variantOf([...object].at(-1)));
  else if (object instanceof Map) {
    const [key, value] = [...(object as Map<unknown, unknown>)].at(-1)!;
    object.set(variantOf(key), value);
  } else {
    const [key, value] = Object.entries(object as Record<string, unknown>).at(-1)!;
    Reflect.set(object, variantOf(key) as string, value);
  }
}

function variantOf(value: unknown): unknown {
  if (typeof value === "string") return `${value}~`;
  if (typeof value === "number") return value + 0.5;
  if (typeof value === "bigint") return -value - 1n;
  return isObject(value) && !isOpaque(value) ? shallowCopy(value as Container) : value;
}
