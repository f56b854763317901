/** What the callers of rooms do. A room is drawn as a number, which stands for one of `Kind.rooms`. */
import * as fc from "fast-check";

/** A timer or job with this delay is never due in a run. */
export const NEVER_MS = 1e9;

const some = (fields) => fc.record(fields, { requiredKeys: [] });
const few = <T>(each: fc.Arbitrary<T>, maxLength: number) => fc.array(each, { maxLength });
/** Undefined, except in one case of `count`. */
const oneIn = <T>(count: number, arbitrary: fc.Arbitrary<T>) =>
  fc.oneof({ weight: count - 1, arbitrary: fc.constant(undefined) }, { weight: 1, arbitrary });

const flag = fc.boolean();
const yes = fc.constant(true);
const room = fc.nat(59);

/** An `Action` of `code.ts`, without tags. It causes a chain of at most `depth` further ones. */
function actionOf(depth: number, fields = {}): fc.Arbitrary<unknown> {
  const own = { deletes: oneIn(9, yes), job: oneIn(20, fc.constantFrom(null, 0, NEVER_MS)), ...fields };
  if (depth === 0) return fc.record(own);
  const message = fc.record({ to: room, refusedForMs: oneIn(60, fc.constant(30)), action: actionOf(depth - 1) });
  const timer = fc.record({
    afterMs: fc.constantFrom(-5, 0, 2, 10, 40, 150, 400, NEVER_MS),
    onDate: flag,
    action: actionOf(depth - 1, { fails: oneIn(15, fc.constant("throw")) }),
  });
  return fc.record({ ...own, sends: oneIn(3, few(message, 3)), timer: oneIn(3, fc.option(timer, { freq: 8 })) });
}

const last = actionOf(0);
const oneSend = fc.tuple(fc.record({ to: room, action: last }));
/** Each firing sets a timer that is due at once, so that one step has them all. */
function firingsOf(count: number): fc.Arbitrary<unknown> {
  if (count === 0) return last;
  const timer = fc.record({ afterMs: fc.constantFrom(-5, 0), onDate: flag, action: firingsOf(count - 1) });
  return fc.record({ sends: oneSend, timer });
}

const action = fc.oneof(firingsOf(2), {
  weight: 14,
  arbitrary: actionOf(2, {
    fails: oneIn(7, fc.constantFrom("refuse", "throw", "unencodable")),
    isLarge: oneIn(40, yes),
  }),
});
const burst = fc.array(fc.record({ refusedForMs: oneIn(5, fc.constant(30)), action: last }), {
  minLength: 2,
  maxLength: 3,
});
const level = oneIn(2, fc.constantFrom("linearizable", "lease", "session", "stale"));
const prefix = fc.constantFrom("", "", "a", "a/", "b");
const listing = some({ prefix, after: fc.constantFrom("", "a", "a/", "a/1"), level });
/** After each event, the reader is busy for this long. */
const readerMs = fc.constantFrom(0, 0, 30, 300);
const calls = fc.array(fc.tuple(room, action), { minLength: 1, maxLength: 3 });

const COMMON = {
  call: [13, room, action],
  callAndMove: [3, room, action],
  sendAroundMove: [1, room, room, burst, fc.constantFrom("sender", "sender", "target")],
  relay: [2, room, oneIn(2, room), flag],
  transact: [4, room, calls, oneIn(2, fc.constantFrom("first", "first", "second"))],
  callWithoutChange: [1, room],
  read: [4, room, level],
  query: [2, room, level],
  keys: [2, room, listing, readerMs],
  entries: [2, room, listing, readerMs],
  watch: [2, room, readerMs],
  watchAll: [2, room, prefix, readerMs],
  stopWatching: [2, flag],
  resumeWatching: [2],
} as const;

export const KEYED_COMMANDS = {
  ...COMMON,
  visit: [2, calls],
  queryAll: [1, room, listing],
  locate: [1, room],
} as const;

const hanging = actionOf(1, { fails: fc.constant("hang") });

export const DEPLOYED_COMMANDS = {
  ...COMMON,
  deploy: [2],
  callHanging: [1, room, hanging, oneIn(3, calls)],
  harmRunners: [3, fc.constantFrom("killed", "full", "slow", "idle")],
  callWithKey: [3, room, action],
  repeatCall: [3, fc.nat(9), flag],
  overfill: [1, room],
  stopTicker: [1, fc.constantFrom(0, 20, 50)],
  callWrongly: [1, room],
  setAlarm: [1, fc.constantFrom(0, 60), flag],
} as const;
