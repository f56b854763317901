import { writeFileSync } from "node:fs";
import type { RunResult } from "../run/run.ts";
import { machineNames, type SystemUnderTest } from "../clients/program.ts";
import type { Fault } from "../facts/fault.ts";
import type { InvolvedNodes } from "../faults/strike.ts";
import { showFault } from "../faults/table.ts";
import { INVARIANTS, type InvariantId, type Violation } from "../facts/catalogue.ts";
import type { Shrunk } from "../shrink/shrink.ts";
import type { RunConfig } from "../facts/config.ts";
import { ORIGIN } from "./origin.ts";

/** A saved failing run: everything that is needed to replay it, and its expected result. */
export interface Repro {
  readonly format: 2;
  /** The version of Quorate that has saved the run. Releases up to 0.5.0 saved none. */
  readonly release?: string;
  /** Tells apart two builds with the same version. */
  readonly build?: string;
  /** Names of the state machines. The program that replays the run must have the same ones. */
  readonly machines: readonly string[];
  readonly invariant: InvariantId;
  /** The violated invariant in words. */
  readonly sentence: string;
  readonly witness: string;
  readonly atMs: number;
  /** Hash of the run. If a replay has another hash, the code has changed. */
  readonly hash: string;
  /** Descriptions of the faults. */
  readonly faultList: readonly string[];
  /** The numbers that shrinking reduced, one line for each, for example `faults: 12 → 3`. */
  readonly shrinkLog: readonly string[];
  /** For each fault, the result of the run without it. */
  readonly whyNecessary: readonly string[];
  readonly seed: number;
  readonly config: RunConfig;
  readonly schedule: readonly Fault[];
}

/**
 * Creates the saved form of a failing run that ends with `violation`.
 *
 * @param faultOutcomes - the nodes that each fault involved in this run. The key is the index of
 *   the fault in the schedule.
 */
export function reproOf(
  shrunk: Pick<Shrunk, "seed" | "config" | "schedule" | "shrinkLog" | "whyNecessary">,
  violation: Violation,
  hash: string,
  systemUnderTest: SystemUnderTest,
  faultOutcomes: ReadonlyMap<number, InvolvedNodes> = new Map(),
): Repro {
  const { seed, config, schedule, shrinkLog, whyNecessary } = shrunk;
  const nodeCount = config.nodes + config.spares;
  const clients = systemUnderTest.programs.length;
  let atMs = 0;
  const faultList = schedule.map((fault, index) =>
    showFault(fault, (atMs += fault.gapMs), nodeCount, clients, faultOutcomes.get(index) ?? null),
  );
  const { invariant, witness } = violation;
  const sentence = INVARIANTS[invariant];
  const description = { invariant, sentence, witness, atMs: violation.atMs, hash, faultList, shrinkLog, whyNecessary };
  return { format: 2, ...ORIGIN, machines: machineNames(systemUnderTest), ...description, seed, config, schedule };
}

export const NOT_STRUCK = "has not struck";

/** In a scenario, only the run knows when each fault has struck, and what it has hit. */
export function withFaultLines<R extends Repro>(repro: R, { faultLines }: Pick<RunResult, "faultLines">): R {
  if (faultLines === undefined) return repro;
  return {
    ...repro,
    faultList: repro.schedule.map(({ kind }, index) => faultLines.get(index) ?? `${kind} ${NOT_STRUCK}`),
  };
}

export function writeRepro(file: string, repro: Repro): void {
  writeFileSync(file, `${JSON.stringify(repro, null, 2)}\n`);
}
