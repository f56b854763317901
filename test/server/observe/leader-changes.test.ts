import assert from "node:assert/strict";
import { test } from "node:test";
import type { Output } from "@quorate/paxos";
import { LeaderChanges } from "../../../packages/server/src/observe/leader-changes.ts";
import { describeEvent } from "../../../packages/server/src/observe/event-lines.ts";

/** Follows the leaders that node 1 sees, and returns the lines that it logs. */
function observed(): { readonly leaders: LeaderChanges; readonly lead: (leader: number) => void; lines: string[] } {
  const lines: string[] = [];
  const leaders = new LeaderChanges(1, (event) => lines.push(`${event.kind}: ${describeEvent(event).text}`));
  const lead = (leader: number): void => leaders.recordOutput({ leader, events: [] } as unknown as Output);
  return { leaders, lead, lines };
}

test("after a missing leader, an event follows also if the same node leads again", () => {
  const { leaders, lead, lines } = observed();
  lead(3);
  lead(0);
  leaders.reportIfMissing();
  leaders.reportIfMissing();
  lead(3);
  assert.deepEqual(lines, [
    "leader-changed: node 3 leads: no leader was known before",
    "leader-missing: no leader is known, so writes wait: node 3 was not heard of in time",
    "leader-returned: node 3 leads again",
  ]);
  assert.equal(leaders.count, 1, "the leader did not change");
});

test("an election that was too short to be reported causes no event if the same node wins it", () => {
  const { leaders, lead, lines } = observed();
  lead(3);
  lead(0);
  lead(3);
  leaders.reportIfMissing();
  assert.equal(lines.length, 1);
});

test("the reason of an earlier interruption is not given for a later one", () => {
  const { leaders, lead, lines } = observed();
  lead(3);
  leaders.recordEnd(3, "it resigned");
  lead(0);
  lead(3);
  lead(0);
  lead(2);
  assert.equal(lines.at(-1), "leader-changed: node 2 leads: node 3 was not heard of in time");
});
