import assert from "node:assert/strict";
import { test } from "node:test";

import { EngineSystem } from "./engine-system.ts";
import { explore } from "./explorer.ts";
import type { Scope } from "./scope.ts";

function assertSafe(scope: Scope, statesMin: number): EngineSystem {
  const system = new EngineSystem(scope);
  const seen = explore(system, { statesMax: 1_000_000, memoryMibMax: 4_096, violationsMax: 1 }, () => {});
  assert.deepEqual(seen.violations, []);
  assert.equal(seen.complete, true);
  assert.ok(seen.states > statesMin, `${seen.states} states`);
  return system;
}

test("every state of three nodes and one ballot is safe, with a crash at any moment", () => {
  assertSafe({ nodes: 3, ballots: 1, slots: 1, crashes: true, reductions: "full" }, 500);
});

test("every state of three nodes and two contending ballots is safe", () => {
  assertSafe({ nodes: 3, ballots: 2, slots: 1, crashes: false, reductions: "full" }, 6_000);
});

test("every state of two nodes, two contending ballots and two slots is safe, with a crash at any moment", () => {
  assertSafe({ nodes: 2, ballots: 2, slots: 2, crashes: true, reductions: "full" }, 1_000);
});

test("every state of a group that a second voter joins without any entry is safe, with two contending ballots", () => {
  const change = { from: [1], to: [1, 2] };
  assertSafe({ nodes: 2, change, ballots: 2, slots: 3, crashes: false, reductions: "full" }, 5_000);
});

const elected = { nodes: 3, crashes: false, reductions: "full", isElected: true, hasBatches: false } as const;

test("every state is safe in which a voter loses its promise at any moment of a change of leaders, and regains its vote", () => {
  const { milestones } = assertSafe({ ...elected, ballots: 2, slots: 2, loss: { node: 3, reads: 3 } }, 20_000);
  assert.deepEqual([...milestones], ["regained vote"]);
});

test("every state is safe in which a voter regains its vote, and leads in a ballot that it had prepared before the loss", () => {
  const { milestones } = assertSafe(
    { ...elected, ballots: 3, slots: 3, loss: { node: 3, reads: 3, isCutOff: true } },
    5_000,
  );
  assert.deepEqual([...milestones], ["regained vote", "reused ballot", "led in a reused ballot"]);
});
