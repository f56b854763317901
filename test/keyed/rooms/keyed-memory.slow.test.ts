import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeCbor, encodeCbor } from "@quorate/base";
import { keyed } from "@quorate/keyed";
import { compose, DELETE_STATE, fromReducer } from "@quorate/machine";
import { seededRandom } from "../../seeded-random.ts";
import { imageBytes, LogOfMachines, restored } from "../../machine/log-of-machines.ts";

type Shelf = { readonly items: readonly string[]; readonly dueMs: number; readonly ended: number };
type Command = readonly ["add" | "set" | "remove" | "ring" | "look" | "overflow", string];

const EMPTY: Shelf = { items: [], dueMs: Infinity, ended: 0 };
const shelf = fromReducer({
  name: "shelves",
  version: 1,
  initial: EMPTY,
  apply(state: Shelf, [kind, text]: Command, { logTimeMs }): readonly [Shelf | undefined, number | string] {
    if (kind === "remove") return [DELETE_STATE, state.items.length];
    if (kind === "look") return [state, state.items.join().length];
    if (kind === "ring") return [{ ...state, dueMs: logTimeMs + 50 }, 0];
    const items = kind === "set" ? [text] : [...state.items, text];
    return [{ ...state, items }, kind === "overflow" ? "x".repeat(RESULT_BYTES_MAX) : items.length];
  },
  timer: { dueMs: (state) => state!.dueMs, fire: (state) => ({ ...state!, items: ["rung"], dueMs: Infinity }) },
  sessionEnded: (state) => ({ ...state!, ended: state!.ended + 1 }),
});
const RESULT_BYTES_MAX = 200_000;

/** One replica, with a definition of its own, and so with its own choice of decoded keys. */
class Replica {
  readonly definition = keyed(shelf);
  readonly memory = this.definition.keyMemory!;
  readonly log = new LogOfMachines(compose([this.definition], { limits: { resultBytesMax: RESULT_BYTES_MAX } }));
  #session = this.log.open(3_600_000);
  #number = 0;
  #nowMs = 0;

