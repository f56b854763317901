import assert from "node:assert/strict";
import { test } from "node:test";
import { readRestoreTime, restoredRevision } from "../../../packages/server/src/snapshot/restored-revision.ts";

test("a later restore gets a higher revision, even from an older backup", () => {
  const nowMs = Date.UTC(2030, 0, 1);
  const first = restoredRevision(5_000, nowMs);
  assert.ok(restoredRevision(4_000, nowMs + 1) > first);
});

test("a restored cluster continues above the revision of its backup, even if the clock is behind", () => {
  const saved = restoredRevision(0, Date.UTC(2040, 0, 1));
  assert.ok(restoredRevision(saved, Date.UTC(2030, 0, 1)) > saved);
});

test("a restore is refused if the clock was never set, or would use up most revisions", (t) => {
  for (const now of [0, Date.UTC(2200, 0, 1)]) {
    t.mock.timers.enable({ apis: ["Date"], now });
    assert.throws(readRestoreTime, { code: "BAD_OPTION", message: /clock of this machine says (1970|2200)-01-01/u });
    t.mock.timers.reset();
  }
});

test("until the last accepted time, more than half of the revisions are left", (t) => {
  t.mock.timers.enable({ apis: ["Date"], now: Date.UTC(2100, 0, 1) - 1 });
  assert.ok(restoredRevision(0, readRestoreTime()) < Number.MAX_SAFE_INTEGER / 2);
});
