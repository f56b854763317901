import assert from "node:assert/strict";
import { test } from "node:test";
import { ActiveMemberships } from "../../../sim/src/world/active-memberships.ts";

test("the members of a new timeline count, however many slots the old one has chosen since", () => {
  const memberships = new ActiveMemberships({ hit: () => undefined } as never);
  memberships.runBegan({ nowMs: 0 } as never);
  const learn = (slot, node, timeline?) => {
    const members = { voters: [{ node, incarnation: 1, zone: 0 }], nonVoters: [], timeline };
    memberships.output(node, { sender: { incarnation: 1 }, membership: { slot, members }, chosenTo: slot } as never);
    return memberships.currentMembers.voters[0].node;
  };
  assert.deepEqual([learn(90, 1), learn(50, 2, 1), learn(99, 1), learn(40, 3, 1), learn(60, 4, 1)], [1, 2, 2, 2, 4]);
});
