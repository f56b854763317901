import assert from "node:assert/strict";
import { test } from "node:test";
import { Repair } from "../../../packages/log/src/replica/faults/repair.ts";

const nothing = (): void => undefined;

/** Node 1 leads, and has diverged at slot 5. Returns whether it steps down, `afterMs` after the report of node 2. */
function stepsDown({ voters = [1, 2, 3], isTracked = true, report = null as object | null, afterMs = 0 }): boolean {
  let hasSteppedDown = false;
  const membership = { members: { voters: voters.map((node) => ({ node })), nonVoters: [] } };
  const repair = new Repair({
    context: {
      node: 1,
      group: 1,
      clock: { nowMs: () => 0 },
      limits: { digestSlots: 100 },
      log: { slotFirst: 6 },
      wake: nothing,
      report: nothing,
      send: nothing,
      sender: nothing,
    },
    engine: { stepDown: () => (hasSteppedDown = true) },
    view: { leader: 1, otherLeader: 0, otherMembers: voters.slice(1), membership },
    applier: { appliedTo: 5 },
    queue: { isTracked, findObstacle: () => "diverged", confirm: nothing },
    agreement: { hear: nothing, failedIndexIn: () => 0 },
    audits: { agreedTo: 0, plan: { auditNow: nothing } },
    digests: { differingPeerCount: 0 },
    digestExchange: { repeat: nothing },
    checkpoints: { isInstalling: true, restoredTo: 0 },
    membershipHistory: { membershipAt: () => membership },
    counters: { add: nothing },
  } as never);
  repair.diverge({ kind: "minority", machine: "words", slotFrom: 1, slotTo: 5 }, 0);
  repair.turn(0);
  const progress = { kind: "progress", appliedTo: 9, agreedTo: 5, divergedAt: 0, ...report };
  if (report !== null) repair.receive({ node: 2, incarnation: 7 } as never, progress as never);
  repair.turn(afterMs);
  assert.deepEqual([repair.halt?.code, repair.mayCampaign(afterMs)], ["DIVERGED", !hasSteppedDown]);
  return hasSteppedDown;
}

test("a halted leader steps down and stops campaigning only if another voter may be able to serve", () => {
  for (const [setup, expected] of [
    [{}, false],
    [{ report: {} }, true],
    [{ report: {}, afterMs: 3_000 }, false],
    [{ report: {}, voters: [1, 3] }, false],
    [{ report: { divergedAt: 5 } }, false],
    [{ report: { agreedTo: 4 } }, false],
    // Peers of an older release send no reports.
    [{ isTracked: false }, true],
    [{ isTracked: false, voters: [1] }, false],
  ] as const)
    assert.equal(stepsDown(setup as never), expected, JSON.stringify(setup));
});
