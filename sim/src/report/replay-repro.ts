import { quorateUnderTest } from "../clients/quorate-under-test.ts";
import { machineNames, type SystemUnderTest, type CreateSystemUnderTest } from "../clients/program.ts";
import { runOnce } from "../run/run.ts";
import { divergenceOf } from "./divergence.ts";
import { ReproError } from "./read-repro.ts";
import { type Repro, reproOf, withFaultLines } from "./repro.ts";
import { TraceRecorder } from "./trace-recorder.ts";
import type { Failure } from "./write-failure.ts";

/** The result of replaying a saved run. */
export interface ReplayResult {
  readonly hash: string;
  readonly simulatedMs: number;
  /**
   * Whether the replay was the same run: it violated the same invariant and has the same hash. If
   * not, the code has changed.
   *
   * A saved violation of L1 means that two runs of the same seed differed. For such a violation,
   * this says whether two new runs differ again.
   */
  readonly isSame: boolean;
  /** The failure of this replay, with its trace; null if no invariant was violated. */
  readonly failure: Failure | null;
}

/**
 * Replays a saved run.
 *
 * @param systemUnderTestFor - creates the machines and clients of the run. By default, it creates
 *   those of Quorate itself.
 * @throws ReproError `OTHER_MACHINE` if the saved run used other machines than `systemUnderTestFor`
 *   creates.
 */
export async function replayRepro(
  repro: Repro,
  systemUnderTestFor: CreateSystemUnderTest = quorateUnderTest,
): Promise<ReplayResult> {
  const { config } = repro;
  const systemUnderTest = systemUnderTestFor(config);
  requireSameMachines(repro, machineNames(systemUnderTest));
  return repro.invariant === "L1" ? replayTwice(repro, systemUnderTestFor) : replayOnce(repro, systemUnderTest);
}

export function requireSameMachines({ machines }: Repro, ownMachines: readonly string[]): void {
  if (ownMachines.join() !== machines.join()) {
    const [saved, here] = [machines, ownMachines].map((names) => names.map((name) => `"${name}"`).join(" and "));
    throw new ReproError(
      "OTHER_MACHINE",
      `This is a run of ${saved}, and here is ${here}. Replay it in the program that found it: simulate({ …, replay: readRepro(FILE) }).`,
    );
  }
}

async function replayOnce(repro: Repro, systemUnderTest: SystemUnderTest): Promise<ReplayResult> {
  const { config, seed, schedule } = repro;
  const recorder = new TraceRecorder();
  const result = await runOnce(config, seed, schedule, systemUnderTest, [recorder]);
  const { violation, hash, simulatedMs } = result;
  const isSame = violation?.invariant === repro.invariant && hash === repro.hash;
  if (violation === null) return { hash, simulatedMs, isSame, failure: null };
  const newRepro = withFaultLines(reproOf(repro, violation, hash, systemUnderTest, recorder.faultOutcomes), result);
  return { hash, simulatedMs, isSame, failure: { ...newRepro, trace: recorder.trace(violation) } };
}

async function replayTwice(repro: Repro, systemUnderTestFor: CreateSystemUnderTest): Promise<ReplayResult> {
  const { differs, failure } = await divergenceOf(repro, systemUnderTestFor);
  return { hash: failure.hash, simulatedMs: failure.atMs, isSame: differs, failure: differs ? failure : null };
}
