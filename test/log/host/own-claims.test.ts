import assert from "node:assert/strict";
import { test } from "node:test";
import { OwnClaims } from "../../../packages/log/src/host/own-claims.ts";

const claimOf = (group: number, ballot: number, membersSlot = 0) => ({
  group,
  ballot,
  membersSlot,
  openedTo: 0,
  logOffsetMs: 0,
});

test("a heartbeat has at most 1,024 claims, and the next one the rest", () => {
  const claims = new OwnClaims();
  for (let group = 1; group <= 1_025; group++) claims.set(claimOf(group, 7));
  const first = claims.findChangesSince(0);
  assert.deepEqual([first.version, first.claims.length], [1_024, 1_024]);
  assert.deepEqual(claims.findChangesSince(first.version).claims, [claimOf(1_025, 7)]);
});
