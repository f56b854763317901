import assert from "node:assert/strict";
import { test } from "node:test";
import { AuditBudget } from "../../../../packages/log/src/replica/context/audit-budget.ts";
import { assertCases } from "../fakes.ts";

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
  assert.deepEqual(
    [1, 2, 3].map((group) => budget.periodMs(group)),
    [11_032, 3_000, 1_000],
  );
});

test("a group that shrinks or leaves frees its share", () => {
  const budget = budgetOf([2_560_000, 512_000, 256_000]);
  budget.set(2, 256_000 - EMPTY);
  assert.equal(budget.periodMs(1), 12_000);
  budget.remove(3);
  budget.remove(3);
  assert.deepEqual([budget.periodMs(1), budget.periodMs(2)], [11_000, 2_000]);
});

test("a group of up to 64 KiB may be audited four times in a row, unless the node has very many groups", () => {
  assertCases(
    ([groups, cost]) => budgetOf(Array(groups).fill(cost)).burst(1),
    [
      [[1, 64 * KIB], 4],
      [[1, 64 * KIB + 1], 1],
      [[256, EMPTY], 4],
      [[257, EMPTY], 1],
    ],
  );
});
