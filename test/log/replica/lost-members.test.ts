/** After a failover with a loss, the new voters run the entries that no lost member can confirm (standby rule 9). */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SESSION_MACHINE } from "@quorate/machine";
import { ApplyQueue } from "../../../packages/log/src/replica/apply/apply-queue.ts";
import { Health } from "../../../packages/log/src/replica/apply/health.ts";
import { Repair } from "../../../packages/log/src/replica/repair/repair.ts";
import { NO_DOUBTS } from "./fakes.ts";

const nothing = (): void => undefined;
const membersOf = (...nodes: number[]) => ({
  members: { voters: nodes.map((node) => ({ node, incarnation: 7 })), nonVoters: [] },
});

/** Node 1 was the only member at every slot, and is lost. This is node 4, which now votes with node 5. */
function start() {
  const world = { timeline: 1, nowMs: 0 };
  const applier = {
    appliedTo: 10,
    composite: { versions: new Map([[SESSION_MACHINE, 3]]) },
    apply: ({ slot }) => (applier.appliedTo = slot),
  };
  const parts = {
    context: {
      node: 4,
      incarnation: 7,
      clock: { nowMs: () => world.nowMs },
      timelineNumber: () => world.timeline,
      areMembersLost: () => true,
      wake: nothing,
      send: nothing,
      sender: nothing,
    },
    applier,
    view: { leader: 5, otherLeader: 5, otherMembers: [5], membership: membersOf(4, 5) },
    membershipHistory: { membershipAt: () => membersOf(1) },
    agreement: { findUndecided: nothing, skippedIn: () => [], failedIndexIn: () => -1, hear: nothing, decide: nothing },
    dispatcher: { durableSlot: 99 },
    checkpoints: { isInstalling: true, restoredTo: 0 },
    digests: { differingPeerCount: 0 },
    audits: { agreedTo: 0 },
    health: new Health(),
    mayApply: () => true,
  };
  const queue = new ApplyQueue(parts as never);
  const repair = new Repair({ ...parts, queue, doubts: NO_DOUBTS } as never);
  /** Runs a turn each second for a while, and returns the last slot that node 4 has run. */
  const pass = (peerAppliedTo: number | null): number => {
    for (let count = 0; count < 5; count++, world.nowMs += 1_000) {
      queue.run(world.nowMs);
      repair.turn(world.nowMs);
      // Node 5 has its state from a snapshot, so it confirms nothing.
      const progress = {
        kind: "progress",
        rulings: [],
        appliedTo: peerAppliedTo,
        ranFrom: peerAppliedTo,
        divergedAt: 0,
      };
      if (peerAppliedTo !== null) repair.receive({ node: 5, incarnation: 7 } as never, progress as never);
    }
    return applier.appliedTo;
  };
  const choose = (slot: number) => queue.add([{ kind: "batch", slot, origin: 0, bytes: new Uint8Array(1) }] as never);
  return { world, choose, pass };
}

test("a voter runs the entries of lost members only once all other voters have said that they have not", () => {
  const { choose, pass } = start();
  choose(11);
  assert.deepEqual([pass(null), pass(11), pass(10)], [10, 10, 11]);
  choose(12);
  assert.equal(pass(null), 12);
});

test("after a second failover in the same process, it asks the voters again", () => {
  const { world, choose, pass } = start();
  choose(11);
  assert.equal(pass(10), 11);
  world.timeline = 2;
  choose(12);
  assert.deepEqual([pass(null), pass(12), pass(11)], [11, 11, 12]);
});
