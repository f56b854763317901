import assert from "node:assert/strict";
import { getRandomValues, randomBytes, randomFillSync, randomInt, randomUUID } from "node:crypto";
import { hrtime } from "node:process";
import { test } from "node:test";
import { compileFunction } from "node:vm";
import { DELETE_STATE, fromReducer, PersistentMap, refuse } from "@quorate/machine";
import { guardSources } from "@quorate/server/guard-sources";
import lodash from "lodash";
import { listChecks as machineSuite } from "../../../packages/quorate/src/machine-suite/index.ts";
import { KINDS, OneReducer } from "../one-reducer.ts";

guardSources();

const DATE_MS = 1_800_000_000_000;
const reducerOf = (fields) =>
  fromReducer({ name: "m", version: 1, initial: 1, apply: (state) => [state, null], ...fields });

/** Gives each further batch of the log a date, as a leader does. */
function withDates(one: OneReducer, readDateMs: () => number): OneReducer {
  one.log.readDateMs = readDateMs;
  return one;
}

/** Keeps random bytes in stock, as nanoid and uuid do. */
function pooledIds(): () => number {
  const pool = new Uint8Array(256);
  let used = pool.length;
  return () => {
    if (used >= pool.length) [used] = [0, randomFillSync(pool)];
    return pool[used++]!;
  };
}

const storedRandom = Math.random;
const warmIds = pooledIds();
warmIds();
const RANDOM_SOURCES = {
  "Math.random": () => Math.random(),
  "a stored Math.random": storedRandom,
  "crypto.randomUUID": () => crypto.randomUUID(),
  "crypto.getRandomValues": () => crypto.getRandomValues(new Uint8Array(4)),
  "an imported getRandomValues": () => getRandomValues(new Uint8Array(4)),
  "an imported randomUUID": () => randomUUID(),
  "an imported randomBytes": () => randomBytes(4),
  "an imported randomInt": () => randomInt(9),
  "an empty pool": pooledIds(),
  "a pool that was filled outside of a step": warmIds,
};

