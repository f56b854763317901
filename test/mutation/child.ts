/** Runs checks in a program with planted changes, and tells its parent how each one went. */
import { describe, test } from "node:test";
import { Worker } from "node:worker_threads";
import { Switches } from "./switches.ts";

export interface Order {
  /** The number of the change to switch on; 0 for none. */
  readonly on: number;
  /** Names of test files, or of simulator runs such as `default 7` and `ranges 2`. */
  readonly checks: readonly { readonly name: string; readonly hungSeconds: number }[];
}

export interface Progress {
  readonly cpuSeconds: number;
  readonly mattered: readonly number[];
  /** The violation of a simulator run. Tests report their failures in TAP, as soon as they happen. */
  readonly violation: string | null;
}

/** Begins each line with a `Progress`. */
export const PROGRESS = "progress of the checks: ";
export const IDLE_EXIT_CODE = 77;

/** Kills the process at this CPU time, in seconds. Wall time says nothing on a busy machine. */
const WATCHDOG = `const { workerData } = require("node:worker_threads");
setInterval(() => process.cpuUsage().user / 1e6 > workerData[0] && process.kill(process.pid, "SIGKILL"), 500);`;

function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6;
}

/**
 * @param tests - loads each test file, by its name.
 * @param loadSimulator - loads `simulator.ts`.
 */
export async function runChecks(
  tests: Readonly<Record<string, () => Promise<unknown>>>,
  loadSimulator: () => Promise<{ simulate(name: string): Promise<string | null> }>,
): Promise<void> {
  const { on, checks } = JSON.parse(process.argv[2]!) as Order;
  const switches = Object.assign(new Switches(), { on });
  Object.assign(globalThis, { switches });
  const deadline = new Float64Array(new SharedArrayBuffer(8)).fill(Infinity);
  new Worker(WATCHDOG, { eval: true, workerData: deadline, execArgv: [] }).unref();
  let idleSecondsLeft = Infinity;
  let before = performance.eventLoopUtilization();
  // Counting ticks makes a pause of the whole process, however long, count as one second.
  setInterval(() => {
    // A simulator run never waits, and forbids the clock that this check reads.
    if (idleSecondsLeft === Infinity) return;
    if (performance.eventLoopUtilization(before).utilization < 0.1) idleSecondsLeft -= 1;
    before = performance.eventLoopUtilization();
    if (idleSecondsLeft < 0) process.exit(IDLE_EXIT_CODE);
  }, 1000).unref();
  for (const { name, hungSeconds } of checks) {
    const began = cpuSeconds();
    deadline[0] = began + hungSeconds;
    idleSecondsLeft = name in tests ? 2 * hungSeconds : Infinity;
    switches.mattered.clear();
    const measure = (violation: string | null): string =>
      PROGRESS + JSON.stringify({ cpuSeconds: cpuSeconds() - began, mattered: [...switches.mattered], violation });
    if (!(name in tests)) console.log(measure(await (await loadSimulator()).simulate(name)));
    else {
      void describe(name, async () => void (await tests[name]!()));
      // As a diagnostic, the line follows the failures of this file.
      await test(`end of ${name}`, (context) => context.diagnostic(measure(null)));
    }
  }
}
