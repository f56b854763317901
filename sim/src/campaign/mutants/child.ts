/**
 * This program is built with planted bugs. For each `ChildOrder` that its parent sends, it simulates one seed after the
 * other, as `npm run sim` does, until the first violation.
 */
import { Worker } from "node:worker_threads";
import { runCampaign } from "../campaign.ts";
import type { Plan } from "../facts/config.ts";
import type { FaultKind } from "../../world/facts/fault.ts";
import type { RecordedFailure } from "../report/record-failure.ts";
import { VirtualWorld } from "../../world/virtual-world.ts";

/** The campaign to run, that is, a series of runs with consecutive seeds. */
export interface ChildTask {
  readonly seed: number;
  readonly seeds: number;
  /** See `Mutant.needs`. By default, no run is left out. */
  readonly needs?: string | undefined;
  /** The only invariants whose violations count. By default, all do. */
  readonly invariants?: readonly string[] | undefined;
  readonly seconds: number;
  readonly without: readonly FaultKind[];
  readonly cpuSecondsMax: number;
  /** CPU time limit for shrinking the failure. 0 means that the failure is not shrunk. */
  readonly shrinkCpuSecondsMax: number;
}

export interface ChildOrder {
  readonly task: ChildTask;
  /** The index of the bug to switch on; -1 for none. */
  readonly index: number;
}

/** The violation that revealed the planted bug, as it was found and after shrinking. */
export interface Kill {
  /** Number of runs up to and including the failing one. */
  readonly seeds: number;
  /**
   * CPU time until the violation was found. It includes the start of the process, if that
   * was new, but not the shrinking of the failure.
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

/** A run that exceeds the time limit of its campaign by this many seconds of CPU time is in an endless loop. */
const HUNG_CPU_SECONDS = 120;

const NOT_SHRUNK = {
  faults: [],
  kinds: [],
  faultsBefore: 0,
  shrinkRuns: 0,
  shrinkCpuSeconds: 0,
  isSmall: false,
  minimal: false,
} as const;

const globals = globalThis as unknown as { planted: Uint8Array; readonly askedAtLoad: readonly number[] };
globals.planted = new Uint8Array(0xffff);
/** The CPU time of this process when it ended its last task. */
let idleAtSeconds = 0;

/** The CPU time, in seconds, at which a second thread kills this process. Wall time says nothing on a busy machine. */
const deadline = new Float64Array(new SharedArrayBuffer(8)).fill(Infinity);
const WATCHDOG = `const { workerData } = require("node:worker_threads");
setInterval(() => process.cpuUsage().user / 1e6 > workerData[0] && process.kill(process.pid, "SIGKILL"), 1000);`;
new Worker(WATCHDOG, { eval: true, workerData: deadline, execArgv: [] }).unref();

/** Returns the CPU time of the present task so far. */
function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return Math.round((user + system) / 1e4 - 100 * idleAtSeconds) / 100;
}

function partsOf(plan: Plan | null): readonly string[] {
  return plan === null
    ? ["models"]
    : [plan.scenario, ...plan.workloads, ...(plan.workloads.length > 0 ? ["workloads"] : [])];
}

async function run(task: ChildTask): Promise<ChildResult> {
  let kill: Kill | null = null;
  const { seed, seeds, seconds, without, cpuSecondsMax, shrinkCpuSecondsMax } = task;
  const beganMs = performance.now();
  const isSmall = shrinkCpuSecondsMax > 0;
  const options = {
    seed,
    seeds,
    seconds,
    without,
    nodes: 0,
    plant: "none",
    forMs: Infinity,
    cpuMsMax: (idleAtSeconds + cpuSecondsMax) * 1000,
    // The kill table shows which faults a failure needs, but not which clients and nodes. So
    // shrinking only removes faults here.
    shrink: { runsMax: isSmall ? Infinity : 0, cpuMsMax: shrinkCpuSecondsMax * 1000, simplify: false },
    failuresMax: 1,
    repeatsRuns: false,
    skips: (plan: Plan | null) => task.needs !== undefined && !partsOf(plan).includes(task.needs),
    progress: () => undefined,
    violationFound: ({ invariant, witness }: Pick<Kill, "invariant" | "witness">, before: number) => {
      const wallSeconds = Math.round((performance.now() - beganMs) / 10) / 100;
      const found = { invariant, witness, seed: seed + before, seeds: before + 1, cpuSeconds: cpuSeconds() };
      kill = { ...found, ...NOT_SHRUNK, wallSeconds };
    },
  } as const;
  const failed = ({ failure: { witness, faultList, schedule }, ...counts }: RecordedFailure): void => {
    const shrinkCpuSeconds = Math.round((cpuSeconds() - kill!.cpuSeconds) * 100) / 100;
    const kinds = [...new Set(schedule.map(({ kind }) => kind))];
    kill = { ...kill!, ...counts, witness, faults: faultList, kinds, shrinkCpuSeconds, isSmall };
  };
  const { runs } = await runCampaign(isSmall ? { ...options, failed } : options);
  return { runs, cpuSeconds: cpuSeconds(), kill };
}

/** Answers null if the bug changes a function that has already run, while the modules loaded. */
async function obey({ task, index }: ChildOrder): Promise<void> {
  if (globals.askedAtLoad.includes(index)) return void process.send!({ result: null });
  globals.planted.fill(0);
  if (index >= 0) globals.planted[index] = 1;
  deadline[0] = idleAtSeconds + task.cpuSecondsMax + task.shrinkCpuSecondsMax + HUNG_CPU_SECONDS;
  VirtualWorld.countedInvariants = task.invariants;
  const result = await run(task);
  deadline[0] = Infinity;
  idleAtSeconds += cpuSeconds();
  process.send!({ result });
}

process.on("message", (order: ChildOrder) => void obey(order));
process.on("disconnect", () => process.exit());
