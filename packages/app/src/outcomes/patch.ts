/**
 * A patch describes a sealed value by an earlier one (deploy rule 15). Logs keep patches, so their meaning must never change.
 *
 * `steps` is a flat list in this grammar. Each `new`, and each key of `added`, takes the next of `values`.
 *
 *     value := new | changed entry* end
 *     entry := kept FROM COUNT | edited FROM value | added COUNT
 */
import { isObject, seal, weightOf } from "@quorate/base";

export interface Patch {
  readonly steps: readonly number[];
  readonly values: readonly unknown[];
}

const [NEW, CHANGED, KEPT, EDITED, ADDED, END] = [0, 1, 2, 3, 4, 5];
/** A lighter container is cheaper to send than to compare. */
const PATCHED_WEIGHT_MIN = 64;

type Kind = "list" | "set" | "object" | "map";

/** Lists and sets have no keys. */
interface Entries {
  readonly keys: readonly unknown[] | null;
  readonly values: readonly unknown[];
}

/** Both values must be sealed. It compares references, so it takes time only for the containers that have changed. */
export function diff(old: unknown, next: unknown): Patch {
  const patch = { steps: [], values: [] };
  diffValue(old, next, patch);
  return patch;
}

/** `old` and the values of the patch must be sealed, and so is the result. */
export function applyPatch(old: unknown, { steps, values }: Patch): unknown {
  let [stepAt, valueAt] = [0, 0];
  const readValue = (before: unknown): unknown => {
    if (steps[stepAt++] === NEW) return values[valueAt++];
    const kind = kindOf(before);
    if (kind === null) throw new TypeError("a patch does not fit its state");
    const from = entriesOf(before as object, kind);
    const [keys, parts]: [unknown[], unknown[]] = [[], []];
    for (let step = steps[stepAt++]; step !== END; step = steps[stepAt++]) {
      const first = steps[stepAt++]!;
      if (step === ADDED) {
        for (let left = first; left > 0; left--) {
          if (from.keys !== null) keys.push(values[valueAt++]);
          parts.push(values[valueAt++]);
        }
      } else if (step === KEPT || step === EDITED) {
        for (let at = first, end = first + (step === KEPT ? steps[stepAt++]! : 1); at < end; at++) {
          if (from.keys !== null) keys.push(from.keys[at]);
          parts.push(step === KEPT ? from.values[at] : readValue(from.values[at]));
        }
      } else throw new TypeError("a patch ends too early");
    }
    return build(kind, keys, parts);
  };
  return readValue(old);
}

interface Draft {
  readonly steps: number[];
  readonly values: unknown[];
}

function diffValue(old: unknown, next: unknown, patch: Draft): void {
  const { steps } = patch;
  if (!isPatchable(old, next)) {
    steps.push(NEW);
    return void patch.values.push(next);
  }
  const kind = kindOf(old)!;
  const [before, after] = [entriesOf(old as object, kind), entriesOf(next as object, kind)];
  const find = finderOf(before.keys ?? before.values);
  steps.push(CHANGED);
  // The place of the last run in `steps`, while the next entry may join it.
  let run = -1;
  for (let index = 0, expected = 0; index < after.values.length; index++) {
    const value = after.values[index];
    let from = find(after.keys === null ? value : after.keys[index], expected);
    // In a list, a changed item usually stands where the old one stood.
    if (from < 0 && after.keys === null && isPatchable(before.values[expected], value)) from = expected;
    if (from < 0) {
      if (steps[run] === ADDED) steps[run + 1]!++;
      else run = steps.push(ADDED, 1) - 2;
      if (after.keys !== null) patch.values.push(after.keys[index]);
      patch.values.push(value);
      if (after.keys === null && after.values.length <= before.values.length) expected++;
      continue;
    }
    if (!Object.is(before.values[from], value)) {
      steps.push(EDITED, from);
      diffValue(before.values[from], value, patch);
      run = -1;
    } else if (steps[run] === KEPT && steps[run + 1]! + steps[run + 2]! === from) steps[run + 2]!++;
    else run = steps.push(KEPT, from, 1) - 3;
    expected = from + 1;
  }
  steps.push(END);
}

/** Returns a function that finds an item; −1 if it is absent. Most changes need no index of all items. */
function finderOf(items: readonly unknown[]): (item: unknown, expected: number) => number {
  let places: Map<unknown, number> | null = null;
  let searches = 0;
  return (item, expected) => {
    if (expected < items.length && Object.is(items[expected], item)) return expected;
    if (++searches > 4) places ??= new Map(items.map((each, place) => [each, place]));
    const ahead = places === null ? items.indexOf(item, expected) : -1;
    const place = ahead >= 0 ? ahead : (places?.get(item) ?? (places === null ? items.indexOf(item) : -1));
    // Neither search tells 0 from −0.
    return place >= 0 && Object.is(items[place], item) ? place : -1;
  };
}

function isPatchable(old: unknown, next: unknown): boolean {
  return isObject(old) && weightOf(old) >= PATCHED_WEIGHT_MIN && kindOf(old) !== null && kindOf(old) === kindOf(next);
}

function kindOf(value: unknown): Kind | null {
  if (!isObject(value)) return null;
  if (Array.isArray(value)) return "list";
  if (Object.getPrototypeOf(value) === Object.prototype) return "object";
  return value instanceof Map ? "map" : value instanceof Set ? "set" : null;
}

function entriesOf(container: object, kind: Kind): Entries {
  if (kind === "list") return { keys: null, values: container as unknown[] };
  if (kind === "object") return { keys: Object.keys(container), values: Object.values(container) };
  const collection = container as Map<unknown, unknown>;
  return { keys: kind === "map" ? [...collection.keys()] : null, values: [...collection.values()] };
}

/** Seals each container as it is built. A later `adopt` would copy it again. */
function build(kind: Kind, keys: readonly unknown[], parts: unknown[]): object {
  if (kind === "list") return seal(parts, parts);
  if (kind === "set") return seal(new Set(parts), parts);
  if (kind === "map") {
    const pairs = keys.map((key, index) => [key, parts[index]] as const);
    return seal(new Map(pairs), pairs.flat());
  }
  const object: Record<string, unknown> = {};
  for (let index = 0; index < keys.length; index++) object[keys[index] as string] = parts[index];
  return seal(object, parts);
}
