import type { Removal } from "./removal.ts";

const REPLICA = "packages/log/src/replica";
const FAILED_STEPS = "test/log/replica/failed-steps.slow.test.ts";
const DIVERGENCE = "test/log/replica/divergence.slow.test.ts";
const LONE_NODE = "test/log/replica/stops/lone-node.slow.test.ts";
const FAILING_UPGRADES = "test/log/replica/apply/failing-upgrades.slow.test.ts";

function removal(rule: number, without: string, file: string, anchor: string, replacement: string): Removal {
  return {
    rule,
    without,
    patches: [{ file: `${REPLICA}/${file}`, anchor, replacement }],
    test: rule === 28 ? FAILED_STEPS : DIVERGENCE,
  };
}

/** The numbers of the stop rules are not those of the other pages, so stop rule 10 counts as a part of rule 29. */
function ofReplays(without: string, file: string, anchor: string, replacement: string): Removal {
  return { ...removal(29, without, file, anchor, replacement), test: LONE_NODE };
}

function ofUpgrades(without: string, anchor: string, replacement: string): Removal {
  return { ...removal(28, without, "apply/upgrades.ts", anchor, replacement), test: FAILING_UPGRADES };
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
  ofUpgrades("an upgrade is proposed without a dry run", "composite.tryUpgrade?.(activation);", ""),
  ofUpgrades(
    "the dry run of an upgrade does not wait for undecided batches",
    "this.#context.hasUndecided?.() === true",
    "this.#context.group < 0",
  ),
  ofReplays(
    "a lone node replies before it has recorded the result",
    "audit/replay-check.ts",
    "applier.appliedTo >= startSlot && refutation === null",
    "startSlot < 0",
  ),
  ofReplays(
    "a lone node shows a state that it has not recorded",
    "audit/replay-check.ts",
    "    this.#markState(machine);",
    "    if (context.group < 0) this.#markState(machine);",
  ),
  ofReplays(
    "a refuted replica records its own results",
    "audit/replay-check.ts",
    "if (!this.#parts.doubts().isRefuted) return own;",
    "if (this.#slot >= 0) return own;",
  ),
  ofReplays(
    "a rebuilt state is not compared",
    "repair/rebuild-state.ts",
    "rebuild.comparison?.entryApplied(entry.slot, applier.composite);",
    "",
  ),
  ofReplays(
    "a node forgets at a clean restart that it has answered",
    "replica-parts.ts",
    "answerers: replayCheck.answerers,",
    "answerers: [],",
  ),
];
