import assert from "node:assert/strict";
import { test } from "node:test";
import { DATE_AHEAD_MS, DATE_SLACK_MS, dateMachine, readWholeImage } from "@quorate/machine";

/** The date of a log at log time 100. */
function createDate(firstMs?: number) {
  const log = { position: { logTimeMs: 100 } };
  const date = dateMachine.create(log);
  const apply = (command) => date.apply(command, log.position);
  if (firstMs !== undefined) apply([firstMs, firstMs, true]);
  return { log, date, apply };
}

test("rule 45: there is no date until a majority of the clocks agrees, and then it runs with log time", () => {
  const { log, date, apply } = createDate();
  assert.deepEqual(
    [apply(null), apply([5_000, 6_000, false]), date.nowMs, date.logTimeOf(1)],
    [null, null, null, Infinity],
  );
  assert.deepEqual(apply([5_000, 6_000, true]), [5_000, 5_000]);
  log.position.logTimeMs += 10.5;
  assert.deepEqual([date.nowMs, date.logTimeOf(5_020)], [5_010, 120]);
});

for (const [what, earliestMs, latestMs, runningMs, dateMs] of [
  ["within the bounds stays", 4_000, 6_000, 5_000, 5_000],
  ["below the bounds rises to the lower one", 7_000, 8_000, 7_000, 7_000],
  ["slightly above the bounds stays", 1_000, 5_000 - DATE_SLACK_MS, 5_000, 5_000],
  ["further above the bounds stands still", 1_000, 4_999 - DATE_SLACK_MS, 4_999 - DATE_SLACK_MS, 5_000],
] as const) {
  test(`rule 45: a date ${what}, even if the clocks do not agree`, () => {
    const { date, apply } = createDate(5_000);
    assert.deepEqual([apply([earliestMs, latestMs, false]), date.nowMs], [[runningMs, dateMs], dateMs]);
  });
}

test("a date that stands still has been reached, and later ones wait for the running date", () => {
  const { date } = createDate(5_000);
  for (const floorMs of [6_000, 5_500]) date.raiseTo(floorMs);
  assert.deepEqual([date.nowMs, date.logTimeOf(6_000), date.logTimeOf(6_001)], [6_000, 0, 1_101]);
});

test("a reset takes the date back only if it is more than 2 s ahead", () => {
  for (const [aheadMs, afterMs] of [
    [DATE_AHEAD_MS, 5_000 + DATE_AHEAD_MS],
    [DATE_AHEAD_MS + 1, 5_000],
  ]) {
    const { date, apply } = createDate(5_000);
    date.raiseTo(5_000 + aheadMs);
    assert.deepEqual([apply(null), date.nowMs], [[5_000, 5_000 + aheadMs], afterMs]);
  }
});

test("an image has the offset and the floor, once", () => {
  const { log, date } = createDate(5_000);
  date.raiseTo(6_000);
  const restore = (count: number) => {
    const restoring = dateMachine.restore(log, 1);
    for (let index = 0; index < count; index++) restoring.push(readWholeImage(date.image()));
    return restoring.end();
  };
  assert.deepEqual([restore(1).nowMs, restore(1).logTimeOf(7_000)], [6_000, 2_100]);
  for (const count of [0, 2]) assert.throws(() => restore(count), { code: "LOG_CORRUPT" });
});
