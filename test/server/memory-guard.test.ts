import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryGuard } from "../../packages/server/src/memory-guard.ts";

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
