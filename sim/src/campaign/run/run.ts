import { quorateUnderTest } from "../clients/quorate-under-test.ts";
import { setKnobs } from "../../world/facts/data-limits.ts";
import type { Fault } from "../../world/facts/fault.ts";
import type { RunConfig } from "../facts/config.ts";
import type { Observer } from "../../world/facts/observer.ts";
import { PromiseWatch } from "../../world/drain.ts";
import { findScenario } from "../scenarios/index.ts";
import { runScenario } from "../scenarios/scenario.ts";
import { describeError, resultOf, type RunResult } from "../../world/run-result.ts";
import { VirtualWorld } from "../../world/virtual-world.ts";
import { Phases } from "./phases.ts";
import { nextTask } from "../../world/task-end.ts";
import { setTraps } from "../../world/traps.ts";
import { ModelCluster } from "../model/model-cluster.ts";

export type { RunResult };

/**
 * Simulates one run. The result depends only on the arguments, byte for byte. Only one run at a
 * time may be active in a process.
 *
 * @param observers - receive every event. They must not influence the run.
 * @param checked - whether invariants are checked at every step. Pass false to measure the cost of
 *   the checks.
 */
export async function runOnce(
  config: RunConfig,
  seed: number,
  schedule: readonly Fault[],
  observers: readonly Observer[] = [],
  checked: boolean = true,
): Promise<RunResult> {
  if (config.plan !== undefined)
    return runScenario(findScenario(config.plan.scenario), config, seed, schedule, observers);
  const systemUnderTest = quorateUnderTest(config);
  const promises = new PromiseWatch();
  const restore = setTraps();
  // The other limits of such a run are options, which differ between its processes.
  const knobs = Object.entries(config.lowLimits ?? {}).filter(([name]) => name.startsWith("rows."));
  const resetKnobs = setKnobs(Object.fromEntries(knobs));
  try {
    const world = new VirtualWorld({ seed, limitMs: Infinity });
    // The phases take each step themselves.
    world.time.freeze();
    world.time.onError = (error) => world.report("X1", describeError(error));
    const cluster = new ModelCluster(world, config, systemUnderTest, observers, checked);
    const phases = new Phases(cluster, systemUnderTest, schedule, promises);
    await phases.run();
    const { searchVerdict } = phases;
    return { ...resultOf(world), searchVerdict, calls: cluster.calls.callsMade, operations: cluster.history.length };
  } finally {
    restore();
    promises.stop();
    await nextTask();
    resetKnobs();
  }
}
