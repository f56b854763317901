import assert from "node:assert/strict";
import { test } from "node:test";
import { runInThisContext } from "node:vm";
import { keyed } from "@quorate/keyed";
import { compose, fromReducer } from "@quorate/machine";
import { readRoomParameter } from "../../../packages/machine/src/reducer/old-logs/room-parameter.ts";
import { KINDS, OneReducer } from "../one-reducer.ts";

/** The bundler of the tests must not rewrite these functions. */
const compile = (source: string): never => runInThisContext(`(${source})`) as never;
const reducerOf = (apply: string, fields: object = {}) =>
  fromReducer({ name: "m", version: 1, initial: "", apply: compile(apply), ...fields });

test("the source of a function shows what it does with the argument in the place of the room", () => {
  const sources = {
    unused: [
      "s => f(s, 1, 2)",
      "(s, { a, b = [1, 2] }) => s",
      "(s, at, _spare) => s",
      "function (s /* , a, b) */, at = ',)',) { throw new Error('wrong arguments.') }",
    ],
    own: [
      "(s, at, isByOwner = false) => isByOwner",
      "(e,t,n=!1)=>n",
      "({ fire(s, at, fee          = -1.5) { return fee } }).fire",
      "(s, at, room = 'a, b') => room",
      "(s, at, list = []) => list",
    ],
    room: [
      "(s, at, room) => f(room)",
      "(s, at, room = undefined) => f(room)",
      "(s, at, ...room) => f(...room)",
      "(s, at, { key }) => key",
      "(e,t,$)=>`${$.key}`",
      "(s, at, here = null) => here?.dateMs",
      "(s, at, room = {}) => { const { key } = room; return key }",
      "(s, at, room = NO_ROOM) => nameOf(room)",
    ],
    constant: [
      "(s, at, fee = FEE) => s > fee ? s - fee : 0",
      "(s, at, isOwner = f()) => isOwner ? 1 : 2",
      "(s, at, room = LOBBY) => `in ${room}`",
    ],
    unclear: [
      "(s, at, isByOwner) => isByOwner",
      "(s, at, options) => options?.key",
      "(s, at, options = { key: 1 }) => options.key",
      "(s, at, { fee } = {}) => fee",
      "(s, at, here = makeRoom()) => here ? nameOf(here) : ''",
      "(e,t,n=r)=>e+n['key']",
      "(s, at, here = false) => here && here.key",
      "(...all) => f(...all)",
      "function () { return f.apply(this, arguments) }",
      "((s) => s).bind(null)",
    ],
  };
  for (const [expected, ofKind] of Object.entries(sources))
    for (const source of ofKind) assert.equal(readRoomParameter(compile(source), 2), expected, source);
});

