import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryGuard } from "../../packages/server/src/memory-guard.ts";
import { TestClock } from "../test-clock.ts";

/** Returns the levels of a node with a limit of 100 bytes, which uses each of these amounts for one second. */
function levelsOf(dataBytes: number, amounts: readonly number[]): string {
  const live = { heapBytes: 0, externalBytes: 0 };
  const meter = { heapBytesMax: 1e6, machineBytes: 1e6, read: () => ({ live, present: live }), requestCollection() {} };
  const guard = new MemoryGuard(meter as never, 100, [], () => undefined);
  guard.dataBytesMax(dataBytes);
  const levels = amounts.map((amount, second) => {
    live.externalBytes = amount;
    guard.check(1_000 * second);
    return guard.level;
  });
  return levels.join(" ");
}

test("the pages of idempotency keys count against the heap, unless memoryBytesMax is set", () => {
  const live = { heapBytes: 10, externalBytes: 70 };
  const meter = { heapBytesMax: 100, machineBytes: 1e6, read: () => ({ live, present: live }), requestCollection() {} };
  const levels = [0, 1_000].map((memoryBytesMax) => {
    const guard = new MemoryGuard(meter as never, memoryBytesMax, [], assert.ok, () => live.externalBytes);
    guard.check(0);
    return guard.level;
  });
  assert.deepEqual(levels, ["full", "ok"]);
});

test("a node with much data ignores a peak of memory, unless it lasts or is very high", () => {
  assert.equal(levelsOf(10, [40, 85, 85, 40]), "ok ok ok ok");
  assert.equal(levelsOf(10, [40, 85, 85, 85, 85, 85, 40]), "ok ok ok ok ok full ok");
  assert.equal(levelsOf(10, [40, 140, 150]), "ok ok full");
  assert.equal(levelsOf(1, [40, 85]), "ok full");
});

test("a node with data asks for a collection of much garbage, and urgently if that nearly fills its memory", () => {
  const requestsAt = (presentBytes: number): boolean[] => {
    const requests: boolean[] = [];
    const read = () => ({
      live: { heapBytes: 0, externalBytes: 40 },
      present: { heapBytes: 0, externalBytes: presentBytes },
    });
    const meter = {
      heapBytesMax: 1e6,
      machineBytes: 1e6,
      read,
      requestCollection: (isUrgent) => requests.push(isUrgent),
    };
    const guard = new MemoryGuard(meter as never, 100, [], () => undefined);
    guard.dataBytesMax(10);
    guard.check(0);
    return requests;
  };
  assert.deepEqual([70, 80, 96].map(requestsAt), [[], [false], [true]]);
});

test("without memoryBytesMax, the data in memory gets a part of the heap, which shrinks as the heap fills", () => {
  const budgetAt = (heapBytes: number): number => {
    const live = { heapBytes, externalBytes: 0 };
    const meter = { heapBytesMax: 1_000, machineBytes: 1e6, read: () => ({ live, present: live }) };
    return new MemoryGuard(meter as never, 0, [], () => undefined).dataBytesMax(0);
  };
  assert.deepEqual([0, 200, 900].map(budgetAt), [500, 300, 100]);
});

/** A guard with a heap of 100 bytes, which has rested for ten seconds. */
async function startResting() {
  const clock = new TestClock();
  const memory = { heapBytes: 10, externalBytes: 0, encodedBytes: 0, checks: 0, collected(_isFull: boolean) {} };
  const meter = {
    heapBytesMax: 100,
    machineBytes: 1e6,
    read: () => ({ live: memory, present: memory }),
    onCollected: (listener) => (memory.collected = listener),
    requestCollection() {},
    close() {},
  };
  const keyMemory = Object.assign(memory, { oversizedKeys: 0, sweep: () => memory.checks++, takeWarnings: () => [] });
  const guard = new MemoryGuard(meter as never, 0, [{ name: "rooms", keyMemory }], () => undefined);
  const stop = guard.start(clock);
  await clock.pass(10_000);
  const countChecks = async (ms: number): Promise<number> => {
    memory.checks = 0;
    await clock.pass(ms);
    return memory.checks;
  };
  return { clock, memory, guard, stop, countChecks };
}

type Resting = Awaited<ReturnType<typeof startResting>>;

for (const { what, happen } of [
  { what: "a write", happen: ({ guard }: Resting) => guard.wake() },
  { what: "a minor garbage collection", happen: ({ memory }: Resting) => memory.collected(false) },
  { what: "a change of the size of its data", happen: ({ guard }: Resting) => guard.dataBytesMax(1) },
])
  test(`a resting node notices full memory within 100 ms of ${what}`, async () => {
    const node = await startResting();
    node.memory.encodedBytes = 70;
    happen(node);
    await node.clock.pass(100);
    assert.equal(node.guard.level, "full");
  });

test("a node rests only while it is far from its limits, and its memory has settled", async () => {
  const { clock, memory, guard, stop, countChecks } = await startResting();
  assert.equal(await countChecks(10_000), 10);
  memory.collected(true);
  assert.ok((await countChecks(400)) >= 3, "the meter learns which buffers have survived");
  memory.encodedBytes = 1;
  await clock.until(() => guard.use.usedBytes === 11);
  assert.equal(await countChecks(100), 1, "more keys may have become idle");
  memory.heapBytes = 65;
  await clock.until(() => guard.level === "low");
  assert.equal(await countChecks(1_000), 10);
  memory.heapBytes = 10;
  await clock.pass(1_000);
  assert.ok((await countChecks(10_000)) <= 11);
  stop();
  guard.wake();
  assert.equal(clock.timers, 0);
});
