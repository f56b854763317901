/** What the callers of the key-value store do. */
import * as fc from "fast-check";

/** Some are prefixes of others. UTF-8 would order the last two the other way round. */
export const KEYS = ["a", "a/", "a/1", "a/2", "a0", "b", "b/1", "😀", "\uffff"];

export const some = (fields) => fc.record(fields, { requiredKeys: [] });
export const named = (name: string, ...parameters: fc.Arbitrary<unknown>[]) =>
  fc.tuple(fc.constant(name), ...parameters);
export const few = <T>(each: fc.Arbitrary<T>, maxLength: number) => fc.array(each, { maxLength });

export const key = fc.constantFrom(...KEYS);
export const text = fc.constantFrom("", "0", "1", "-7", "07", "9007199254740991", "x", "é", "long".repeat(90));
export const range = fc.oneof(
  fc.record({ key }),
  fc.record({ prefix: fc.constantFrom("", "", "a", "a/", "b", "\uffff") }),
  fc.record({ from: fc.oneof(fc.constant(""), key), end: key }, { requiredKeys: ["from"] }),
);
export const flag = fc.boolean();
const limit = fc.nat(3);
const lifetime = fc.constantFrom(
  ...[{}, {}, {}, {}, { keepLifetime: true }, { keepLifetime: true }, { ephemeral: true }],
  ...[{ ttlMs: 5 }, { ttlMs: 150 }, { ttlMs: 60, ephemeral: true }],
);
const putOptions = fc.tuple(lifetime, some({ previous: flag })).map(([one, other]) => ({ ...one, ...other }));
export const paging = { limit, after: key, descending: flag, keysOnly: flag };
/** Stands for the `modRevision` that this key has just before the command. */
const revisionOf = fc.record({ revisionOf: key });
export const operator = fc.constantFrom("=", "!=", "<", ">");
export const compared = fc.oneof(key, key, range);

const condition = fc.oneof(
  named("value", compared, operator, text),
  named("version", compared, operator, fc.nat(3)),
  named("createRevision", compared, operator, revisionOf),
  named("modRevision", compared, operator, revisionOf),
  named("session", compared, fc.constantFrom("=", ">"), fc.constant(0)),
  named("absent", key),
  named("present", key),
);
const WRITES = {
  put: [key, text, putOptions],
  touch: [key, lifetime],
  delete: [key, some({ previous: flag })],
  deleteRange: [range, some({ previous: flag, limit })],
  compareAndSet: [
    key,
    fc.oneof(fc.constant(null), text, fc.record({ modRevision: revisionOf })),
    fc.option(text),
    lifetime,
  ],
  increment: [key, fc.integer({ min: -2, max: 2 })],
  append: [key, text],
};
const reading = fc.oneof(named("get", key), named("range", range, some({ ...paging, countOnly: flag })));
const simple = fc.oneof(
  reading,
  named("put", ...WRITES.put),
  ...Object.entries(WRITES).map(([name, parameters]) => named(name, ...parameters)),
);
const transactionOf = (each: fc.Arbitrary<unknown>) => [few(condition, 2), few(each, 4), few(each, 2)];
const nested = named("transaction", ...transactionOf(simple));

/** `back` reads the store as it was that many changes ago. */
const freshness = { level: fc.constantFrom("linearizable", "lease", "session", "stale"), back: fc.nat(8) };
export const watching = some({
  previous: flag,
  keysOnly: flag,
  progress: flag,
  only: fc.constantFrom("puts", "deletes"),
});
/** After each event, the reader is busy for this long. */
export const readerMs = fc.constantFrom(0, 0, 30, 400);

/** Writes of one key, as `[name, ...parameters]`. It often comes back with a version or a value that it has had. */
export const churn = key.chain((hot) => {
  const put = named("put", fc.constant(hot), fc.constantFrom("0", "1"), fc.constant({}));
  const remove = named("delete", fc.constant(hot), fc.constant({}));
  const writes = fc.oneof(fc.tuple(put), fc.tuple(remove), fc.tuple(remove, put), fc.tuple(remove, put));
  return fc.array(writes, { minLength: 2, maxLength: 3 });
});

export const COMMANDS = {
  put: [14, ...WRITES.put],
  touch: [2, ...WRITES.touch],
  delete: [2, ...WRITES.delete],
  deleteRange: [2, ...WRITES.deleteRange],
  compareAndSet: [4, ...WRITES.compareAndSet],
  increment: [3, ...WRITES.increment],
  append: [3, ...WRITES.append],
  transaction: [8, ...transactionOf(fc.oneof(simple, simple, simple, nested))],
  readTransaction: [2, ...transactionOf(reading)],
  get: [2, key],
  read: [3, key, some(freshness)],
  range: [3, range, some({ ...paging, ...freshness })],
  scan: [3, range, some({ ...paging, ...freshness }), readerMs],
  count: [2, range, some(freshness)],
  scanThroughCompaction: [2, flag, flag],
  countThroughCompaction: [1, key],
  status: [1],
  compact: [1, fc.nat(8)],
  lookBack: [1, churn],
  watch: [3, range, watching, fc.option(fc.nat(8)), readerMs],
  follow: [1, fc.oneof(range, fc.constantFrom("", "a/"))],
  outage: [2, churn, watching, fc.constantFrom(0, 0, 0, 1, 8)],
  stopWatching: [1, flag],
  vanishWithKey: [1, key],
} as const;
