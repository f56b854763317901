import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeTuple } from "@quorate/base";
import { encodeBatch, noteActivation } from "@quorate/machine";
import { AuditPlan, readNote, Scope } from "../../../../packages/log/src/replica/audit/audit-plan.ts";

const batchWith = (note: Uint8Array): Uint8Array => encodeBatch(0, [], [noteActivation(note)]);
import { assertCases } from "../fakes.ts";

const SEAL = [[1, 2]] as const;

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
    return bytes === null ? null : readNote(batchWith(bytes));
  };
  const assertIdle = (): void => assert.deepEqual([plan.dueMs, noteAt(1e6)], [Infinity, null]);
  return { plan, world, composite, change, noteAt, assertIdle };
}

test("the changes in a checkpoint are audited after a start, but not those in a snapshot from a peer", () => {
  assert.ok(start({ auditedChanges: 1 }).plan.dueMs < 5_000);
  const { plan, composite, assertIdle } = start();
  composite.auditedChanges = 5;
  plan.stateReplaced();
  plan.batchApplied(null, 0);
  assertIdle();
});

test("after its burst, an audit waits for one period, however many notes a replay has applied", () => {
  const allowedAt = ({ burst, notes }) => {
    const { plan, change, noteAt } = start({ burst });
    for (let count = 0; count < notes; count++) plan.batchApplied([Scope.often, 0, []], 0);
    change(0);
    const allowedMs = [0, 999, 1_000].find((nowMs) => noteAt(nowMs) !== null)!;
    assert.ok(plan.dueMs >= allowedMs && plan.dueMs < allowedMs + 1_000, "the leader wakes for it within the period");
    return allowedMs;
  };
  assertCases(allowedAt, [
    [{ burst: 1, notes: 1 }, 1_000],
    [{ burst: 4, notes: 3 }, 0],
    [{ burst: 4, notes: 4 }, 1_000],
    [{ burst: 4, notes: 20 }, 1_000],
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

test("the next note waits until the last one is applied, or seems lost", () => {
  const { plan, change, noteAt } = start();
  change(0);
  plan.proposed(0);
  const lostMs = plan.dueMs;
  assert.ok(lostMs > 1_000 && lostMs < 10_000, `${lostMs} ms`);
  assert.deepEqual([noteAt(lostMs - 1), noteAt(lostMs)?.[0]], [null, Scope.often]);
  plan.batchApplied([Scope.none, 0, []], 10);
  assert.deepEqual([plan.dueMs < lostMs, noteAt(10)?.[0]], [true, Scope.often]);
});

test("an audit of all machines is ordered until it is in the log, and needs no batch of its own", () => {
  const { plan, noteAt, assertIdle } = start();
  plan.auditAll();
  plan.batchApplied([Scope.often, 0, []], 0);
  assert.deepEqual([plan.dueMs, noteAt(0)?.[0]], [Infinity, Scope.all]);
  plan.batchApplied(noteAt(0), 0);
  assertIdle();
});

test("urgent audits ignore the budget, but keep a distance", () => {
  const { plan, noteAt, assertIdle } = start();
  plan.auditNow(100);
  plan.auditNow(150);
  assert.deepEqual([plan.dueMs, noteAt(100)?.[0]], [100, Scope.often]);
  plan.batchApplied(noteAt(100), 200);
  assertIdle();
  plan.auditNow(300);
  const { dueMs } = plan;
  assert.ok(dueMs > 300 && dueMs < 5_000, `${dueMs} ms`);
  assert.deepEqual([noteAt(dueMs - 1), noteAt(dueMs)?.[0]], [null, Scope.often]);
});

test("the newest seal is proposed until it is in the log", () => {
  const { plan, noteAt, assertIdle } = start();
  plan.seal(5, SEAL, false, 0);
  for (const slot of [4, 5]) plan.seal(slot, [], false, 50);
  plan.batchApplied([Scope.none, 4, []], 60);
  assert.deepEqual([plan.dueMs < 500, noteAt(60)], [true, [Scope.none, 5, SEAL]]);
  plan.batchApplied(noteAt(60), 60);
  assertIdle();
});

test("the seal of a full audit waits for a command, unless a machine is audited often", () => {
  const dueMsOf = (auditedChanges: number): number => {
    const { plan } = start({ auditedChanges });
    plan.seal(5, SEAL, true, 0);
    return plan.dueMs;
  };
  assert.deepEqual([dueMsOf(0), dueMsOf(1) < 500], [Infinity, true]);
});

test("a note of a later release is ignored", () => {
  assert.equal(readNote(batchWith(encodeTuple([3, 0, []]))), null);
});
