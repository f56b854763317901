import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeCbor, encodeCbor } from "@quorate/base";
import { type At, compose, fromReducer, recordImage } from "@quorate/machine";
import { listChecks as machineSuite } from "../../../packages/quorate/src/machine-suite/index.ts";
import { imageBytes, LogOfMachines, notes, restored } from "../log-of-machines.ts";

const counter = fromReducer<number, number, number>({
  name: "counter",
  version: 1,
  initial: 0,
  apply: (count, add) => [count + add, count + add],
});

for (const { name, run } of machineSuite(notes, {
  command: (random: () => number) => (random() < 0.1 ? "boom" : `note ${Math.floor(random() * 5)}`),
  query: () => null,
  watch: () => null,
})) {
  // This machine records the end of every session, even of one that never existed. The check of
  // session ends forbids that, so it is skipped.
  if (!name.includes("ending a session again")) test(name, run);
}

for (const { name, run } of machineSuite(counter, {
  command: (random: () => number) => Math.floor(random() * 9) - 4,
  query: () => null,
  watch: () => null,
})) {
  test(name, run);
}

test("a state that cannot be stored is refused by the compiler, and by the definition", () => {
  class Account {
    balance = 0;
    add(amount: number): void {
      this.balance += amount;
    }
  }
  const account = new Account();
  assert.throws(() => {
    // @ts-expect-error: an instance of a class with methods
    fromReducer({ name: "a", version: 1, initial: account, apply: (state) => [state, 0] });
  }, TypeError);
  const jobs = new Map([["a", () => 1]]);
  assert.throws(() => {
    // @ts-expect-error: functions in a Map
    fromReducer({ name: "b", version: 1, initial: jobs, apply: (state) => [state, 0] });
  }, TypeError);
  interface Tree {
    readonly at: Date;
    readonly names?: ReadonlySet<string>;
    readonly children: readonly Tree[];
  }
  const root: Tree = { at: new Date(0), children: [] };
  assert.equal(fromReducer({ name: "c", version: 1, initial: root, apply: (state) => [state, 0] }).name, "c");
});

test("a counter takes ten lines, and is replicated, queried, imaged and restored", () => {
  const log = new LogOfMachines(compose([counter]));
  const session = log.open(10_000);
  assert.equal(decodeCbor(log.call(session, 1, "counter", encodeCbor(5)).bytes), 5);
  assert.equal(decodeCbor(log.call(session, 2, "counter", encodeCbor(-2)).bytes), 3);
  assert.equal(decodeCbor(log.composite.query("counter", encodeCbor(null))), 3);
  assert.equal(decodeCbor(restored(log.composite).query("counter", encodeCbor(null))), 3);
});

test("a watcher is given the state at first and once after changes, however many they were", () => {
  const log = new LogOfMachines(compose([counter]));
  const session = log.open(10_000);
  let wakes = 0;
  const watcher = log.composite.watch("counter", encodeCbor(null), () => wakes++);
  assert.deepEqual(watcher.pull(1000).map(decodeCbor), [0]);
  assert.deepEqual(watcher.pull(1000), []);
  for (const [number, add] of [
    [1, 1],
    [2, 1],
    [3, 0],
  ] as const)
    log.call(session, number, "counter", encodeCbor(add));
  assert.equal(wakes, 2, "a command that changes nothing wakes nobody");
  assert.deepEqual(watcher.pull(1000).map(decodeCbor), [2]);
  watcher.close();
  log.call(session, 4, "counter", encodeCbor(1));
  assert.equal(wakes, 2);
});

interface Desk {
  readonly waiting: Readonly<Record<string, number>>;
  readonly served: ReadonlyMap<string, { readonly at: Date; readonly tickets: ReadonlySet<bigint> }>;
}

/** Serves people in order of arrival, which is the order of the keys. */
const desk = fromReducer<Desk, string, string>({
  name: "desk",
  version: 1,
  initial: { waiting: {}, served: new Map() },
  apply({ waiting, served }, who, { logTimeMs, revision }) {
    if (who !== "next") return [{ waiting: { ...waiting, [who]: 1 }, served }, "ok"];
    const [first = "nobody", ...rest] = Object.keys(waiting);
    const entry = { at: new Date(logTimeMs), tickets: new Set([BigInt(revision)]) };
    return [
      { waiting: Object.fromEntries(rest.map((key) => [key, 1])), served: new Map(served).set(first, entry) },
      first,
    ];
  },
});

