import { isPersistentMap } from "./map-brand.ts";
import { isDate, isList, showData, showKey } from "./show-data.ts";

/** Maximum number of differences that a report lists. */
const DIFFERENCES_MAX = 3;

/**
 * A part that differs between two values. `one` or `other` is `undefined` if that value lacks the
 * part.
 */
interface Difference {
  /** Where the part is, for example `bank.accounts[2]`. */
  readonly path: string;
  readonly one: unknown;
  readonly other: unknown;
}

/** Describes the first parts in which two values differ, such as `accounts.ann is 3, not 4`. The paths begin with `name`. */
export function listDifferences(one: unknown, other: unknown, name: string = ""): string[] {
  const descriptions: string[] = [];
  for (const difference of findDifferences(one, other, name)) {
    const [first, second] = [difference.one, difference.other].map((part) =>
      part === undefined ? "missing" : showData(part),
    );
    descriptions.push(`${difference.path.replace(/^\./u, "")} is ${first}, not ${second}`);
    if (descriptions.length === DIFFERENCES_MAX) break;
  }
  return descriptions;
}

function* findDifferences(one: unknown, other: unknown, path: string): Generator<Difference, void> {
  const [left, right] = [partsOf(one), partsOf(other)];
  if (left === null || right === null) {
    if (showData(one, Infinity) !== showData(other, Infinity)) yield { path, one, other };
    return;
  }
  let differs = false;
  for (const key of new Set([...left.keys(), ...right.keys()])) {
    for (const difference of findDifferences(left.get(key), right.get(key), path + key)) {
      differs = true;
      yield difference;
    }
  }
  const [first, second] = [[...left.keys()], [...right.keys()]];
  if (differs || first.join() === second.join()) return;
  yield { path: `the order in ${path.replace(/^\./u, "")}`, one, other };
}

/**
 * Returns the parts of a value by their path, in order. Null for a value that cannot have parts,
 * such as a number.
 */
function partsOf(value: unknown): ReadonlyMap<string, unknown> | null {
  if (typeof value !== "object" || value === null || value instanceof Uint8Array || isDate(value)) return null;
  if (value instanceof Map || isPersistentMap(value))
    return new Map([...value].map(([key, part]) => [pathPartOf(key), part as unknown]));
  if (value instanceof Set) return new Map([...value].map((part) => [pathPartOf(part), part as unknown]));
  if (isList(value)) return new Map(Array.from(value, (part, index) => [pathPartOf(index), part]));
  return new Map(Object.entries(value).map(([key, part]) => [pathPartOf(key), part as unknown]));
}

function pathPartOf(key: unknown): string {
  const shownKey = showKey(key);
  return shownKey === key ? `.${shownKey}` : `[${shownKey}]`;
}
