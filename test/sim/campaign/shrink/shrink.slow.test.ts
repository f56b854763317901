import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import {
  configOf,
  FAULT_KINDS,
  type PlantedBug,
  readSavedRun,
  type RecordedFailure,
  recordFailure,
  replayRepro,
  runOnce,
  scheduleOf,
  writeFailure,
} from "@quorate/sim";
import { IS_ABRIDGED, releaseTest } from "../../../abridged.ts";

/** Kinds of faults that the hunts leave out, to keep them short. */
const OTHERS = FAULT_KINDS.filter((kind) => !["delay", "isolate", "kill", "power-loss"].includes(kind));

/**
 * Hunts a planted bug as a campaign does, from seed 1 on, and shrinks the schedule that reveals it.
 * An abridged run only removes faults, because simplifying the load and the calls takes most of the runs.
 */
async function hunt(plant: PlantedBug, seeds: number): Promise<RecordedFailure & { found: string; before: number }> {
  for (let seed = 1; seed <= seeds; seed++) {
    const config = configOf(seed, { seconds: 4, nodes: 3, without: OTHERS, plant });
    const schedule = scheduleOf(seed, config.kinds, config.seconds, config.gapMs);
    const { violation } = await runOnce(config, seed, schedule);
    if (violation === null) continue;
    const recorded = await recordFailure({ config, seed, schedule }, violation, {
      runsMax: 200,
      simplify: !IS_ABRIDGED,
    });
    return { ...recorded, found: violation.invariant, before: schedule.length };
  }
  throw new Error(`no run of ${seeds} found the planted mistake "${plant}"`);
}

releaseTest(
  "a disk whose sync does nothing is found as soon as anything is said or done that counts on it, without any fault",
  async () => {
    const { found, before, failure, minimal } = await hunt("sync-does-nothing", 20);
    assert.match(found, /^(?:A2|C2)$/u);
    assert.ok(before > 1, "there was something to shrink");
    assert.equal(minimal, true);
    assert.deepEqual(failure.schedule, []);
    const cured = await runOnce({ ...failure.config, plant: "none" }, failure.seed, failure.schedule);
    assert.equal(cured.violation, null, "without the mistake the same run holds");
  },
);

test("reads that skip the leader are found by what was acknowledged before them, and saved as files: one replays to the same hash, the others show what happened", async () => {
  const { found, failure, before } = await hunt("reads-are-stale", 20);
  assert.equal(found, "H2");
  assert.equal(failure.invariant, found);
  assert.ok(before > failure.schedule.length, "there was something to shrink");
  assert.ok(failure.schedule.length <= 2, `${failure.schedule.length} faults are left`);
  assert.equal(failure.whyNecessary.length, failure.schedule.length);
  if (!IS_ABRIDGED) assert.match(failure.shrinkLog.join("\n"), /^calls: \d+ → \d+$/mu);

  const { trace } = failure;
  assert.equal(trace.events.at(-1)?.kind, "violation");
  for (const kind of ["send", "arrive", "vote", "chosen", "life"]) {
    assert.ok(
      trace.events.some((event) => event.kind === kind),
      `the trace shows ${kind}`,
    );
  }

  const folder = mkdtempSync(join(tmpdir(), "quorate-sim-"));
  try {
    const [file, text, page, shiviz] = writeFailure(folder, failure);
    const repro = readSavedRun(file!);
    const again = await replayRepro(repro);
    assert.deepEqual([again.isSame, again.hash], [true, repro.hash]);
    assert.deepEqual([again.failure?.witness, again.failure?.faultList], [repro.witness, repro.faultList]);
    assert.ok(readFileSync(text!, "utf8").includes(repro.witness));
    assert.match(readFileSync(page!, "utf8"), /^<!doctype html>.*To replay: <code>npm run sim -- --replay repro-/su);
    assert.ok(readFileSync(shiviz!, "utf8").includes("node1 {"));
  } finally {
    rmSync(folder, { recursive: true });
  }

  const cured = await runOnce({ ...failure.config, plant: "none" }, failure.seed, failure.schedule);
  assert.equal(cured.violation, null, "without the mistake the same run holds");
});
