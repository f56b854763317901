import assert from "node:assert/strict";
import { test } from "node:test";
import { hunt, runUnmodified, type Mutant, MUTANTS } from "@quorate/sim/mutants";

const FEW = { seed: 1, seconds: 0, cpuMinutes: 1, shrinkCpuSecondsMax: 0 };

/** A planted bug: followers skip some slots when they apply the log. */
const SLOT_SKIPPED: Mutant = {
  id: "0",
  what: "Followers do not apply every twentieth slot.",
  patches: [
    {
      file: "packages/log/src/replica/engine-rounds.ts",
      anchor: "    queue.add(output.chosen);\n",
      replacement:
        "    queue.add(output.chosen.filter(({ slot }) => this.#parts.view.leader === context.node || slot % 20 !== 0));\n",
    },
    {
      file: "packages/log/src/replica/apply/applier.ts",
      anchor: "if (entry.slot !== this.#appliedTo + 1) {",
      replacement: "if (entry.slot < this.#appliedTo) {",
    },
  ],
  expects: ["D1", "D2", "D5"],
  revealedBy: "contention",
};

test("followers that leave a slot out are found at once", async () => {
  const { kill } = await hunt(SLOT_SKIPPED, FEW);
  assert.ok(kill !== null && kill.seeds <= 5, JSON.stringify(kill));
  assert.ok(SLOT_SKIPPED.expects.includes(kill.invariant), kill.witness);
});

test("a promise that is sent before it is on disk is found within a few seeds, in which the sources as they stand break nothing", async () => {
  const { kill } = await hunt(
    MUTANTS.find(({ id }) => id === "1")!,
    FEW,
  );
  assert.ok(kill !== null && kill.seeds <= 10, JSON.stringify(kill));
  const clean = await runUnmodified(kill.seeds, FEW);
  assert.equal(clean.violation, null);
  assert.ok(clean.complete);
});

test("the hunt for a bug that needs a workload leaves out the other runs of the campaign", async () => {
  const patch = {
    file: "sim/src/campaign/scenarios/workloads/counters.ts",
    anchor: "[sum + 1, sum + 1]",
    replacement: "[sum, sum + 1]",
  };
  const { kill, runs } = await hunt({ ...SLOT_SKIPPED, needs: "counters", patches: [patch] }, FEW);
  assert.deepEqual([kill?.invariant, runs], ["V1", 1]);
  assert.ok(kill.seeds > 1);
});
