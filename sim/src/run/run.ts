import type { Verdict } from "@quorate/check";
import { quorateUnderTest } from "../clients/quorate-under-test.ts";
import type { SystemUnderTest } from "../clients/program.ts";
import type { Fault } from "../facts/fault.ts";
import type { Violation } from "../facts/catalogue.ts";
import type { RunConfig } from "../facts/config.ts";
import type { Observer } from "../facts/observer.ts";
import { PromiseWatch } from "./drain.ts";
import { Phases } from "./phases.ts";
import { nextTask } from "./task-end.ts";
import { setTraps } from "./traps.ts";
import { World } from "../world/world.ts";

/** The result of one run. */
export interface RunResult {
  /**
   * Hash over every step, message, disk operation and client frame, in order. Equal runs have equal
   * hashes.
   */
  readonly hash: string;
  /** Number of steps. */
  readonly events: number;
  readonly simulatedMs: number;
  readonly violation: Violation | null;
  /**
   * The verdict of the search for a linearization of the clients' history; null if there was no
   * search.
   */
  readonly searchVerdict: Verdict | null;
  /**
   * The calls that clients made before the final checks, in order. For example, `3:7` is the
   * seventh call of client 3.
   */
  readonly calls: readonly string[];
  /** Number of calls by key-value clients. */
  readonly operations: number;
  readonly coverage: Readonly<Record<string, number>>;
}

/**
 * Simulates one run. The result depends only on the arguments, byte for byte. Only one run at a
 * time may be active in a process.
 *
 * @param systemUnderTest - the machines and clients to test. The default is Quorate's key-value
 *   store and locks.
 * @param observers - receive every event. They must not influence the run.
 * @param checked - whether invariants are checked at every step. Pass false to measure the cost of
 *   the checks.
 */
export async function runOnce(
  config: RunConfig,
  seed: number,
  schedule: readonly Fault[],
  systemUnderTest: SystemUnderTest = quorateUnderTest(config),
  observers: readonly Observer[] = [],
  checked: boolean = true,
): Promise<RunResult> {
  const promises = new PromiseWatch();
  const restore = setTraps();
  try {
    systemUnderTest.begin();
    const world = new World(config, seed, systemUnderTest, systemUnderTest.programs.length, observers, checked);
    const phases = new Phases(world, systemUnderTest, schedule, promises);
    await phases.run();
    return {
      hash: world.hash.toString(),
      events: world.time.eventsRun,
      simulatedMs: world.time.nowMs,
      violation: world.violation,
      searchVerdict: phases.searchVerdict,
      calls: world.calls.callsMade,
      operations: world.history.length,
      coverage: world.coverage.all(),
    };
  } finally {
    restore();
    promises.stop();
    await nextTask();
  }
}
