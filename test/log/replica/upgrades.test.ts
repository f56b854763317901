import assert from "node:assert/strict";
import { test } from "node:test";
import { compose, encodeBatch } from "@quorate/machine";
import { MAJORITY } from "@quorate/paxos";
import { Upgrades } from "../../../packages/log/src/replica/upgrades.ts";

test("an activation without effect is proposed again after a second, and at once in a new ballot or on request", () => {
  const composite = compose([]);
  const members = { voters: [{ node: 1, incarnation: 7, zone: 0 }], nonVoters: [], quorum: MAJORITY, leaseMs: 0 };
  const answers: string[] = [];
  const upgrades = new Upgrades({
    group: 1,
    node: 1,
    callbacks: { add: () => answers.push("active"), refuse: () => answers.push("refused") } as never,
    upgradesAutomatically: true,
    composite: () => composite,
    members: () => members,
    mainMembers: () => members,
    machinesOf: () => composite.machines,
    leader: () => 1,
  });
  const listProposals = (...timesMs: number[]): number[] => timesMs.filter((nowMs) => upgrades.turn(nowMs).length > 0);

  upgrades.startLeading(1);
  assert.deepEqual(listProposals(0, 500, 990, 1_000), [0, 1_000]);
  upgrades.stopLeading();
  upgrades.startLeading(2);
  assert.deepEqual(listProposals(1_001, 1_500), [1_001]);
  upgrades.activate(false, () => undefined);
  assert.deepEqual(listProposals(1_501, 2_000), [1_501]);
  upgrades.stopLeading();
  assert.deepEqual([listProposals(5_000), upgrades.dueMs, answers.splice(0)], [[], Infinity, ["refused"]]);

  upgrades.startLeading(3);
  upgrades.activate(false, () => undefined);
  composite.step(encodeBatch(0, [], upgrades.turn(5_001)), () => undefined);
  assert.deepEqual([listProposals(5_100, 9_000), upgrades.dueMs, answers], [[], Infinity, ["active"]]);
});