for (const [kind, setup] of KINDS) {
  for (const { logVersion, own, room } of [
    { logVersion: 2, own: "sold", room: "sold" },
    { logVersion: 3, own: "withdrawn", room: "withdrawn" },
    { logVersion: 4, own: "sold", room: "withdrawn" },
    { logVersion: 10, own: "sold", room: "withdrawn" },
    { logVersion: 11, own: "withdrawn", room: "withdrawn" },
  ]) {
    test(`under log version ${logVersion}, a ${kind} reducer gets the arguments that its entries had`, () => {
      for (const [parameter, name, expected] of [
        ["isByOwner = false", "isByOwner", own],
        ["room = undefined", "room", room],
      ]) {
        const outcome = `(${name} ? "withdrawn" : "sold")`;
        const timer = {
          dueMs: (state: string) => (state === "open" ? 1 : Infinity),
          fire: compile(`(s, at, ${parameter}) => ${outcome}`),
        };
        const log = new OneReducer(reducerOf(`(s, c, at, ${parameter}) => ["open", ${outcome}]`, { timer }), {
          ...setup,
          logVersion,
        });
        assert.equal(log.call(null), expected);
        log.pass(10);
        assert.equal(log.read(), expected);
      }
    });
  }

  test(`in a new log, each function of a ${kind} reducer gets the room, and nothing reads its source`, (t) => {
    const warnings = t.mock.method(process, "emitWarning", () => undefined);
    for (const parameter of ["own = false", "own = BY_DEFAULT", "own"]) {
      const seen = '(own ? "room" : "default")';
      const apply = compile(`(s, c, at, ${parameter}) => ["open", ${seen}]`);
      const fire = compile(`(s, at, ${parameter}) => ${seen}`);
      const query = compile(`(s, q, ${parameter}) => [s, ${seen}]`);
      const sessionEnded = compile(`(s, session, at, ${parameter}) => "ended with " + ${seen}`);
      const reads = t.mock.method(Function.prototype, "toString");
      const timer = { dueMs: (state: string) => (state === "open" ? 1 : Infinity), fire };
      const reducer = fromReducer({ name: "new", version: 1, initial: "", apply, query, sessionEnded, timer });
      const log = new OneReducer(reducer, { ...setup, restarts: true });
      assert.equal(log.call(null), "room", parameter);
      log.pass(10);
      assert.deepEqual(log.read(), ["room", "room"], parameter);
      log.pass(2 * 3_600_000);
      assert.deepEqual(log.read(), ["ended with room", "room"], parameter);
      assert.equal(reads.mock.callCount(), 0);
      reads.mock.restore();
    }
    assert.equal(warnings.mock.callCount(), 0);
  });

  test(`an own parameter of a ${kind} reducer keeps its default until the log is upgraded, with a warning`, (t) => {
    const warnings = t.mock.method(process, "emitWarning", () => undefined);
    const query = compile("(s, q, limit = 10) => typeof limit");
    const reducer = reducerOf("(s, c, at, fee = 1) => [s, typeof fee]", { name: `own ${kind}`, query });
    const log = new OneReducer(reducer, { ...setup, logVersion: 10 });
    assert.deepEqual([log.call(null), log.read()], ["number", "number"]);
    const [ofApply, ofQuery] = warnings.mock.calls.map((call) => call.arguments[0] as Error & { code: string });
    assert.equal(ofApply!.code, "QUORATE_OWN_PARAMETER");
    assert.match(ofApply!.message, /^"apply" of .* Wrap it now: apply: \(state, command, at\) => yourFunction/);
    assert.match(ofQuery!.message, /^"query" of .* argument 3/);
    log.activate("session", 11);
    assert.deepEqual([log.call(null), log.read()], ["object", "object"]);
  });

  test(`a ${kind} reducer that is wrapped as the warning says replays its old entries, and keeps its default`, () => {
    const charge = "(s, c, at, fee = 1) => [s + fee, s + fee]";
    const wrapped = `(state, command, at) => (${charge})(state, command, at)`;
    const [written, replayed] = [charge, wrapped].map(
      (apply) => new OneReducer(reducerOf(apply), { ...setup, logVersion: 10 }),
    );
    assert.deepEqual([written!.call(null), replayed!.call(null)], ["1", "1"]);
    assert.equal(replayed!.log.composite.digest, written!.log.composite.digest);
    replayed!.activate("session", 11);
    assert.equal(replayed!.call(null), "11");
  });

  test(`a ${kind} reducer that needs its room fails as on a node of 0.1.0, until the log passes it`, () => {
    const log = new OneReducer(reducerOf("(s, c, at, room) => [s, typeof room.key]"), { ...setup, logVersion: 2 });
    assert.match(log.call(null) as string, /^MACHINE_FAULT: .*Cannot read properties of undefined/);
    log.activate("session", 4);
    assert.equal(log.call(null), "string");
  });

  test(`a ${kind} reducer with an unclear parameter cannot join a log of 0.1.0, and says what to change`, () => {
    const reducer = reducerOf("(s, c, at, isByOwner) => [s, Boolean(isByOwner)]");
    assert.throws(() => new OneReducer(reducer, { ...setup, logVersion: 2 }), {
      code: "LOG_OLDER",
      message: /"apply" of machine "m" .* wrap it: apply: \(state, command, at\) => yourFunction/,
    });
    assert.equal(new OneReducer(reducer, { ...setup, logVersion: 3 }).call(null), true);
  });

  test(`a ${kind} reducer whose default a minifier may inline joins no old log, as two builds would differ`, () => {
    const reducer = reducerOf("(s, c, at, isByOwner = BY_DEFAULT) => [s, isByOwner ? 1 : 2]");
    assert.throws(() => new OneReducer(reducer, { ...setup, logVersion: 4 }), {
      code: "LOG_OLDER",
      message: /wrap it/,
    });
  });

  test(`a ${kind} reducer gets its room although the parameter has a default for unit tests`, () => {
    for (const parameter of ["room = {}", "room = NO_ROOM", "here = new TestRoom()"]) {
      const reducer = reducerOf(`(s, c, at, ${parameter}) => [s, typeof Reflect.get(${parameter.slice(0, 4)}, "key")]`);
      for (const logVersion of [3, 4, 5])
        assert.equal(new OneReducer(reducer, { ...setup, logVersion }).call(null), "string", parameter);
    }
  });

  test(`an inherited entry for which a ${kind} reducer needs its room is refused, until the version is raised`, () => {
    const written = new OneReducer(reducerOf("(s, c) => [c, null]"), { ...setup, logVersion: 2 });
    const before = written.image();
    const count = written.log.batches.length;
    written.call("sold");
    const replay = (fields: object): number => {
      const reducer = reducerOf("(s, c, at, { key }) => [c, null]", fields);
      const restore = compose([setup.isKeyed === true ? keyed(reducer) : reducer] as never).restore();
      restore.push(before);
      const composite = restore.end();
      for (const batch of written.log.batches.slice(count))
        composite.step(batch, () => undefined, { slot: 1, skipped: [], isInherited: true });
      return composite.digest;
    };
    assert.throws(() => replay({}), { code: "LOG_OLDER", message: /needs its room .* Set "version: 2"/ });
    assert.equal(replay({ version: 2, versionMin: 1, versionFor: () => 1 }), written.log.composite.digest);
  });
}
