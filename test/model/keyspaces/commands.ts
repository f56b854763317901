/** What the callers of keyspaces do. The first argument of most commands is the name of a space. */
import * as fc from "fast-check";
import { FAULTS } from "../harness/program.ts";
import { churn, compared, few, flag, key, KEYS, named, operator, paging, range } from "../kv/commands.ts";
import { readerMs, some, text, watching } from "../kv/commands.ts";

/** Each is `NAME/TENANT`. One tenant's name begins with that of another. */
export const SPACES = ["orders/", "mail/ann", "mail/an", "mail/"];
/** Outlasts a run. */
export const LONG_TTL_MS = 3_600_000;
/** The log times of the groups differ by this much, which is more than any TTL. */
export const AGE_MS = 2 * LONG_TTL_MS;
/** Stands for the `modRevision` that the key has just before the command. */
export const LAST_REVISION = "last revision";

const space = fc.oneof({ weight: 2, arbitrary: fc.constant("orders/") }, fc.constantFrom(...SPACES));
const lifetime = fc.constantFrom(
  ...[{}, {}, {}, {}, { keepLifetime: true }, { keepLifetime: true }],
  ...[{ ttlMs: 5 }, { ttlMs: 150 }, { ttlMs: LONG_TTL_MS }],
);
const previous = some({ previous: flag });
const lastRevision = fc.constant(LAST_REVISION);
const WRITES = {
  put: [key, text, fc.tuple(lifetime, previous).map(([one, other]) => ({ ...one, ...other }))],
  touch: [key, lifetime],
  delete: [key, previous],
  deleteRange: [range, previous],
  compareAndSet: [
    key,
    fc.oneof(fc.constant(null), text, fc.record({ modRevision: lastRevision })),
    fc.option(text),
    lifetime,
  ],
  increment: [key, fc.integer({ min: -2, max: 2 })],
  append: [key, text],
};
const condition = fc.oneof(
  named("value", compared, operator, text),
  named("version", compared, operator, fc.nat(3)),
  named("createRevision", key, operator, lastRevision),
  named("modRevision", key, operator, lastRevision),
  named("absent", key),
  named("present", key),
);
const reading = fc.oneof(named("get", key), named("range", range, some({ ...paging, countOnly: flag })));
const operation = fc.oneof(
  { weight: 3, arbitrary: reading },
  { weight: 4, arbitrary: named("put", ...WRITES.put) },
  ...Object.entries(WRITES).map(([name, parameters]) => named(name, ...parameters)),
);
const transactionOf = (each: fc.Arbitrary<unknown>) => [few(condition, 2), few(each, 5), few(each, 2)];
const level = fc.constantFrom("linearizable", "lease", "session", "session", "stale");
const watched = range.filter(({ from, end }) => end === undefined || from < end);
const cut = fc.constantFrom("a/1", "a0", "b");
/** Pages that are likely to cross groups, and to end before their range does. */
const page = named(
  "range",
  fc.shuffledSubarray(KEYS, { minLength: 2, maxLength: 2 }).map((keys) => {
    const [from, end] = keys.toSorted();
    return { from, end };
  }),
  fc.record(
    { ...paging, limit: fc.integer({ min: 1, max: 4 }), countOnly: flag },
    { requiredKeys: ["limit", "descending"] },
  ),
);

export const COMMANDS = {
  put: [14, space, ...WRITES.put],
  touch: [2, space, ...WRITES.touch],
  delete: [2, space, ...WRITES.delete],
  deleteRange: [2, space, ...WRITES.deleteRange],
  deleteFirst: [2, space, range, fc.integer({ min: 1, max: 3 })],
  compareAndSet: [3, space, ...WRITES.compareAndSet],
  increment: [2, space, ...WRITES.increment],
  append: [2, space, ...WRITES.append],
  transaction: [12, space, ...transactionOf(operation)],
  readTransaction: [2, space, ...transactionOf(reading)],
  readPages: [3, fc.array(page, { minLength: 8, maxLength: 8 })],
  fill: [1],
  get: [3, space, key, some({ level })],
  read: [2, space, key, some({ level })],
  range: [5, space, range, some({ ...paging, level })],
  scan: [5, space, range, some({ ...paging, level }), readerMs],
  scanAroundMove: [1, flag, fc.nat(5), flag],
  count: [2, space, range, some({ level })],
  listTenants: [1],
  listKeyspaces: [1],
  watch: [3, space, watched, watching, readerMs],
  resumeWatch: [2, fc.nat()],
  follow: [1, space, fc.oneof(watched, fc.constantFrom("", "a/"))],
  outage: [1, churn, watching, fc.nat()],
  stopWatching: [1, flag],
  unsupported: [1, space, fc.nat()],
  move: [6, ...FAULTS["move"]!.slice(1)],
  trap: [2, ...FAULTS["trap"]!.slice(1)],
  reshape: [1, fc.constantFrom("split", "split", "merge"), cut],
} as const;
