import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeTuple } from "@quorate/base";
import { AuditPlan, decodeNote, Scope } from "../../../../packages/log/src/replica/audit/audit-plan.ts";
import { assertCases } from "../fakes.ts";

/** The budget allows an audit each second. */
function start({ burst = 1, auditedChanges = 0 } = {}) {
  const composite = { auditedChanges };
  const world = { isBusy: false, hasFullDisk: false };
  const auditBudget = { periodMs: () => 1_000, burst: () => burst };
  const context = { clock: { nowMs: () => 50 }, directory: world, auditBudget };
  const plan = new AuditPlan(context as never, { composite } as never, () => world.isBusy);
  const change = (nowMs: number): void => {
    composite.auditedChanges++;
    plan.batchApplied(null, nowMs);
  };
  const noteAt = (nowMs: number) => {
    const bytes = plan.peek(nowMs);
    return bytes === null ? null : decodeNote(bytes);
  };
  const assertIdle = (): void => assert.deepEqual([plan.dueMs, noteAt(1e6)], [Infinity, null]);
  return { plan, world, composite, change, noteAt, assertIdle };
}

test("after its burst, an audit waits for one period, however many notes a replay has applied", () => {
  const allowedAt = ({ burst, notes }) => {
    const { plan, change, noteAt } = start({ burst });
    for (let count = 0; count < notes; count++) plan.batchApplied([Scope.often, 0, []], 0);
    change(0);
    return [[0, 999, 1_000].find((nowMs) => noteAt(nowMs) !== null), plan.dueMs];
  };
  assertCases(allowedAt, [
    [{ burst: 1, notes: 1 }, [1_000, 1_500]],
    [{ burst: 4, notes: 3 }, [0, 500]],
    [{ burst: 4, notes: 4 }, [1_000, 1_500]],
    [{ burst: 4, notes: 20 }, [1_000, 1_500]],
  ]);
});

test("no audit is ordered while one is read, and no empty batch while a disk is full", () => {
  const { plan, world, change, noteAt, assertIdle } = start();
  change(0);
  world.isBusy = true;
  assertIdle();
  Object.assign(world, { isBusy: false, hasFullDisk: true });
  assert.deepEqual([plan.dueMs, noteAt(0)?.[0]], [Infinity, Scope.often]);
});

test("a note of a later release is ignored", () => {
  assert.equal(decodeNote(encodeTuple([3, 0, []])), null);
});
