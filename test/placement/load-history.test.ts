import assert from "node:assert/strict";
import { test } from "node:test";
import { LoadHistory, RANGE_LIMITS } from "@quorate/placement";

test("the groups that an import has filled rest until its last tail is old, however large they are", () => {
  const history = new LoadHistory(RANGE_LIMITS);
  const ranges = [{ bytes: 100 * RANGE_LIMITS.splitBytes }];
  const isResting = (group: number, nowMs: number): boolean =>
    history.addGroup({ group, leader: 1, ranges, commands: 0 } as never, nowMs).isResting;
  const { moveRetryMs } = RANGE_LIMITS;
  history.noteTailSplit(2, 0);
  history.noteTailSplit(3, moveRetryMs - 1);
  assert.deepEqual([isResting(2, moveRetryMs), isResting(2, 2 * moveRetryMs)], [true, false]);
  history.noteTailSplit(4, 2 * moveRetryMs);
  assert.deepEqual([isResting(3, 2 * moveRetryMs), isResting(4, 2 * moveRetryMs)], [false, true]);
});
