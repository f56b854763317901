import type { Removal } from "./removal.ts";

const REPLICA = "packages/log/src/replica";
const FAILED_STEPS = "test/log/replica/failed-steps.slow.test.ts";
const DIVERGENCE = "test/log/replica/divergence.slow.test.ts";

function removal(rule: number, without: string, file: string, anchor: string, replacement: string): Removal {
  return {
    rule,
    without,
    patches: [{ file: `${REPLICA}/${file}`, anchor, replacement }],
    test: rule === 28 ? FAILED_STEPS : DIVERGENCE,
  };
}

/** Removals of rules 28 and 29, which deal with steps that fail and states that differ. */
export const FAULTY_MACHINES: readonly Removal[] = [
  removal(
    28,
    "a step is skipped although one member has not renounced it",
    "apply/skip-agreement.ts",
    "missing.length === 0 ||",
    "missing.length <= 1 ||",
  ),
  removal(
    28,
    "a replica renounces steps that its disk had at its start",
    "apply/skip-agreement.ts",
    "slot <= this.startSlot ||",
    "slot < 0 ||",
  ),
  removal(
    28,
    "a replica renounces steps that it proposed before its start",
    "apply/skip-agreement.ts",
    "origin <= promised",
    "promised < 0",
  ),
  removal(
    28,
    "a follower runs entries that are not on its disk",
    "apply/apply-queue.ts",
    "slot <= dispatcher.durableSlot ||",
    "dispatcher.durableSlot >= 0 ||",
  ),
  removal(
    29,
    "a replay is not compared with the seals",
    "audit/audits.ts",
    "sealed.seal = seal;",
    "sealed.seal = seal.slice(0, 0);",
  ),
];