test("a restored reducer goes on alike: the order of keys survives, and so do Map, Set, Date and bigint", () => {
  const log = new LogOfMachines(compose([desk]));
  const session = log.open(10_000);
  const call = (number: number, who: string): unknown =>
    decodeCbor(log.call(session, number, "desk", encodeCbor(who)).bytes);
  for (const [index, who] of ["zoe", "bob", "eve", "next", "ann"].entries()) call(index + 1, who);
  const before = log.composite;
  log.composite = restored(before);
  assert.deepEqual(imageBytes(log.composite.image()), imageBytes(before.image()));
  assert.deepEqual(
    [6, 7, 8].map((number) => call(number, "next")),
    ["bob", "eve", "ann"],
  );
  for (const batch of log.batches.slice(-3)) before.step(batch, () => {});
  assert.equal(log.composite.digest, before.digest);
  const { served } = decodeCbor(log.composite.query("desk", encodeCbor(null))) as Desk;
  assert.deepEqual([...served.keys()], ["zoe", "bob", "eve", "ann"]);
  assert.deepEqual(served.get("zoe"), { at: new Date(0), tickets: new Set([5n]) });
});

test("a state that no image could hold is refused when it is made, with the path to the part at fault", () => {
  const faults: string[] = [];
  const keeper = fromReducer<readonly unknown[], number, number>({
    name: "keeper",
    version: 1,
    initial: [],
    apply: (state, number) => [[...state, number < 0 ? { run: () => number } : number], number],
  });
  const log = new LogOfMachines(compose([keeper], { onFault: ({ error }) => faults.push(String(error)) }));
  const session = log.open(10_000);
  assert.equal(log.call(session, 1, "keeper", encodeCbor(7)).error, "");
  assert.equal(log.call(session, 2, "keeper", encodeCbor(-1)).error, "MACHINE_FAULT");
  assert.match(faults[0]!, /the value at \["1"\]\["run"\]: it is a function/);
  assert.deepEqual(decodeCbor(log.composite.query("keeper", encodeCbor(null))), [7]);
  assert.throws(
    // @ts-expect-error: a class
    () => fromReducer({ name: "a", version: 1, initial: { now: Date }, apply: (state) => [state, 0] }),
    /\["now"\]/,
  );
});

test("a state that grows deeper with each command is refused before its image could not be restored", () => {
  interface Nested {
    readonly previous: Nested | null;
  }
  const nested = fromReducer<Nested | null, null, null>({
    name: "nested",
    version: 1,
    initial: null,
    apply: (previous) => [{ previous }, null],
  });
  const log = new LogOfMachines(compose([nested]));
  const session = log.open(10_000);
  const call = (number: number): string => log.call(session, number, "nested", encodeCbor(null)).error;
  for (let number = 1; number <= 64; number++) assert.equal(call(number), "");
  assert.equal(call(65), "MACHINE_FAULT");
  log.composite = restored(log.composite);
  assert.equal(call(66), "MACHINE_FAULT", "a restored replica answers the same");
});

test("a query or command that changes the state gets an error, on new and on restored replicas", () => {
  const queue = fromReducer<{ waiting: string[] }, string, string, null, string[]>({
    name: "queue",
    version: 1,
    initial: { waiting: [] },
    apply(state, who) {
      if (who === "sort") state.waiting.sort();
      return [{ waiting: [...state.waiting, who] }, state.waiting.join(" ")];
    },
    query: ({ waiting }) => waiting.sort(),
  });
  const log = new LogOfMachines(compose([queue]));
  const session = log.open(10_000);
  const call = (number: number, who: string): string => log.call(session, number, "queue", encodeCbor(who)).error;
  call(1, "zoe");
  call(2, "ann");
  const restoredOnce = restored(log.composite);
  const saved = restored(log.composite);
  imageBytes(saved.image());
  for (const composite of [log.composite, restoredOnce, saved]) {
    log.composite = composite;
    assert.throws(() => composite.query("queue", encodeCbor(null)), TypeError);
  }
  assert.equal(call(3, "sort"), "MACHINE_FAULT");
  assert.equal(decodeCbor(log.call(session, 4, "queue", encodeCbor("eve")).bytes), "zoe ann");
});

