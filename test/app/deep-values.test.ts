import assert from "node:assert/strict";
import { test } from "node:test";
import { findJobChange, WALK_DEPTH_MAX } from "@quorate/base";
import { copyValue } from "../../packages/app/src/runtime/copy-value.ts";
import { snapshotOf, snapshotOfState } from "../../packages/app/src/runtime/snapshot.ts";
import { parseRoomJson } from "../../packages/cli/src/shared/room-json.ts";

const nestedJson = (levels: number): string => "[".repeat(levels) + "]".repeat(levels);
const nested = (levels: number): unknown => JSON.parse(nestedJson(levels));

test("a state, result or job that is nested too deeply gets an error, and never exhausts the stack", () => {
  const [deepest, tooDeep] = [nested(WALK_DEPTH_MAX), nested(100_000)];
  assert.equal(findJobChange(snapshotOf(deepest)), "");
  assert.match(findJobChange(tooDeep), /more than 1000 levels/u);
  for (const snapshot of [snapshotOf, snapshotOfState])
    assert.throws(() => snapshot(copyValue(tooDeep)), { name: "TypeError", message: /64 levels/u });
  assert.throws(() => parseRoomJson(nestedJson(100_000)), /nested too deeply/u);
});