for (const [kind, setup] of KINDS) {
  test(`${kind}: each random source fails the command, whatever the reducer does next, and works outside of it`, () => {
    const apply = (_state, [name, refuses]) => {
      try {
        RANDOM_SOURCES[name]();
      } catch {
        // A reducer cannot hide the failure.
      }
      return refuses ? refuse("unlucky") : [2, null];
    };
    const one = new OneReducer(reducerOf({ apply }), setup);
    for (const [name, draw] of Object.entries(RANDOM_SOURCES)) {
      for (const refuses of [false, true])
        assert.match(one.call([name, refuses]) as string, /^MACHINE_FAULT: .*"apply" used .*in the command/, name);
      assert.notEqual(draw(), undefined);
    }
    assert.equal(one.read(), 1);
  });

  test(`${kind}: a timer, a session's end or a check that draws a random number or returns nothing changes nothing`, () => {
    for (const [mistake, words] of [
      [() => 2 + Math.random(), /used Math\.random/],
      [() => undefined, /returned no/],
    ] as const) {
      const timer = { dueMs: (state) => (state === 5 ? 100 : Infinity), fire: mistake };
      const checkCommand = (value) => (value === 5 ? value : mistake());
      const fields = { apply: (_state, next) => [next, null], timer, sessionEnded: mistake, checkCommand };
      const one = new OneReducer(reducerOf(fields), setup);
      one.call(5);
      assert.match(one.call(6) as string, words);
      one.pass(200);
      one.pass(4_000_000);
      assert.deepEqual([...new Set(one.faults.map(({ during }) => during))], ["advance", "sessionEnded"]);
      for (const { error } of one.faults) assert.match(String(error), words);
      assert.equal(one.read(), 5);
    }
  });

  test(`${kind}: an upgrade that draws a random number or returns nothing fails`, () => {
    for (const [upgrade, words] of [
      [() => Math.random(), /"upgrade" used Math\.random/],
      [() => undefined, /"upgrade" returned no state/],
    ] as const) {
      const fields = { version: 2, versionMin: 1, versionFor: () => 1, apply: () => [5, null], upgrade };
      const one = new OneReducer(reducerOf(fields), { ...setup, logVersion: 11 });
      one.call(null);
      assert.throws(() => (one.activate("m", 2), one.read()), words);
    }
  });

  test(`${kind}: DELETE_STATE deletes under every log version, and a missing state only under the old ones`, () => {
    for (const [logVersion, fired, isDeleted] of [
      [10, DELETE_STATE, true],
      [11, DELETE_STATE, true],
      [10, undefined, true],
      [11, undefined, false],
    ] as const) {
      const timer = { dueMs: (state) => (state === 5 ? 100 : Infinity), fire: () => fired };
      const one = new OneReducer(reducerOf({ apply: () => [5, null], timer }), { ...setup, logVersion });
      one.call(null);
      one.pass(200);
      assert.equal(one.read(), isDeleted ? (setup.isKeyed ? 1 : undefined) : 5);
    }
  });

  test(`${kind}: all clocks show the time of the entry`, () => {
    const storedNow = Date.now;
    const apply = (state, _command, { logTimeMs }) => {
      const dates = [Date.now(), storedNow(), new Date().getTime(), Date.parse(Date())];
      const times = [performance.now(), process.uptime() * 1e3, hrtime()[0] * 1e3, Number(hrtime.bigint()) / 1e6];
      const date = new Date(7);
      return [state, [dates, times.map((ms) => ms - logTimeMs), date instanceof Date && date.constructor === Date]];
    };
    const one = withDates(new OneReducer(reducerOf({ apply }), setup), () => DATE_MS);
    one.pass(2_000);
    assert.deepEqual(one.call(null), [Array(4).fill(DATE_MS), Array(4).fill(0), true]);
  });

  test(`${kind}: Temporal and Intl show the date of the entry, and the real one outside of it`, () => {
    const formatter = new Intl.DateTimeFormat("en", { year: "numeric", timeZone: "UTC" });
    const { format } = formatter;
    const { Now } = Temporal;
    const readYears = () => [
      Now.instant().toZonedDateTimeISO("UTC").year,
      ...[Now.zonedDateTimeISO("UTC"), Now.plainDateISO("UTC"), Now.plainDateTimeISO("UTC")].map(({ year }) => year),
      ...[format(), formatter.formatToParts()[0].value].map(Number),
    ];
    const apply = (state) => [state, [readYears(), Now.plainTimeISO("Asia/Tokyo").hour]];
    const one = withDates(new OneReducer(reducerOf({ apply }), setup), () => Date.UTC(2001, 5, 1, 3));
    assert.deepEqual(one.call(null), [Array(6).fill(2001), 12]);
    assert.deepEqual(readYears(), Array(6).fill(new Date().getUTCFullYear()));
  });
}

test("under log version 11, only a room may be deleted by the pair of undefined and a result", () => {
  const apply = (_state, returned) => returned;
  const [plain, room] = KINDS.map(([, setup]) => new OneReducer(reducerOf({ apply }), { ...setup, logVersion: 11 }));
  for (const one of [plain!, room!]) one.call([5, null]);
  assert.match(plain!.call([undefined, "gone"]) as string, /returned no state.*DELETE_STATE/);
  assert.match(room!.call([]) as string, /returned no state/);
  assert.deepEqual([plain!.read(), room!.read()], [5, 5]);
  assert.deepEqual([room!.call([undefined, "gone"]), room!.read()], ["gone", 1]);
});

test("a named command deletes its room only by DELETE_STATE", () => {
  const commands = { set: () => [5, null], lose: () => [undefined, null], remove: () => [DELETE_STATE, null] };
  const one = new OneReducer(reducerOf({ commands }), { isKeyed: true });
  one.call(["set"]);
  assert.match(one.call(["lose"]) as string, /"lose" returned no state/);
  assert.deepEqual([one.read(), one.call(["remove"]), one.read()], [5, null, 1]);
});

