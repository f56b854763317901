import assert from "node:assert/strict";
import { test } from "node:test";
import { AuditBudget } from "../../../../packages/log/src/replica/context/audit-budget.ts";

const KIB = 1 << 10;
/** The cost of an audit without any state. */
const EMPTY = 8 * KIB;

function budgetOf(costs: readonly number[]): AuditBudget {
  const budget = new AuditBudget();
  for (const [index, cost] of costs.entries()) budget.set(index + 1, cost - EMPTY);
  return budget;
}

test("all groups together read 256 bytes per millisecond, and a large group does not slow down a small one", () => {
  const budget = budgetOf([2_560_000, 256_000, EMPTY]);
  const [large, medium, small] = [1, 2, 3].map((group) => budget.periodMs(group));
  assert.deepEqual([large, medium], [11_032, 3_000]);
  assert.equal(small, budgetOf([EMPTY]).periodMs(1));
});
