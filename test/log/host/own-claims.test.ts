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

test("only a new ballot, or new members of a leader, change a claim", () => {
  const claims = new OwnClaims();
  for (const [ballot, membersSlot, version] of [
    [0, 0, 0],
    [0, 4, 0],
    [7, 4, 1],
    [7, 4, 1],
    [7, 5, 2],
    [8, 5, 3],
    [0, 5, 4],
    [0, 6, 4],
  ]) {
    claims.set(claimOf(1, ballot, membersSlot));
    assert.equal(claims.findChangesSince(0).version, version);
  }
});

test("a peer gets the changes after its version, the oldest first, and confirms only those that it has", () => {
  const claims = new OwnClaims();
  for (const claim of [claimOf(1, 7), claimOf(2, 7), claimOf(3, 7), claimOf(1, 8)]) claims.set(claim);
  assert.deepEqual(claims.findChangesSince(2), { version: 4, claims: [claimOf(3, 7), claimOf(1, 8)] });
  assert.deepEqual(
    [claims.confirmedBallot(1, 3), claims.confirmedBallot(1, 4), claims.confirmedBallot(9, 4)],
    [0, 8, 0],
  );
});

test("a heartbeat has at most 1,024 claims, and the next one the rest", () => {
  const claims = new OwnClaims();
  for (let group = 1; group <= 1_025; group++) claims.set(claimOf(group, 7));
  const first = claims.findChangesSince(0);
  assert.deepEqual([first.version, first.claims.length], [1_024, 1_024]);
  assert.deepEqual(claims.findChangesSince(first.version).claims, [claimOf(1_025, 7)]);
});
