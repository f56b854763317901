import { crc32c } from "@quorate/base";
import { FAULT_KINDS, type FaultKind } from "../../world/facts/fault.ts";
import type { ChildResult, ChildTask, Kill } from "./child.ts";
import type { Mutant } from "./mutant.ts";
import type { Patch } from "./plant.ts";
import { Workers } from "./workers.ts";

/** Simulated seconds of load and faults in each run of a hunt, the search for one planted bug. 0 lets the seed decide. */
export const HUNT_SECONDS = 0;

/** Options of a hunt. */
export interface HuntOptions {
  /** The seed of the first run. Each run after it uses the next seed. */
  readonly seed: number;
  /** Simulated seconds of load and faults in each run. */
  readonly seconds: number;
  /** CPU time limit for one hunt. Its control run has the same limit again. */
  readonly cpuMinutes: number;
  /** CPU time limit for shrinking a failure. 0 means that failures are not shrunk. */
  readonly shrinkCpuSecondsMax: number;
  /** Processes that several hunts share. By default, each starts its own. */
  readonly workers?: Workers;
}

/**
 * The result of a control run. Such a run simulates a mutant again, but leaves out the kinds of
 * fault that are needed to reveal its bug. If ordinary load can be enough to reveal the bug, the
 * control run leaves out all faults.
 */
export interface Control {
  readonly without: readonly FaultKind[];
  /** Number of runs, including the failing one if there is one. */
  readonly seeds: number;
  readonly cpuSeconds: number;
  /** The violation; null if the mutant survived. */
  readonly violation: { readonly invariant: string; readonly witness: string } | null;
  /** Whether all requested seeds were run within the time limit. */
  readonly complete: boolean;
}

/** The result of hunting one mutant. */
export interface HuntResult {
  readonly id: string;
  /** Checksum of the mutant's patches. If the patches change, the result is outdated. */
  readonly patches: number;
  readonly seconds: number;
  /** Number of runs and CPU time of the hunt. */
  readonly runs: number;
  readonly cpuSeconds: number;
  /** The violation that killed the mutant; null if it survived. */
  readonly kill: Kill | null;
  /** The result of the control run; null if there was none. */
  readonly control: Control | null;
}

/**
 * A control run has at least this many seeds, even if the hunt found the bug with the first few.
 */
const CONTROL_SEEDS_MIN = 50;

/** Returns a checksum of a mutant's patches. */
export function checksumOf({ patches }: Pick<Mutant, "patches">): number {
  return crc32c(new TextEncoder().encode(JSON.stringify(patches)));
}

/** Returns the kinds of fault that the control run of a mutant leaves out. */
export function faultsOmittedInControl({ revealedBy }: Pick<Mutant, "revealedBy">): readonly FaultKind[] {
  return revealedBy === "contention" ? FAULT_KINDS : revealedBy;
}

/** Simulates a mutant until the first violation, and shrinks that failure. */
export async function hunt(mutant: Mutant, options: HuntOptions): Promise<HuntResult> {
  const { seed, seconds, shrinkCpuSecondsMax } = options;
  const task = { seed, seeds: 1e9, seconds, without: [], cpuSecondsMax: options.cpuMinutes * 60, shrinkCpuSecondsMax };
  const needs = mutant.needs ?? "models";
  const invariants = mutant.guarantee === undefined ? undefined : mutant.expects;
  const { runs, cpuSeconds, kill } = await runChild(mutant.patches, { ...task, needs, invariants }, options);
  return { id: mutant.id, patches: checksumOf(mutant), seconds, runs, cpuSeconds, kill, control: null };
}

/**
 * Simulates a killed mutant again without the faults that reveal its bug, for twice as many seeds
 * as the hunt needed. There should be no violation. If ordinary load can be enough to reveal the
 * bug, this run leaves out all faults, and a violation is allowed.
 */
export async function runControl(mutant: Mutant, result: HuntResult, options: HuntOptions): Promise<HuntResult> {
  const seeds = Math.max(CONTROL_SEEDS_MIN, 2 * result.kill!.seeds);
  return { ...result, control: await runPatched(mutant.patches, seeds, faultsOmittedInControl(mutant), options) };
}

/** Runs the unpatched sources for `seeds` seeds. There must be no violation. */
export function runUnmodified(seeds: number, options: HuntOptions): Promise<Control> {
  return runPatched([], seeds, [], options);
}

/** Runs patched sources for `seeds` seeds, or until the first violation. */
async function runPatched(
  patches: readonly Patch[],
  seeds: number,
  without: readonly FaultKind[],
  options: HuntOptions,
): Promise<Control> {
  const { seed, seconds, cpuMinutes } = options;
  const task = { seed, seeds, seconds, without, cpuSecondsMax: cpuMinutes * 60, shrinkCpuSecondsMax: 0 };
  const { runs, cpuSeconds, kill } = await runChild(patches, task, options);
  const violation = kill === null ? null : { invariant: kill.invariant, witness: kill.witness };
  return { without, seeds: runs, cpuSeconds, violation, complete: runs >= seeds };
}

function runChild(patches: readonly Patch[], task: ChildTask, { workers }: HuntOptions): Promise<ChildResult> {
  if (workers !== undefined) return workers.run(patches, task);
  const own = new Workers([patches]);
  return own.run(patches, task).finally(() => own.close());
}
