import assert from "node:assert/strict";
import { test } from "node:test";
import { OwnNotices } from "../../../packages/log/src/host/own-notices.ts";

const noticeOf = (group: number, ballot: number, membersSlot = 0) => ({
  group,
  ballot,
  membersSlot,
  openedTo: 0,
  logOffsetMs: 0,
});

test("a heartbeat has at most 1,024 leadership notices, and the next one the rest", () => {
  const notices = new OwnNotices();
  for (let group = 1; group <= 1_025; group++) notices.set(noticeOf(group, 7));
  const first = notices.findChangesSince(0);
  assert.deepEqual([first.version, first.notices.length], [1_024, 1_024]);
  assert.deepEqual(notices.findChangesSince(first.version).notices, [noticeOf(1_025, 7)]);
});
