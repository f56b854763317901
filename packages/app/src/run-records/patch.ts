/**
 * A patch describes a sealed value by an earlier one (deploy rule 15). Logs keep patches, so their meaning must never change.
 *
 * `steps` is a flat list in this grammar. Each `new`, and each key of `added`, takes the next of `values`.
 *
 *     value := new | changed entry* end
 *     entry := kept FROM COUNT | edited FROM value | added COUNT
 */
import { isObject, weightOf } from "@quorate/base";
import { ContainerBuilder, containerKindOf, expand, trimSharedChunks } from "@quorate/machine";

export interface Patch {
  readonly steps: readonly number[];
  readonly values: readonly unknown[];
}

const [NEW, CHANGED, KEPT, EDITED, ADDED, END] = [0, 1, 2, 3, 4, 5];
/** A lighter container is cheaper to send than to compare. */
const PATCHED_WEIGHT_MIN = 64;

/** Both values must be sealed. It compares references, so it takes time only for the chunks that have changed. */
export function diff(old: unknown, next: unknown): Patch {
  const patch = { steps: [], values: [] };
  diffValue(old, next, patch);
  return { steps: patch.steps, values: patch.values.map(expand) };
}

/** `old` and the values of the patch must be sealed, and so is the result. Its parts may be chunked. */
export function applyPatch(old: unknown, { steps, values }: Patch): unknown {
  let stepAt = 0;
  let valueAt = 0;
  const readValue = (before: unknown): unknown => {
    if (steps[stepAt++] === NEW) return values[valueAt++];
    const kind = containerKindOf(before);
    if (kind === null) throw new TypeError("a patch does not fit its state");
    const builder = new ContainerBuilder(before as object, kind);
    for (let step = steps[stepAt++]; step !== END; step = steps[stepAt++]) {
      const first = steps[stepAt++]!;
      if (step === ADDED) {
        for (let left = first; left > 0; left--) {
          const key = builder.hasKeys ? values[valueAt++] : undefined;
          builder.add(key, values[valueAt++]);
        }
      } else if (step === KEPT) builder.keep(first, steps[stepAt++]!);
      else if (step === EDITED) builder.replace(first, readValue(builder.oldValueAt(first)));
      else throw new TypeError("a patch ends too early");
    }
    return before === old ? builder.finishPlain() : builder.finish();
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
  const { head, before, after, tail } = trimSharedChunks(old as object, next as object);
  const find = finderOf(before.keys ?? before.values);
  steps.push(CHANGED);
  // The place of the last run in `steps`, while the next entry may join it.
  let run = head > 0 ? pushKept(steps, -1, 0, head) : -1;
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
      steps.push(EDITED, head + from);
      diffValue(before.values[from], value, patch);
      run = -1;
    } else run = pushKept(steps, run, head + from, 1);
    expected = from + 1;
  }
  if (tail > 0) pushKept(steps, run, head + before.values.length, tail);
  steps.push(END);
}

/** Extends the run at `run` if it can. Returns the place of the run that has the entries. */
function pushKept(steps: number[], run: number, from: number, count: number): number {
  if (run < 0 || steps[run] !== KEPT || steps[run + 1]! + steps[run + 2]! !== from)
    return steps.push(KEPT, from, count) - 3;
  steps[run + 2]! += count;
  return run;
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
  return (
    isObject(old) &&
    weightOf(old) >= PATCHED_WEIGHT_MIN &&
    containerKindOf(old) !== null &&
    containerKindOf(old) === containerKindOf(next)
  );
}
