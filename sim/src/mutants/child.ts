/**
 * This program runs in a copy of the sources that may contain a planted bug. It simulates one seed
 * after the other, as `npm run sim` does, until the first violation. Its argument is a `ChildTask`
 * as JSON, and its output is a `ChildResult` as JSON.
 */
import { runCampaign } from "../campaign/campaign.ts";
import { runScenarioCampaign } from "../campaign/scenario-campaign.ts";
import type { FaultKind } from "../facts/fault.ts";
import { SCENARIOS } from "../scenarios/index.ts";

/** The campaign to run, that is, a series of runs with consecutive seeds. */
export interface ChildTask {
  readonly seed: number;
  readonly seeds: number;
  readonly scenario?: string | undefined;
  readonly seconds: number;
  readonly without: readonly FaultKind[];
  readonly cpuSecondsMax: number;
  /** CPU time limit for shrinking the failure. 0 means that the failure is not shrunk. */
  readonly shrinkCpuSecondsMax: number;
}

/** The violation that revealed the planted bug, as it was found and after shrinking. */
export interface Kill {
  /** Number of runs up to and including the failing one. */
  readonly seeds: number;
  /**
   * CPU time until the violation was found. It includes the start of the process, but not the
   * shrinking of the failure.
   */
  readonly cpuSeconds: number;
  readonly wallSeconds: number;
  readonly invariant: string;
  readonly witness: string;
  readonly seed: number;
  /** Descriptions of the faults that remain after shrinking. */
  readonly faults: readonly string[];
  /** The kinds of the remaining faults, without duplicates. */
  readonly kinds: readonly string[];
  readonly shrinkRuns: number;
  readonly shrinkCpuSeconds: number;
  /** Number of faults in the original run. */
  readonly faultsBefore: number;
  /** Whether the failure was shrunk at all. */
  readonly isSmall: boolean;
  /** Whether each remaining fault is known to be necessary. */
  readonly minimal: boolean;
}

/** The result of the campaign. */
export interface ChildResult {
  readonly runs: number;
  readonly cpuSeconds: number;
  readonly kill: Kill | null;
}

function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return Math.round((user + system) / 1e4) / 100;
}

async function run(task: ChildTask): Promise<ChildResult> {
  let firstViolation: Pick<Kill, "seeds" | "cpuSeconds" | "wallSeconds"> | null = null;
  let kill: Kill | null = null;
  const { seed: first, seeds, seconds, without, cpuSecondsMax, shrinkCpuSecondsMax } = task;
  const options = {
    seed: first,
    seeds,
    seconds,
    without,
    nodes: 0,
    plant: "none",
    forMs: Infinity,
    cpuMsMax: cpuSecondsMax * 1000,
    // The kill table shows which faults a failure needs, but not which clients and nodes. So
    // shrinking only removes faults here.
    shrink: {
      runsMax: shrinkCpuSecondsMax === 0 ? 0 : Infinity,
      cpuMsMax: shrinkCpuSecondsMax * 1000,
      simplify: false,
    },
    failuresMax: 1,
    progress: () => undefined,
    violationFound: (_: unknown, before: number) => {
      const wallSeconds = Math.round(performance.now() / 10) / 100;
      firstViolation = { seeds: before + 1, cpuSeconds: cpuSeconds(), wallSeconds };
    },
  } as const;
  const record = (found: Omit<Kill, "seeds" | "cpuSeconds" | "wallSeconds" | "shrinkCpuSeconds" | "isSmall">): void => {
    const shrinkCpuSeconds = Math.round((cpuSeconds() - firstViolation!.cpuSeconds) * 100) / 100;
    const kinds = [...new Set(found.kinds)];
    kill = { ...firstViolation!, ...found, kinds, shrinkCpuSeconds, isSmall: shrinkCpuSecondsMax > 0 };
  };
  const scenario = SCENARIOS.find(({ name }) => name === task.scenario);
  if (scenario?.name !== task.scenario) throw new Error(`there is no scenario ${task.scenario}`);
  const { runs } = await (scenario === undefined
    ? runCampaign({
        ...options,
        failed: ({ failure: { invariant, witness, seed, faultList, schedule }, faultsBefore, shrinkRuns, minimal }) => {
          const kinds = schedule.map(({ kind }) => kind);
          record({ invariant, witness, seed, faults: faultList, kinds, faultsBefore, shrinkRuns, minimal });
        },
      })
    : runScenarioCampaign(scenario, {
        ...options,
        failed: ({ scenario: _scenario, atMs: _atMs, faults, ...found }) =>
          record({
            ...found,
            faults: faults.map(({ description }) => description),
            kinds: faults.map(({ kind }) => kind),
          }),
      }));
  return { runs, cpuSeconds: cpuSeconds(), kill };
}

console.log(JSON.stringify(await run(JSON.parse(process.argv[2]!) as ChildTask)));
