/** What `quorate simulate` prints. */
import { relative, sep } from "node:path";
import { showDuration } from "@quorate/base";
import type { Coordinator } from "./coordinator.ts";
import type { Program } from "./job-process.ts";
import type { Failure, Simulation } from "./simulation.ts";

const SLOW_START_MS = 5_000;

export function countFailures({ simulations, replayed }: Coordinator): number {
  if (replayed !== null) return replayed.text === null ? 0 : 1;
  return simulations.values().reduce((sum, { failures, miss }) => sum + (miss === null ? failures.size : 1), 0);
}

/** Returns the share of the search that is done, and the line of progress. Returns null if there is nothing to say yet. */
export function showProgress(coordinator: Coordinator): [share: number, text: string] | null {
  const { plan, passedMs } = coordinator;
  const simulations = [...coordinator.simulations.values()];
  if (simulations.length === 0)
    return performance.now() < SLOW_START_MS ? null : [0, "waiting for the first call of simulate()"];
  const seeds = simulations.reduce((sum, each) => sum + each.seeds, 0);
  const failures = simulations.flatMap((each) => [...each.failures.values()]);
  const unsaved = failures.filter(({ file }) => file === null).length;
  const time = `${showSeconds(passedMs)}${plan.timeMs === Infinity ? "" : ` of ${showDuration(plan.timeMs)}`}`;
  return [
    Math.max(passedMs / plan.timeMs, seeds / (plan.seedsMax * simulations.length)),
    `${time}, ${count(seeds, "seed")}, ${count(failures.length, "failure")}${unsaved === 0 ? "" : `, shrinking ${unsaved}`}`,
  ];
}

/** Returns the lines of the final report. */
export function showResults(coordinator: Coordinator, program: Program): string[] {
  const { replayed, passedMs } = coordinator;
  if (replayed !== null) return (replayed.text ?? "No run has failed.").split("\n");
  const simulations = [...coordinator.simulations.values()].filter(({ seeds }) => seeds > 0);
  if (simulations.length === 0) return [];
  const runs = simulations.reduce((sum, { totals }) => sum + totals.runs, 0);
  const nextSeed = Math.max(...simulations.map(({ firstSeed, seeds }) => firstSeed + seeds));
  const verdict = `${count(countFailures(coordinator), "distinct failure")} in ${count(runs, "run")} and ${showSeconds(passedMs)}`;
  const paragraphs = simulations.flatMap((each) => showSimulation(each, program));
  return [...paragraphs, `${verdict}. To go on with new seeds, add --seed ${nextSeed}`].join("\n\n").split("\n");
}

function showSimulation(simulation: Simulation, program: Program): string[] {
  const { name, firstSeed, seeds, failures, unlistedRuns, summary, miss } = simulation;
  const heading = `${name}, ${seeds === 1 ? `seed ${firstSeed}` : `seeds ${firstSeed} to ${firstSeed + seeds - 1}`}`;
  if (failures.size === 0) return [`${heading}\n${miss ?? summary.text}`.trim()];
  const advice = "Put names and ids in double quotes, so that they do not make failures distinct.";
  return [
    `${heading}: ${count(failures.size, "distinct failure")}`,
    ...Array.from(failures.values(), (failure) => showFailure(failure, program)),
    ...(unlistedRuns === 0
      ? []
      : [`The same checks failed in other words in ${count(unlistedRuns, "run")}. ${advice}`]),
  ];
}

function showFailure({ text, file: path, runs }: Failure, { file, args }: Program): string {
  const rest = args.length === 0 ? "" : ` -- ${args.map(quote).join(" ")}`;
  const saved = path && (path.startsWith(process.cwd() + sep) ? relative("", path) : path);
  const replay =
    saved === null
      ? "The search ended before it was saved."
      : `Replay: quorate simulate ${quote(file)} --replay ${quote(saved)}${rest}`;
  return `${text}\nSeen in ${count(runs, "run")}. ${replay}`;
}

function quote(path: string): string {
  return /^[\w./\\:@=+-]+$/u.test(path) ? path : `'${path.replaceAll("'", String.raw`'\''`)}'`;
}

function showSeconds(ms: number): string {
  return showDuration(1000 * Math.round(ms / 1000));
}

function count(number: number, noun: string): string {
  return `${number} ${noun}${number === 1 ? "" : "s"}`;
}
