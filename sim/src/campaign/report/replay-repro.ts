import { machineNames } from "../clients/program.ts";
import { quorateUnderTest } from "../clients/quorate-under-test.ts";
import { runOnce } from "../run/run.ts";
import { SCENARIO_NAMES } from "../scenarios/draw.ts";
import { ReproError } from "../../search/read-repro.ts";
import type { RunConfig } from "../facts/config.ts";
import { failureOf } from "./record-failure.ts";
import type { Repro } from "../../search/repro.ts";
import { TraceRecorder } from "../../search/trace-recorder.ts";
import type { Failure } from "../../search/write-failure.ts";

/** The result of replaying a saved run. */
export interface ReplayResult {
  readonly hash: string;
  /**
   * Whether the replay was the same run: it violated the same invariant and has the same hash. If
   * not, the code has changed.
   */
  readonly isSame: boolean;
  /** The failure of this replay, with its trace; null if no invariant was violated. */
  readonly failure: Failure<RunConfig> | null;
}

/**
 * Replays a run that a campaign has saved.
 *
 * @throws ReproError `OTHER_MACHINE` if it has other machines, or `BAD_REPRO` if its scenario or a workload is unknown.
 */
export async function replayRepro(repro: Repro<RunConfig>): Promise<ReplayResult> {
  requireOwnRun(repro);
  const { config, seed, schedule } = repro;
  const recorder = new TraceRecorder();
  const result = await runOnce(config, seed, schedule, [recorder]);
  const { violation, hash } = result;
  const isSame = violation?.invariant === repro.invariant && hash === repro.hash;
  if (violation === null) return { hash, isSame, failure: null };
  return { hash, isSame, failure: failureOf(repro, violation, result, recorder) };
}

function requireOwnRun(repro: Repro<RunConfig>): void {
  const { config, machines } = repro;
  const ownMachines = machineNames(quorateUnderTest(config));
  if (ownMachines.join() !== machines.join()) {
    const [saved, here] = [machines, ownMachines].map((names) => names.map((name) => `"${name}"`).join(" and "));
    const advice = "Replay it with the program and release that saved it.";
    throw new ReproError("OTHER_MACHINE", `This is a run of ${saved}, and here is ${here}. ${advice}`);
  }
  const names = config.plan === undefined ? [] : [config.plan.scenario, ...config.plan.workloads];
  const unknown = names.find((name) => !SCENARIO_NAMES.includes(name));
  if (unknown !== undefined) {
    const message = `This run needs "${unknown}", which is not a scenario or workload here. Replay it with the release that saved it.`;
    throw new ReproError("BAD_REPRO", message);
  }
}
