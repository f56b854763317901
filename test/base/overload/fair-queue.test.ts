import assert from "node:assert/strict";
import { test } from "node:test";
import { FairQueue } from "@quorate/base";
import * as fc from "fast-check";

function createQueue() {
  const time = { nowMs: 0 };
  const queue = new FairQueue(
    ({ cost }) => cost,
    () => time.nowMs,
  );
  const add = (key, count, cost) => {
    for (let index = 0; index < count; index++) queue.add(key, { key, cost });
  };
  const take = (count) => Array.from({ length: count }, () => queue.take().key);
  return { time, queue, add, take };
}

test("a caller with one cheap item waits for at most one turn of each other caller", () => {
  const { add, take } = createQueue();
  add("greedy", 100, 0.5);
  add("large", 100, 30);
  add("polite", 1, 0.5);
  assert.deepEqual(take(3), ["greedy", "greedy", "polite"]);
});

test("new callers with cheap items go first, but leave half of the server to the others", () => {
  const { add, take } = createQueue();
  for (let caller = 0; caller < 30; caller++) add(caller, 100, 0.1);
  take(5);
  add("polite", 1, 0.1);
  assert.deepEqual(take(1), ["polite"]);
  const served = Array.from({ length: 200 }, (_, index) => (add(`new ${index}`, 1, 0.1), take(1)[0]));
  assert.ok(served.filter((key) => typeof key === "number").length >= 95);
});

test("a few cheap items that join a new caller's first one do not wait for a round either", () => {
  const { add, take } = createQueue();
  for (let caller = 0; caller < 30; caller++) add(caller, 100, 0.5);
  take(5);
  add("polite", 6, 1 / 16);
  assert.equal(take(20).filter((key) => key === "polite").length, 4);
});

test("callers with a backlog get equal shares of the cost", () => {
  const { add, take } = createQueue();
  add("small", 1_000, 0.25);
  add("large", 1_000, 5);
  assert.equal(take(210).filter((key) => key === "large").length, 10);
});

test("each item leaves once, in the order of its key", async () => {
  const step = fc.record({
    action: fc.constantFrom("add", "add", "addFirst", "take", "remove"),
    key: fc.nat(4),
    cost: fc.double({ min: 0.01, max: 20, noNaN: true }),
    pauseMs: fc.nat(900),
  });
  const check = (steps) => {
    const { time, queue } = createQueue();
    let expected = [];
    const entries = [];
    for (const item of steps) {
      time.nowMs += item.pauseMs;
      let left;
      if (item.action === "add") {
        entries.push(queue.add(item.key, item));
        expected.push(item);
      } else if (item.action === "addFirst") {
        entries.push(queue.addFirst(item.key, item));
        expected.unshift(item);
      } else if (item.action === "remove") {
        const entry = entries[item.pauseMs % entries.length];
        left = entry?.item;
        if (entry !== undefined) assert.equal(queue.remove(entry), expected.includes(left));
      } else if (expected.length > 0) {
        left = queue.take();
        assert.equal(
          left,
          expected.find(({ key }) => key === left.key),
        );
      } else assert.throws(() => queue.take(), /empty/);
      expected = expected.filter((each) => each !== left);
      assert.equal(queue.size, expected.length);
      assert.equal(
        queue.has(item.key),
        expected.some(({ key }) => key === item.key),
      );
    }
  };
  await fc.assert(fc.property(fc.array(step, { size: "medium" }), check), { seed: 1 });
});

test("with three times as many callers as can be served, those that are served have time left", () => {
  const { time, queue } = createQueue();
  const timeoutMs = 5_000;
  const [waits, entries] = [[], new Map()];
  for (; time.nowMs < 30_000; time.nowMs += 10) {
    entries.set(time.nowMs, queue.add(time.nowMs, { startedMs: time.nowMs, cost: 1 }));
    if (time.nowMs >= timeoutMs) queue.remove(entries.get(time.nowMs - timeoutMs));
    if (time.nowMs % 30 === 0) waits.push(time.nowMs - queue.take().startedMs);
  }
  const late = waits.slice(waits.length / 2);
  assert.ok(late.filter((waitMs) => waitMs < timeoutMs / 2).length > 0.9 * late.length);
});

test("an impatient caller does not let newcomers overtake", () => {
  const { time, queue, add, take } = createQueue();
  add("first", 1, 1);
  const impatient = queue.add("impatient", { key: "impatient", cost: 1 });
  time.nowMs += 100;
  queue.remove(impatient);
  add("second", 1, 1);
  assert.deepEqual(take(2), ["first", "second"]);
});

test("the delay shows a queue that stands still, and ends some seconds after it", () => {
  const { time, queue, add, take } = createQueue();
  add("caller", 1, 1);
  time.nowMs = 700;
  assert.equal(queue.delayMs, 700);
  take(1);
  time.nowMs = 3_000;
  assert.equal(queue.delayMs, 700);
  time.nowMs = 5_700;
  assert.equal(queue.delayMs, 0);
});
