import assert from "node:assert/strict";
import { test } from "node:test";
import { Lines } from "../../../packages/cluster/src/transactions/lines.ts";
import { TestClock } from "../../test-clock.ts";

test("attempts wait only in their own line, and not for one that is stuck", () => {
  const timers = new Set<() => void>();
  const after = (_ms: number, run: () => void) => (timers.add(run), () => timers.delete(run));
  const lines = new Lines({ after } as never);
  const started = new Map<string, () => void>();
  const enter = (attempt: string) => lines.enter(attempt[0]!, (leave) => started.set(attempt, leave));
  for (const attempt of ["a1", "a2", "b1", "a3", "a4"]) enter(attempt);
  started.get("a1")!();
  assert.deepEqual([...started.keys()], ["a1", "b1", "a2"]);

  assert.equal(timers.size, 1);
  for (const run of timers) run();
  enter("a5");
  enter("a6");
  started.get("a2")!();
  assert.deepEqual([...started.keys()].slice(3), ["a3", "a4", "a5"]);
});

test("a line dissolves 250 ms after an attempt has begun to wait, and its stuck one cannot end a later line", async () => {
  const clock = new TestClock();
  const [lines, leaves] = [new Lines(clock), [] as (() => void)[]];
  const enter = () => lines.enter("a", (leave) => leaves.push(leave));
  enter();
  enter();
  await clock.pass(249);
  assert.equal(leaves.length, 1);
  await clock.pass(1);
  enter();
  leaves[0]!();
  enter();
  assert.equal(leaves.length, 3);
});
