/** States with containers around the size of a chunk, and random changes of them. The same code runs on plain objects. */
import * as fc from "fast-check";
import { methods, runMethod } from "../methods/edits.ts";

const KINDS = ["list", "object", "map", "set"] as const;
/** More changes than an overlay takes, and more lookups than a container answers without an index. */
const MANY = 18;

const VALUES = [
  (n) => n,
  (n) => ({ n }),
  (n) => ({ n }),
  (n) => [n, { n }],
  (n) => Array.from({ length: n % 7 }, (_, at) => ({ at })),
  (n) => new Map([1, 2, 3, 4, 5].slice(0, n % 6).map((key) => [key, [n]])),
  (n) => "aé€😀".repeat(n % 9),
  (n) => [undefined, null, NaN, -0, 2n ** 70n, 0.5, true][n % 7],
];

const valueOf = (source: number, n: number) => VALUES[source % VALUES.length]!(n);

/** The keys of an object are integers and names, so new ones go to its start, its middle and its end. */
function containerOf(kind: (typeof KINDS)[number], size: number, source: number) {
  const entries = Array.from({ length: size }, (_, at) => [
    at % 4 === 3 ? `k${at}` : 2 * at,
    valueOf(source * at + 1, at),
  ]);
  if (kind === "list") return entries.map(([, value]) => value);
  if (kind === "set") return new Set(entries.map(([key]) => key));
  return kind === "map" ? new Map(entries as never) : Object.fromEntries(entries);
}

/** For each kind: its number of chunks, the entries beyond or short of that, and which values it has. */
export const shapes = fc.tuple(
  ...KINDS.map(() => fc.tuple(fc.constantFrom(0, 1, 1, 2, 3, 5), fc.constantFrom(-1, 0, 1), fc.nat(3))),
);

export function stateOf(shape, chunkEntries: number) {
  const sizeOf = ([chunks, more]) => Math.max(0, Math.min(chunks * chunkEntries, 64) + more);
  const [list, object, map, set] = KINDS.map((kind, at) => containerOf(kind, sizeOf(shape[at]), shape[at][2]));
  // A large container may lie below a small one.
  return { list, object, inner: { map, set }, dates: [new Date(0), new Date(1), new Date(2)] };
}

/** The same operations on each kind of container. */
const ACCESS = {
  list: (list) => ({
    get: (key) => list[key],
    has: (key) => key in list,
    set: (key, value) =>
      void (list[Number.isInteger(key) ? Math.min(Math.abs(key), list.length) : list.length] = value),
    remove: (key) => (Number.isInteger(key) && key < list.length ? list.splice(key, 1) : list.pop()),
    keys: () => [...list.keys()],
    copy: () => [...list],
  }),
  object: (object) => ({
    get: (key) => object[key],
    has: (key) => key in object,
    set: (key, value) => void (object[key] = value),
    remove: (key) => delete object[key],
    keys: () => Object.keys(object),
    copy: () => ({ ...object }),
  }),
  map: (map) => ({
    get: (key) => map.get(key),
    has: (key) => [map.has(key), map.size],
    set: (key, value) => map.set(key, value).size,
    remove: (key) => map.delete(key),
    keys: () => [...map.keys()],
    copy: () => new Map(map),
  }),
  set: (set) => ({
    get: (key) => set.has(key),
    has: (key) => [set.has(key), set.size],
    set: (key) => set.add(key).size,
    remove: (key) => set.delete(key),
    keys: () => [...set],
    copy: () => new Set(set),
  }),
};

const numbersFrom = (first: number, count: number): number[] => Array.from({ length: count }, (_, at) => first + at);

function changeInPlace(part, n: number): unknown {
  if (Array.isArray(part)) return part.push(n);
  if (part instanceof Map) return part.set(n % 3, n).size;
  return typeof part === "object" && part !== null && !(part instanceof Set) && (part.n = n);
}

const ACTIONS = {
  get: ({ get }, { key }) => get(key),
  has: ({ has }, { key }) => has(key),
  set: ({ set }, { key, n, source }) => set(key, valueOf(source, n)),
  remove: ({ remove, has }, { key }) => [remove(key), has(key)],
  addAgain: ({ remove, set, get }, { key, n, source }) => [remove(key), set(key, valueOf(source, n)), get(key)],
  addAndRemove: ({ remove, set }, { key, n }) => [set(key, n), remove(key)],
  replaceKey: ({ remove, set }, { key, n }) => [remove(key), set(n, n)],
  changePart: ({ get }, { key, n }) => changeInPlace(get(key), n),
  lookUpMany: ({ has }, { n }) => numbersFrom(n % 3, MANY).map(has),
  setSome: ({ set }, { n, source }) => numbersFrom(n, source < 2 ? MANY : source).map((key) => set(key, key)),
  removeSome: ({ remove }, { n, source }) =>
    numbersFrom(n % 4, source < 2 ? MANY : source)
      .toReversed()
      .map(remove),
  /** Without a look at the keys, which would copy the container. The last key of a new one is among these. */
  removeLast: ({ has, remove }) => {
    const candidates = numbersFrom(0, 66).map((at) => (at % 4 === 3 ? `k${at}` : 2 * at));
    return remove(candidates.findLast((each) => [has(each)].flat()[0]));
  },
  keys: ({ keys }) => keys(),
  copy: ({ copy }, _edit, holder, kind) => void (holder[kind] = copy()),
  show: (_access, _edit, holder, kind) => structuredClone(holder[kind]),
  /** The state has typed arrays, or no longer. A method then gets plain containers. */
  toggleBytes: (_access, { n }, holder) =>
    n % 4 === 0 ? (holder.bytes = new Uint8Array(n)).length : delete holder.bytes,
  anyEdit(_access, { edits }, holder, kind) {
    const c = { state: holder[kind] };
    const answers = runMethod(c, { edits, ending: "return" }, { items: [] }, true);
    holder[kind] = c.state;
    return answers;
  },
};

const key = fc.oneof(
  { weight: 6, arbitrary: fc.nat(12) },
  fc.nat(70),
  fc.constantFrom("k3", "k7", "a", "01", -1, -0, NaN, undefined, 2 ** 32 - 2, 2 ** 32 - 1, 2 ** 40),
);
const frequent = ["set", "set", "remove", "changePart", "changePart", "addAgain"];
const byKey = fc.record({
  action: fc.constantFrom(...Object.keys(ACTIONS).filter((name) => name !== "anyEdit"), ...frequent),
  key,
  n: fc.nat(20),
  source: fc.nat(VALUES.length - 1),
});
const anyEdit = methods.map(({ edits }) => ({ action: "anyEdit", edits: edits.slice(0, 2) }));

/** What one call does. Its edits mostly meet in one container. */
export const largeEdits = fc.array(
  fc.tuple(
    fc.constantFrom(...KINDS),
    fc.array(fc.oneof({ weight: 10, arbitrary: byKey }, anyEdit), { minLength: 1, maxLength: 4 }),
  ),
  { minLength: 1, maxLength: 2 },
);

/** Returns the answer of each edit. An answer that is a part of the state shows the later edits too. */
export function applyEdits(state, drawn): unknown[] {
  return drawn.flatMap(([kind, edits]) => {
    const holder = kind === "map" || kind === "set" ? state.inner : state;
    return edits.map((edit) => [ACTIONS[edit.action](ACCESS[kind](holder[kind]), edit, holder, kind)]);
  });
}
