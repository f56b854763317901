/** Random methods. The same code runs on the state of a room and on plain objects. */
import assert from "node:assert/strict";
import { inspect } from "node:util";
import { encodeCbor } from "@quorate/base";
import * as fc from "fast-check";
import _ from "lodash";

export const initial = () => ({
  orders: [1, 2, 3].map((id) => ({ id, lines: [{ n: id }] })),
  byId: { a: { n: 1 } },
  cents: new Map<unknown, unknown>([
    ["a", { n: 1 }],
    ["b", 2],
    [{ n: 3 }, [4]],
  ]),
  tags: new Set(["a", { n: 2 }]),
});

/** Returns a deep copy in which no object occurs twice. */
export function treeOf(value) {
  if (Array.isArray(value)) return value.map(treeOf);
  if (value instanceof Date || ArrayBuffer.isView(value)) return structuredClone(value);
  if (value instanceof Map) return new Map([...value].map(treeOf));
  if (value instanceof Set) return new Set([...value].map(treeOf));
  return _.isObject(value) ? Object.fromEntries(Object.entries(value).map(treeOf)) : value;
}

/** Unlike `deepEqual`, this sees the order of keys. */
export const fingerprintOf = (value: unknown): string => Buffer.from(encodeCbor(value)).toString("latin1");

export function assertSameData(real: unknown, expected: unknown): void {
  if (fingerprintOf(real) === fingerprintOf(expected)) return;
  const [one, other] = [real, expected].map((each) => inspect(each, { depth: null, maxStringLength: 40 }));
  assert.equal(one, other);
  assert.fail(`long texts differ in ${one}`);
}

function partsOf(value): unknown[] {
  if (value instanceof Map) return [...value].flat();
  return value instanceof Set ? [...value] : Object.values(value);
}

/** Lists an object once for each of its places. */
export const objectsOf = (value) => (_.isObject(value) ? [value, ...partsOf(value).flatMap(objectsOf)] : []);

export function hasAlias(value: unknown): boolean {
  const objects = objectsOf(value).filter((object) => !(object instanceof Date || ArrayBuffer.isView(object)));
  return new Set(objects).size < objects.length;
}

function follow(value, [choice, ...rest]: readonly number[]) {
  if (choice === undefined) return value;
  // A lookup takes another path through a draft than an iteration.
  const parts = (value instanceof Map && choice < 4 ? [value.get("a")] : partsOf(value)).filter(_.isObject);
  return parts.length === 0 ? value : follow(parts[choice % parts.length], rest);
}

/** Each makes the value of an edit, from another part of the state, a number, or a default that outlives the call. */
const VALUES = [
  ({ n }) => n,
  () => undefined,
  ({ n }) => ({ n, list: [n] }),
  ({ n }) => new Map([["a", { n }]]),
  ({ n }) => new Set([n, [n]]),
  ({ other }) => other,
  ({ other }) => ({ other }),
  ({ other }) => partsOf(other),
  ({ other }) => _.clone(other),
  ({ other }) => _.cloneDeep(other),
  ({ other }) => treeOf(structuredClone(other)),
  ({ shared }) => shared,
];

const OF_LISTS = [
  (list, { value }) => list.push(value),
  (list, { value }) => list.unshift(value),
  (list) => list.pop(),
  (list) => list.shift(),
  (list, { n, value }) => list.splice(n, 1, value, n),
  (list, { value }) => list.splice(list.indexOf(value), 1),
  (list, { n, value }) => (list[Math.min(n, list.length)] = value),
  (list, { n }) => (list.length = Math.min(n, list.length)),
  (list) => Array.prototype.reverse.call(list),
  (list) => list.sort((one, other) => _.size(one) - _.size(other)),
  (list, { n, value }) => list.fill(value, n),
  (list, { n }) => list.copyWithin(0, n),
  (list) => _.remove(list, _.isNumber),
];
const OF_OBJECTS = [
  (object, { key, value }) => (object[key] = value),
  (object, { key, value }) => (object[key] ??= value),
  (object, { key, value }) => Object.assign(object, { [key]: value }),
  (object, { key }) => delete object[key],
  (object, { key, value }) => [delete object[key], (object[key] = value)],
  (object, { key }) => ([object.a, object[key]] = [object[key], object.a]),
  (object, { key }) => [key in object, Object.getOwnPropertyDescriptor(object, key)],
];
const OF_COLLECTIONS = [
  (collection, { key }) => collection.delete(key),
  (collection, { value }) => [collection.has(value), collection.delete(value), collection.size],
  (collection) => collection.clear(),
  (collection) =>
    collection.forEach((_value, key) => collection.delete([...collection.keys()].findLast((each) => each !== key))),
  (collection) => [_.isEqual(collection, treeOf(collection)), ...collection.entries(), ...collection.values()],
];
const OF_MAPS = [
  ...OF_COLLECTIONS,
  (map, { key, value }) => map.set(key, value).get(key) === value,
  (map, { key, value }) => map.set(key, map.get(key) ?? value),
  (map, { n, value }) => map.set(value, n),
];
const OF_SETS = [
  ...OF_COLLECTIONS,
  (set, { value }) => set.add(value),
  (set, { key }) => set.add(key).size,
  (set, { key }) => [set.union?.(new Set([key])), set.isSubsetOf?.(new Set([key]))],
];

const path = fc.array(fc.nat(11), { maxLength: 3 });
const edit = fc.record({
  path,
  otherPath: path,
  action: fc.nat(1_000),
  source: fc.nat(VALUES.length - 1),
  key: fc.constantFrom("a", "b", "n", "7"),
  n: fc.nat(3),
});

export const methods = fc.record({
  edits: fc.array(edit, { minLength: 1, maxLength: 6 }),
  ending: fc.constantFrom("return", "return", "return", "return", "spread", "throw", "property", "pollute"),
});

const OBJECTS_MAX = 30;

/**
 * Returns the answer of each edit.
 *
 * @param copies - whether a value that an edit leaves in two places is copied, so that the state can be stored.
 */
export function runMethod(c, { edits, ending }, shared: object, copies = false): unknown[] {
  const answers = edits.map(({ path: targetPath, otherPath, action, source, key, n }) => {
    const target = follow(c.state, targetPath);
    const drawn = VALUES[source]!({ n, shared, other: follow(c.state, otherPath) });
    const objects = objectsOf(drawn);
    const value = objects.includes(target) || objects.length > OBJECTS_MAX ? n : drawn;
    const actions = actionsOf(target);
    const answer = treeOf(actions[action % actions.length]!(target, { key, n, value }));
    if (copies && hasAlias(c.state)) c.state = treeOf(c.state);
    return answer;
  });
  if (ending === "spread") c.state = { ...c.state };
  if (ending === "throw") throw new Error("on purpose");
  if (ending === "property") follow(c.state, edits[0].path)[-1] = 1;
  if (ending === "pollute") c.state[edits[0].n < 2 ? "__proto__" : "constructor"].polluted = 1;
  return answers;
}

function actionsOf(target: object) {
  if (Array.isArray(target)) return OF_LISTS;
  if (target instanceof Map) return OF_MAPS;
  return target instanceof Set ? OF_SETS : OF_OBJECTS;
}
