import assert from "node:assert/strict";
import { test } from "node:test";
import { EffectsMachine } from "../../../packages/keyed/src/effects/effects-machine.ts";

const NO_BYTES = new Uint8Array(0);
const effectOf = (from: string, to: string, bytes = NO_BYTES) => ({
  channel: JSON.stringify(["m", from, "m", to]),
  bytes,
});

function start(version = 2) {
  const machine = new EffectsMachine({} as never, { onWork() {} } as never, version);
  /** Runs `call` within a delivery from the room "source". */
  const during = <T>(sender: object | undefined, call: () => T): T => {
    let result: T;
    const delivery = { ...effectOf("source", "a"), group: 2, id: 1, sender };
    machine.deliver(delivery as never, () => ((result = call()), { error: "REFUSED" }) as never);
    return result!;
  };
  const add = (count: number, effectAt: (index: number) => ReturnType<typeof effectOf>) =>
    machine.add(
      Array.from({ length: count }, (_, index) => effectAt(index)),
      0,
    );
  const isFull = (from: string, to: string) => machine.isFull([effectOf(from, to)], false);
  const image = () => machine.image().next(Infinity);
  return { machine, during, add, isFull, image };
}

for (const version of [1, 2]) {
  test(`version ${version}: timers may fill a channel to twice its limit, and deliveries to four times`, () => {
    const { machine, during, add, isFull } = start(version);
    const levels = [1, 2, 3, 4].map(() => {
      add(1_000, () => effectOf("a", "b"));
      const full = [
        isFull("a", "b"),
        machine.isFull([effectOf("a", "b")], true),
        during({ load: 1 }, () => isFull("a", "b")),
      ];
      return full.map(Number).join("");
    });
    assert.deepEqual(levels, ["100", "110", "110", "111"]);
  });
}

const MEBIBYTE = new Uint8Array(1 << 20);
for (const { what, count, effectAt, full } of [
  {
    what: "10,000 effects of a sender",
    count: 10_000,
    effectAt: (index) => effectOf("a", `${index % 20}`),
    full: ["a", "y"],
  },
  {
    what: "10,000 effects for a target",
    count: 10_000,
    effectAt: (index) => effectOf(`${index % 20}`, "b"),
    full: ["x", "b"],
  },
  {
    what: "32 MiB for a target",
    count: 32,
    effectAt: (index) => effectOf(`${index}`, "b", MEBIBYTE),
    full: ["x", "b"],
  },
]) {
  test(`${what} stop nobody else, but the whole group while version 1 is in force`, () => {
    const { machine, add, isFull } = start(1);
    add(count - 1, effectAt);
    assert.equal(isFull("x", "y"), false);
    const takeBack = add(1, effectAt);
    assert.equal(isFull("x", "y"), true);
    machine.upgrade({ version: 2 } as never);
    assert.deepEqual([isFull("x", "y"), isFull(full[0], full[1])], [false, true]);
    takeBack();
    assert.equal(isFull(full[0], full[1]), false);
  });
}

test("rule 51: a delivery waits only for a load that is twice its own, and never for a barrier", () => {
  const { machine, during, add, isFull } = start();
  add(6_000, () => effectOf("a", "b"));
  const waits = (sender?: object) => during(sender, () => isFull("a", "b"));
  assert.deepEqual([waits({ load: 3 }), waits({ load: 3.01 }), waits()], [true, false, false]);
  machine.unpack(machine.pack("m", { from: "", end: "~" }), 0);
  assert.deepEqual([waits({ load: 0 }), isFull("a", "b")], [false, true]);
});

test("rule 52: exchanges are bounded however they spread, the largest can end, and small ones always find space", () => {
  const { during, add, isFull } = start();
  const senderOf = (origin: string) => ({ load: 0, exchange: { origin: `m@${origin}`, hops: 1 } });
  const grow = (origin: string, count: number) =>
    during(senderOf(origin), () => add(count, (index) => effectOf(`${index % 100}`, `${index % 100} ${origin}`)));
  const mayGrow = (...origins: string[]) => origins.map((origin) => during(senderOf(origin), () => !isFull("x", "y")));
  grow("first", 110_000);
  grow("second", 94_999);
  assert.deepEqual(mayGrow("first", "second"), [true, true]);
  grow("second", 1);
  assert.deepEqual(mayGrow("first", "second"), [true, false]);
  grow("first", 65_000);
  grow("third", 60_000);
  grow("small", 99);
  assert.deepEqual(mayGrow("first", "third", "small"), [false, false, true]);
  assert.deepEqual([isFull("first", "y"), isFull("small", "y")], [true, false]);
});

test("rule 52: effects that have filled their exchange find space for the next hop, up to a bound", () => {
  const { during, add, isFull } = start();
  const senderAt = (hops: number) => ({ load: 0, exchange: { origin: "m@first", hops } });
  const pileUp = (mebibytes: number) =>
    during(senderAt(1), () => add(mebibytes, (index) => effectOf(`${index}`, `${index}`, MEBIBYTE)));
  /** For a command, and for deliveries after more and more hops. */
  const maySend = () => [
    !isFull("first", "y"),
    ...[0, 1, 2, 1_000_000].map((hops) => during(senderAt(hops), () => !isFull("x", "y"))),
  ];
  pileUp(64);
  assert.deepEqual(maySend(), [false, true, true, true, true]);
  pileUp(64);
  assert.deepEqual(maySend(), [false, false, true, true, true]);
  pileUp(22);
  assert.deepEqual(maySend(), [false, false, false, true, true]);
  pileUp(42);
  assert.deepEqual(maySend(), [false, false, false, false, false]);
});

test("version 1 stores no exchange", () => {
  const [plain, old, present] = [start(1), start(1), start(2)];
  plain.add(1, () => effectOf("a", "b"));
  for (const { during, add } of [old, present]) during(undefined, () => add(1, () => effectOf("a", "b")));
  assert.deepEqual(old.image(), plain.image());
  assert.notDeepEqual(present.image(), plain.image());
});

const appendOf = (from: string, log: string, bytes = NO_BYTES) => ({
  channel: JSON.stringify(["m", from, "@log", log]),
  bytes,
});

test("rule 75: the rooms of a group share 100,000 appends to a log, and timers and deliveries get as many again", () => {
  const { machine, during, add, isFull } = start();
  const isLogFull = (isTimer: boolean) => machine.isFull([appendOf("other", "feed")], isTimer);
  const levels = [99_999, 1, 100_000].map((count) => {
    add(count, () => appendOf("a", "feed"));
    return { command: isLogFull(false), timer: isLogFull(true), delivery: during({ load: 9 }, () => isLogFull(false)) };
  });
  assert.deepEqual(levels, [
    { command: false, timer: false, delivery: false },
    { command: true, timer: false, delivery: false },
    { command: true, timer: true, delivery: true },
  ]);
  assert.equal(machine.isFull([appendOf("a", "free")], false), false);
  assert.equal(isFull("a", "b"), false, "appends take no space from other effects");
});

test("rule 75: the appends to one log may have 32 MiB, and those to all logs 128 MiB", () => {
  const { machine, add } = start();
  const fullLogs = ["a", "b", "c", "d"].map((log) => {
    add(32, () => appendOf("a", log, MEBIBYTE));
    return ["a", "b", "c", "d", "e"].filter((each) => machine.isFull([appendOf("a", each)], false)).join("");
  });
  assert.deepEqual(fullLogs, ["a", "ab", "abc", "abcde"]);
});
