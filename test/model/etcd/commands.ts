/** What etcd's clients do. `{ back }` stands for the revision of that many changes ago, `{ recent }` for a lease. */
import * as fc from "fast-check";
import { COMPARED_FIELDS } from "./plain-etcd.ts";

/** Some are prefixes of others, one has two bytes of UTF-8, and two are not UTF-8. */
const KEYS = ["a", "a/", "a/1", "a/1", "a/2", "a/\xff", "a0", "b", "\xc3\xa9", "\x80"];

const some = (fields) => fc.record(fields, { requiredKeys: [] });
const all = (...parts: fc.Arbitrary<object>[]) => fc.tuple(...parts).map((each) => Object.assign({}, ...each));
const rarely = <T>(rare: fc.Arbitrary<T>, usual: fc.Arbitrary<T>, weight = 7) =>
  fc.oneof({ weight, arbitrary: usual }, rare);
const few = <T>(each: fc.Arbitrary<T>, maxLength: number) => fc.array(each, { maxLength });
const nothing = fc.constant({});

const flag = fc.boolean();
const key = rarely(fc.constant(""), fc.constantFrom(...KEYS), 80);
const value = fc.constantFrom("", "0", "1", "x", "\xff", "long".repeat(60));
const recent = fc.nat(2);
const lease = fc.record({ recent });
const back = fc.nat(6);
const past = fc.record({ back });
const revision = rarely<unknown>(fc.constant(1e9), past);
const range = fc.oneof(
  fc.record({ key }),
  fc.record({ key, range_end: fc.constantFrom("\0", ...KEYS) }),
  fc.constantFrom({ key: "a", range_end: "b" }, { key: "a/", range_end: "a0" }, { key: "\0", range_end: "\0" }),
);
const isGuest = rarely(fc.constant(true), fc.constant(false));

const filters = some({
  min_mod_revision: past,
  max_mod_revision: past,
  min_create_revision: past,
  max_create_revision: past,
});
const read = all(
  range,
  some({ limit: fc.nat(3), sort_order: fc.nat(2), sort_target: fc.nat(4), serializable: flag, keys_only: flag }),
  rarely(fc.record({ revision }), nothing, 2),
  rarely(filters, nothing, 2),
  rarely(fc.constant({ count_only: true }), nothing),
);
const ignoring = some({ value, lease, ignore_value: fc.constant(true), ignore_lease: fc.constant(true) });
const put = all(
  fc.record({ key, prev_kv: flag }),
  fc.oneof(
    { weight: 3, arbitrary: fc.record({ value }) },
    { weight: 4, arbitrary: fc.record({ value, lease }) },
    { weight: 2, arbitrary: fc.record({ value, ignore_lease: fc.constant(true) }) },
    ignoring,
  ),
);
const deletion = all(fc.oneof(fc.record({ key }), range), some({ prev_kv: flag }));
/** `{ present }` stands for what the key has in that field just before the command. */
const operands = { version: fc.nat(3), create_revision: past, mod_revision: past, value, lease };
const compare = all(
  fc.oneof(fc.record({ key }), range),
  fc.record({ result: fc.constantFrom(0, 0, 1, 2, 3) }),
  fc.oneof(
    ...COMPARED_FIELDS.map((field, target) =>
      fc.record({ target: fc.constant(target), [field]: fc.oneof(operands[field], fc.constant({ present: field })) }),
    ),
  ),
);
const reading = fc.record({ request_range: read });
const putting = fc.record({ request_put: put });
const simple = fc.oneof(reading, reading, putting, putting, fc.record({ request_delete_range: deletion }));
const txnOf = (each: fc.Arbitrary<unknown>) =>
  fc.record({ compare: few(compare, 2), success: few(each, 3), failure: few(each, 2) });
const watch = all(
  range,
  some({
    start_revision: revision,
    prev_kv: flag,
    progress_notify: flag,
    fragment: flag,
    filters: fc.constantFrom([0], [1], [], [1, 0]),
    watch_id: fc.constantFrom("0", "0", "1", "7"),
  }),
);
/** The keys of its contenders are in the ranges of other commands. */
const name = fc.constantFrom("b", "b", "c");

export const COMMANDS = {
  put: [12, put, isGuest],
  deleteRange: [2, deletion, isGuest],
  range: [8, read, isGuest],
  txn: [10, txnOf(rarely(fc.record({ request_txn: txnOf(simple) }), simple, 4)), isGuest],
  readTxn: [2, txnOf(reading), isGuest],
  compact: [2, revision, isGuest],
  watch: [4, watch, isGuest],
  cancelWatch: [1, fc.constantFrom("0", "1", "7")],
  askForProgress: [2],
  stopReading: [1, fc.constantFrom(20, 300)],
  closeStream: [1],
  grant: [4, fc.constantFrom(0, 2, 2, 3, 600, 600), fc.constantFrom("", "", "1", "-5", "922337203685477")],
  grantAgain: [1, recent],
  revoke: [2, recent],
  keepAlive: [3, few(recent, 3)],
  timeToLive: [2, recent, flag],
  listLeases: [1],
  lock: [3, name, fc.option(recent)],
  campaign: [3, name, fc.option(recent), value],
  contendAgain: [2, recent],
  proclaim: [2, recent, value],
  leave: [4, recent],
  leader: [2, name],
  observe: [1, name],
  askAboutCluster: [2, fc.constantFrom("MemberList", "Status", "Alarm", "Defragment", "Authenticate", "Check")],
  listAfterRestart: [1, fc.nat(2)],
  pause: [2, fc.constantFrom(100, 900)],
} as const;