  call(key: string, ...command: Command): unknown {
    const number = ++this.#number;
    const { error, bytes } = this.log.call(this.#session, number, "shelves", encodeCbor([key, command]), number - 1);
    return error === "" ? decodeCbor(bytes) : error;
  }

  needsMemory(key: string, ...command: Command): boolean {
    return this.log.composite.needsMemory({ session: this.#session, number: 1 }, "shelves", encodeCbor([key, command]));
  }

  endSession(): void {
    this.log.close(this.#session, ++this.#number);
    this.#session = this.log.open(3_600_000);
    this.#number = 0;
  }

  /** Lets so much time pass on this node that no key is busy. */
  rest(): void {
    this.memory.sweep((this.#nowMs += 60_000), Infinity);
  }

  image(): Uint8Array {
    return imageBytes(this.log.composite.image());
  }
}

for (const seed of [1, 2, 3]) {
  test(`results and images do not depend on which keys are decoded (seed ${seed})`, () => {
    const random = seededRandom(seed);
    const pick = (count: number): number => Math.floor(random() * count);
    const [busy, resting, cramped, restarting] = [new Replica(), new Replica(), new Replica(), new Replica()];
    const all = [busy, resting, cramped, restarting];
    cramped.memory.sweep(0, 5_000);
    const kinds = ["add", "add", "set", "set", "set", "remove", "ring", "look", "overflow"] as const;
    let open: { images: ReturnType<typeof busy.log.composite.image>[]; expected: Uint8Array } | null = null;
    for (let step = 0; step < 2_500; step++) {
      const [key, kind] = [`key-${pick(1 + pick(120))}`, kinds[pick(kinds.length)]!];
      const text = String(step).padEnd(pick(30) === 0 ? 20_000 : pick(700), "é");
      const [result, ...others] = all.map((replica) => replica.call(key, kind, text));
      assert.deepEqual(others, [result, result, result]);
      if (pick(3) === 0) resting.rest();
      if (step % 20 === 0) for (const replica of all) replica.log.pass(20);
      if (step % 301 === 0 || (seed === 3 && step % 7 === 0)) for (const replica of all) replica.endSession();
      if (step % 125 !== 0) continue;
      restarting.log.composite = restored(restarting.log.composite, undefined, 50_000);
      // Images stay open for every other round, while keys change and their bytes move.
      for (const image of open?.images ?? []) assert.ok(Buffer.from(open!.expected).equals(imageBytes(image)));
      open = open === null ? { images: all.map(({ log }) => log.composite.image()), expected: busy.image() } : null;
    }
    assert.ok(resting.memory.encodedBytes > 0);
    for (const replica of all) assert.ok(Buffer.from(busy.image()).equals(replica.image()));
  });
}

test("idle keys take little more than their bytes, also after they changed often, and free them when deleted", () => {
  const replica = new Replica();
  const random = seededRandom(1);
  const keys = Array.from({ length: 3_000 }, (_none, index) => `key-${index}`);
  const write = (key: string): void => {
    replica.call(key, "set", "x".repeat(950 + Math.floor(100 * random())));
    replica.rest();
  };
  for (const key of keys) write(key);
  for (let count = 0; count < 6_000; count++) write(keys[Math.floor(random() * keys.length)]!);
  const share = replica.memory.encodedBytes / (keys.length * 1_080);
  assert.ok(share > 1 && share < 1.2, String(share));
  for (const key of keys) replica.call(key, "remove", "");
  assert.ok(replica.memory.encodedBytes < 200_000, String(replica.memory.encodedBytes));
});

test("an image keeps the keys that are overwritten in place, deleted or given a timer while it is open", () => {
  const replica = new Replica();
  const keys = Array.from({ length: 200 }, (_none, index) => `key-${index}`);
  const change = (key: string, ...command: Command): void => {
    replica.call(key, ...command);
    // Only a key without sessions is nothing but its record.
    replica.endSession();
    replica.rest();
  };
  for (const key of keys) change(key, "set", key.padEnd(200, "a"));
  const [expected, image] = [replica.image(), replica.log.composite.image()];
  const kinds = ["set", "remove", "ring"] as const;
  for (const [index, key] of keys.entries()) change(key, kinds[index % 3]!, key.padEnd(200, "b"));
  for (const key of keys) change(`new-${key}`, "set", key.padEnd(200, "c"));
  assert.ok(Buffer.from(expected).equals(imageBytes(image)));
});

test("a busy key is encoded only once it rests, or once the busy keys take too much of the heap", () => {
  const replica = new Replica();
  const text = "x".repeat(20_000);
  for (const key of ["a", "a", "b", "b"]) replica.call(key, "set", text + key + replica.log.composite.revision);
  assert.equal(replica.memory.encodedBytes, 0);
  replica.rest();
  assert.ok(replica.memory.encodedBytes > 40_000);

  const cramped = new Replica();
  cramped.memory.sweep(0, 100_000);
  for (let index = 0; index < 200; index++) cramped.call(`key-${index >> 1}`, "set", text + index);
  assert.ok(cramped.memory.encodedBytes > 90 * 20_000);
});

test("a restart and a checkpoint decode no state", () => {
  const replica = new Replica();
  replica.call("a", "set", "a marker");
  const image = Buffer.from(replica.image());
  // Invalid UTF-8, which the decoder refuses.
  image[image.indexOf("a marker")] = 0xff;
  replica.log.composite = restored(replica.log.composite, image);
  assert.ok(image.equals(replica.image()));
  assert.equal(replica.call("a", "look", ""), "MACHINE_FAULT");
});

test("a watcher hears of changes only, however often its key is encoded", () => {
  const replica = new Replica();
  replica.call("a", "set", "first");
  replica.rest();
  const watcher = replica.log.composite.watch("shelves", encodeCbor("a"), () => undefined);
  const pull = (): unknown[] => watcher.pull(1_000).map((bytes) => (decodeCbor(bytes) as Shelf).items);
  assert.deepEqual(pull(), [["first"]]);
  replica.rest();
  replica.call("a", "look", "");
  assert.equal(replica.call("a", "overflow", "undone"), "TOO_LARGE");
  assert.deepEqual(pull(), []);
  replica.call("a", "add", "second");
  replica.rest();
  assert.deepEqual([pull(), pull()], [[["first", "second"]], []]);
});

test("a key that is too large to read is reported once, also while it is busy and after a restart", () => {
  const replica = new Replica();
  for (let count = 0; count < 9; count++) replica.call("big", "add", "é".repeat(10_000));
  assert.deepEqual([replica.memory.takeWarnings(), replica.memory.oversizedKeys], [[], 0]);
  for (let count = 0; count < 3; count++) replica.call("big", "add", "é".repeat(10_000));
  assert.match(replica.memory.takeWarnings().join(), /^the state of key "big" has more than 199983 bytes/);
  const ask = encodeCbor({ kind: "ask", key: "big", query: null });
  assert.throws(() => replica.log.composite.query("shelves", ask), { code: "TOO_LARGE" });
  replica.call("big", "add", "é".repeat(50_000));
  assert.deepEqual([replica.memory.takeWarnings(), replica.memory.oversizedKeys], [[], 1]);

  const restarted = new Replica();
  restarted.log.composite = restored(restarted.log.composite, replica.image(), 50_000);
  assert.equal(restarted.memory.takeWarnings().length, 1);
  replica.call("big", "set", "small");
  assert.equal(replica.memory.oversizedKeys, 0);
});

test("only commands that create a key or make it larger need memory, and asking changes nothing", () => {
  const replica = new Replica();
  replica.call("a", "set", "four");
  const image = replica.image();
  const cases: [string, ...Command, boolean][] = [
    ["a", "add", "", true],
    ["a", "set", "longer", true],
    ["new", "set", "", true],
    ["a", "set", "same", false],
    ["a", "ring", "", false],
    ["a", "remove", "", false],
    ["new", "look", "", false],
    ["new", "remove", "", false],
  ];
  for (const [key, kind, text, needs] of cases) assert.equal(replica.needsMemory(key, kind, text), needs, key + kind);
  assert.deepEqual(replica.image(), image);
});
