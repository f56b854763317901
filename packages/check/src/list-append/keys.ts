import { CheckError } from "../errors.ts";
import { type Scalar, showValue } from "../operation.ts";
import type { Findings } from "./anomaly.ts";
import { label, type ListStep, type ListTransaction, showList } from "./transaction.ts";

export interface Append {
  readonly writer: number;
  readonly element: Scalar;
  /** The writer's preceding append to this key. */
  readonly previous: Append | undefined;
  isLast: boolean;
}

export interface Read {
  readonly reader: number;
  readonly list: readonly Scalar[];
  /** Length of the list before the reader's own appends. */
  readonly found: number;
  readonly alsoAppends: boolean;
}

/** What a history says about one key. */
export interface KeyHistory {
  readonly key: string;
  readonly appends: Map<Scalar, Append>;
  /** The last read of each `ok` transaction. It implies the earlier ones. */
  readonly reads: Read[];
}

/**
 * Sorts the steps of a history by key, and reports transactions that contradict themselves.
 *
 * @throws CheckError `BAD_HISTORY` if an element is appended to a key twice.
 */
export function indexByKey(history: readonly ListTransaction[], findings: Findings): KeyHistory[] {
  const keys = new Map<string, KeyHistory>();
  for (const [index, transaction] of history.entries()) {
    const stepsByKey = new Map<string, ListStep[]>();
    for (const step of transaction.steps) {
      stepsByKey.getOrInsert(step.key, []).push(step);
    }
    for (const [key, steps] of stepsByKey) {
      addAppends(
        keys.getOrInsertComputed(key, () => ({ key, appends: new Map(), reads: [] })),
        index,
        steps,
        transaction.invokedLine,
      );
      if (transaction.outcome === "ok") addRead(keys.get(key)!, index, steps, findings);
    }
  }
  return [...keys.values()];
}

function addAppends({ key, appends }: KeyHistory, writer: number, steps: readonly ListStep[], line?: number): void {
  let previous: Append | undefined;
  for (const step of steps) {
    if (step.f !== "append") continue;
    const other = appends.get(step.element);
    if (other !== undefined) {
      const what = `${label(writer)} appends ${showValue(step.element)} to ${showValue(key)}`;
      throw new CheckError(
        "BAD_HISTORY",
        `${what}, as ${label(other.writer)} did; use each element once per key`,
        line,
      );
    }
    previous = { writer, element: step.element, previous, isLast: false };
    appends.set(step.element, previous);
  }
  if (previous !== undefined) previous.isLast = true;
}

function addRead(
  { key, appends, reads }: KeyHistory,
  reader: number,
  steps: readonly ListStep[],
  findings: Findings,
): void {
  const alsoAppends = steps.some(({ f }) => f === "append");
  const own: Scalar[] = [];
  let found: readonly Scalar[] | undefined;
  let last: readonly Scalar[] = [];
  for (const step of steps) {
    if (step.f === "append") {
      own.push(step.element);
      continue;
    }
    last = step.list;
    found ??= last.filter((element) => !alsoAppends || appends.get(element)?.writer !== reader);
    const expected = found.concat(own);
    if (last.length === expected.length && firstDifference(last, expected) < 0) continue;
    const what = `${label(reader)} read ${showValue(key)} as ${showList(last)}`;
    return findings.add("internal", [reader], [`${what}, but its own steps imply ${showList(expected)}.`]);
  }
  if (found !== undefined) reads.push({ reader, list: last, found: found.length, alsoAppends });
}

/** Returns -1 if `prefix` is a prefix of `list`. */
export function firstDifference(prefix: readonly Scalar[], list: readonly Scalar[]): number {
  return prefix.findIndex((element, at) => element !== list[at]);
}