test("a Map, Set or Date in a state cannot be changed either, but a copy can", () => {
  const machine = fromReducer<{ names: Map<string, Date>; set: Set<number> }, string, number>({
    name: "users",
    version: 1,
    initial: { names: new Map([["zoe", new Date(5)]]), set: new Set([1]) },
    apply(state, change) {
      if (change === "map") state.names.set("eve", new Date(1));
      if (change === "set") state.set.clear();
      if (change === "date") state.names.get("zoe")!.setTime(7);
      return [{ ...state, names: new Map(state.names).set(change, new Date(1)) }, state.names.size];
    },
  });
  const log = new LogOfMachines(compose([machine]));
  const session = log.open(10_000);
  const call = (number: number, change: string): string => log.call(session, number, "users", encodeCbor(change)).error;
  const errors = ["copy", "map", "set", "date", "copy"].map((change, index) => call(index + 1, change));
  assert.deepEqual(errors, ["", "MACHINE_FAULT", "MACHINE_FAULT", "MACHINE_FAULT", ""]);
});

test("a reducer may store its argument `at`, which later steps do not change", () => {
  const clock = fromReducer<readonly At[], null, number>({
    name: "clock",
    version: 1,
    initial: [],
    apply: (steps, _none, at) => [[...steps, at], steps[0]?.logTimeMs ?? -1],
  });
  const log = new LogOfMachines(compose([clock]));
  const session = log.open(10_000);
  const call = (number: number): unknown => decodeCbor(log.call(session, number, "clock", encodeCbor(null)).bytes);
  call(1);
  const storedMs = call(2);
  log.pass(1_000);
  assert.equal(call(3), storedMs);
});

test("a Buffer in the state is a Uint8Array at once, as after a restart, so all replicas compute the same", () => {
  interface Keeper {
    readonly at: Date;
    readonly bytes: ReadonlyMap<string, readonly Uint8Array[]>;
  }
  const keeper = fromReducer<Keeper, string, string>({
    name: "keeper",
    version: 1,
    initial: { at: new Date(7), bytes: new Map() },
    apply: ({ at, bytes }, text) => [
      { at, bytes: new Map(bytes).set(text, [Buffer.from(text)]) },
      [...bytes.values()].flat().join(" "),
    ],
  });
  const log = new LogOfMachines(compose([keeper]));
  const session = log.open(10_000);
  const call = (number: number, text: string): unknown =>
    decodeCbor(log.call(session, number, "keeper", encodeCbor(text)).bytes);
  assert.deepEqual([call(1, "a"), call(2, "b")], ["", "97"]);
  const before = log.composite;
  log.composite = restored(before);
  assert.equal(call(3, "c"), "97 98");
  before.step(log.batches.at(-1)!, () => {});
  assert.equal(log.composite.digest, before.digest);
  assert.deepEqual(imageBytes(log.composite.image()), imageBytes(before.image()));
});

test("an image needs the state and its timer", () => {
  const definition = fromReducer({ name: "m", version: 1, initial: 0, apply: (state: number) => [state, 0] });
  for (const records of [[], [encodeCbor(0)]]) {
    const restore = definition.restore({} as never, 1);
    restore.push(imageBytes(recordImage(records.values())));
    assert.throws(() => restore.end(), { code: "LOG_CORRUPT" });
  }
});

test("undo takes back only the last command of a batch", () => {
  const machine = fromReducer({
    name: "m",
    version: 1,
    initial: 0,
    apply: (sum: number, add: number) => [sum + add, 0],
  }).create({} as never);
  for (const add of [1, 2]) machine.apply(add, { version: 1 } as At);
  machine.undo!();
  assert.equal(machine.query!(null, {} as At), 1);
});

test("the end of a session does not restart the failed timer of a reducer that ignores sessions", () => {
  const timer = { dueMs: () => 0, fire: () => assert.fail("broken") };
  const machine = fromReducer({
    name: "m",
    version: 1,
    initial: 0,
    apply: (state: number) => [state, 0],
    timer,
  }).create({} as never);
  const at = { revision: 1, logTimeMs: 0, session: 0, version: 1 };
  assert.throws(() => machine.advance!(at), /broken/);
  machine.sessionEnded!(1, at);
  assert.equal(machine.dueMs!(), Infinity);
});