test("the suite reports a reducer that draws a random number or returns nothing, and accepts the clock", () => {
  const run = (apply) =>
    machineSuite(reducerOf({ apply }), { command: () => 0, runs: 1, steps: 5 }).forEach((check) => check.run());
  assert.throws(() => run(() => [Math.random(), null]), /used Math\.random/);
  assert.throws(() => run(() => [undefined, null]), /returned no state/);
  run(() => [Date.now(), performance.now()]);
});

test("a schema that draws a random number only to compile itself accepts the first command of a process", () => {
  let compiled: number | undefined;
  const validate = (value) => ((compiled ??= Math.random()), { value });
  const commands = { set: (_state, next) => [next, next] };
  const one = new OneReducer(reducerOf({ commands, input: { set: { "~standard": { validate } } } }));
  assert.equal(one.call(["set", 5]), 5);
  assert.notEqual(compiled, undefined);
});

test("a check that counts on from a random number refuses the command", () => {
  let lastId: number | undefined;
  const checkCommand = () => (lastId = (lastId ?? Math.random()) + 1);
  assert.match(new OneReducer(reducerOf({ checkCommand })).call(5) as string, /^BAD_COMMAND: .*used Math\.random/);
});

test("an old log lets a reducer read the real clock and draw numbers", () => {
  const one = new OneReducer(reducerOf({ apply: () => [Math.random(), Date.now()] }), { logVersion: 10 });
  const beforeMs = Date.now();
  assert.ok((one.call(null) as number) >= beforeMs);
});

test("a read does not fix the date that the upgrade of a room sees", () => {
  const upgrade = () => ({ dateMs: Date.now() });
  const apply = (state, isFirst) => (isFirst ? [{ dateMs: 0 }, null] : [state, state.dateMs]);
  let dateMs = DATE_MS;
  const reducer = reducerOf({ version: 2, versionMin: 1, versionFor: () => 1, apply, upgrade });
  const one = withDates(new OneReducer(reducer, { isKeyed: true, logVersion: 11 }), () => dateMs);
  one.call(true);
  one.activate("m", 2);
  one.read();
  dateMs += 5;
  assert.equal(one.call(false), dateMs);
});

test("a loop that waits for the clock fails its command", () => {
  const apply = () => {
    for (const endMs = Date.now() + 1; Date.now() < endMs;);
  };
  assert.match(new OneReducer(reducerOf({ apply })).call(null) as string, /clock stands still/);
});

test("fake timers work outside of steps, and do not reach into them", (context) => {
  const realDate = Date;
  const one = withDates(new OneReducer(reducerOf({ apply: () => [1, [Date.now(), +new Date()]] })), () => DATE_MS);
  context.mock.timers.enable({ apis: ["Date"], now: 42 });
  const fakeDate = Date;
  assert.deepEqual(one.call(null), [DATE_MS, DATE_MS]);
  assert.deepEqual([Date, Date.now(), +new Date()], [fakeDate, 42, 42]);
  context.mock.timers.reset();
  assert.deepEqual(one.call(null), [DATE_MS, DATE_MS]);
  assert.deepEqual([Date, new Date().constructor], [realDate, realDate]);
});

const sloppily = (code: string) => compileFunction(code, ["account", "all"]);
const SLOPPY_CHANGES = {
  assignment: sloppily("account.cents = 5"),
  "new property": sloppily("account.limit = 5"),
  deletion: sloppily("delete account.cents"),
  item: sloppily("account.notes[0] = 5"),
  "property of the collection": sloppily("all.ann = account"),
  "caught assignment": sloppily("try { account.cents = 5 } catch {}"),
  reflection: sloppily("Reflect.set(account, 'cents', 5)"),
};
const accountsOf = (count: number) =>
  Array.from({ length: count }, (_, index) => [`a${index}`, { cents: 1, notes: [1] }] as const);
const SHAPES = {
  object: [(entries) => Object.fromEntries(entries), (all) => all.a0],
  array: [(entries) => entries.map(([, account]) => account), (all) => all.find(() => true)],
  Map: [(entries) => new Map(entries), (all) => all.get("a0")],
  Set: [(entries) => new Set(entries.map(([, account]) => account)), (all) => [...all][0]],
  PersistentMap: [(entries) => PersistentMap.from(entries), (all) => all.get("a0")],
  "object beside bytes": [(entries) => [new Uint8Array(2), Object.fromEntries(entries)], (all) => all[1].a0],
} as const;

for (const [shape, [create, find]] of Object.entries(SHAPES)) {
  test(`sloppy code cannot change an account in a ${shape} in silence, at any size`, () => {
    for (const count of [1, 100]) {
      const apply = (state, name) => {
        if (name === null) return [{ ...state }, find(state.all)];
        SLOPPY_CHANGES[name](find(state.all), state.all);
        return [{ ...state }, "changed"];
      };
      const one = new OneReducer(reducerOf({ initial: { all: create(accountsOf(count)) }, apply }));
      for (const name of Object.keys(SLOPPY_CHANGES)) {
        assert.match(one.call(name) as string, /^MACHINE_FAULT: .*read-only/, `${name} among ${count}`);
        assert.deepEqual(one.call(null), { cents: 1, notes: [1] });
      }
    }
  });
}

test("a large state can be read, cloned and reused like a plain one, and keeps its shared parts", () => {
  const accounts = accountsOf(50).map(([, account]) => account);
  const initial = { accounts, first: accounts[0], byName: new Map([["first", accounts[0]]]), since: new Date(3) };
  const apply = (state, step) => {
    const facts = [
      state.accounts.indexOf(state.first),
      state.byName.get("first") === state.first,
      Array.isArray(state.accounts) && Object.isFrozen(state.first),
      JSON.stringify(state.first),
      Object.assign(Object.create(state.first), { cents2: 1 }).cents,
    ];
    sloppily("account.cents = account.cents; delete account.absent")(state.first);
    if (step === "spread") return [{ ...state, accounts: [...state.accounts] }, facts];
    return [step === "clone" ? structuredClone(state) : structuredClone({ ...state }), facts];
  };
  for (const logVersion of [10, 11]) {
    const one = new OneReducer(reducerOf({ initial, apply }), { logVersion });
    for (const step of ["spread", "clone", "clone a copy", "spread"])
      assert.deepEqual(one.call(step), [0, true, true, '{"cents":1,"notes":[1]}', 1]);
    assert.deepEqual(one.read(), initial);
  }
});

test("lodash can clone the maps and sets of a large state, and they can be stored and returned", () => {
  const collections = [new Map(accountsOf(50)), new Set([1, 2])];
  const apply = ({ own, stored }) => {
    const both = [...own, ...stored.get("all")];
    return [{ own: stored.get("all"), stored: stored.with("all", own) }, [both, lodash.cloneDeep(both)]];
  };
  const initial = { own: collections, stored: PersistentMap.from([["all", collections]]) };
  const one = new OneReducer(reducerOf({ initial, apply }));
  const both = [...collections, ...collections];
  for (let count = 0; count < 2; count++) assert.deepEqual(one.call(null), [both, both]);
});

test("a step gets the parts that it has not replaced without a new copy", () => {
  const seen = new Set();
  const apply = (state) => (seen.add(state.accounts), [{ ...state, count: state.count + 1 }, null]);
  const one = new OneReducer(reducerOf({ initial: { accounts: accountsOf(100), count: 0 }, apply }));
  for (let count = 0; count < 3; count++) one.call(null);
  assert.equal(seen.size, 1);
});

test("the suite accepts a schema that adds defaults or converts its input, but not one that counts its calls", () => {
  const run = (validate) => {
    const input = { set: { "~standard": { validate: (value) => ({ value: validate(value) }) } } };
    const machine = reducerOf({ apply: undefined, input, commands: { set: (_state, given) => [String(given), null] } });
    for (const check of machineSuite(machine, { command: () => ["set", "a"], runs: 1, steps: 5 })) check.run();
  };
  run((sku) => ({ sku, count: 1, dateMs: Date.now() }));
  run((path) => new URL(path, "https://example.org"));
  let calls = 0;
  assert.throws(() => run(() => calls++), /is decoded to/);
});
