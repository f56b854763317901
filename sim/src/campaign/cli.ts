/**
 * The simulator's command line. `npm run sim -- --seeds 500 --seed 1 --seconds 60 --json` simulates
 * 500 seeds; `--replay FILE` replays a saved run.
 *
 * Exit codes:
 * - 0: no invariant was violated. With `--replay`: the run was the same as the saved one.
 * - 1: an invariant was violated, a repeated run differed, or a campaign that is not a soak did too little work or missed a
 *   rare condition. With `--replay`: the run differed from the saved one.
 * - 2: wrong usage, or a file that cannot be replayed.
 */
import { writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { durationMs } from "@quorate/base";
import { type CampaignOptions, type CampaignResult, runCampaign, type Share } from "./campaign.ts";
import { describeFindings, type Finding } from "./findings.ts";
import { createSharedSteering, endWithParent, runShares, sendToParent } from "./shares.ts";
import { describeWork, findUnreached } from "./work.ts";
import { classOf } from "../world/facts/catalogue.ts";
import { WORK_PREFIX } from "../world/facts/coverage.ts";
import { FAULT_KINDS, type FaultKind } from "../world/facts/fault.ts";
import { AIMS } from "./faults/aims.ts";
import { describeInexactReplay, describeOtherOrigin } from "../search/origin.ts";
import { ReproError } from "../search/read-repro.ts";
import { readSavedRun } from "./report/read-saved-run.ts";
import { replayRepro } from "./report/replay-repro.ts";
import { NOT_STRUCK } from "../search/trace-recorder.ts";
import type { RecordedFailure } from "./report/record-failure.ts";
import type { Repro } from "../search/repro.ts";
import { writeFailure } from "../search/write-failure.ts";
import { type PlantedBug, PLANTED_BUGS, type RunConfig } from "./facts/config.ts";
import { SCENARIO_NAMES } from "./scenarios/draw.ts";

const USAGE = `npm run sim -- [soak] [options]
  soak              runs for an hour unless --seeds or --for is given, and fails only for a violation; it lists what it has missed
  --seeds N         number of runs (default 20)
  --seed S          seed of the first run (default 1); each further run uses the next one
  --seconds T       simulated seconds of load and faults in each run (default: drawn from the seed, mostly 2 to 5, at most 30)
  --calm T          simulated seconds after healing in which nothing may fail (default: drawn from the seed, or 20 with --seconds; 0: clients end when the cluster heals)
  --for 60s         wall time limit, such as 90s or 1h30m, instead of a number of runs
  --jobs N          number of processes that share the runs (default 1)
  --share I/N       only every N-th run, beginning with the I-th
  --scenario NAME   runs only this scenario or workload: ${SCENARIO_NAMES.join(", ")}
  --faults 3,7      with --scenario: only these faults strike; "none" for none
  --nodes N         number of voters, 1 to 9 (default: drawn from the seed)
  --without FAULT   excludes a kind of fault; can be repeated. Kinds: ${FAULT_KINDS.join(", ")}
  --aim NAME        makes all runs aim at a rare moment or event: ${Object.keys(AIMS).join(", ")}
  --plain           short runs get no low limits, no aim and no steering
  --plant NAME      plants a bug that the simulator must find: sync-does-nothing, reads-are-stale
  --shrink N        maximum number of runs for shrinking a failure (default 400; 0: no shrinking)
  --out FOLDER      folder for repro-….json, trace-….txt, trace-….html and shiviz-….log (default: the current one)
  --json            prints the result as JSON in the last line
  --findings FILE   writes the failures to this file as JSON, each with its class and the command that repeats it
  --replay FILE     replays a saved run, which must end as before; if another release saved it and it passes, the other options run a search`;

const FLAGS = {
  seeds: { type: "string" },
  seed: { type: "string", default: "1" },
  seconds: { type: "string" },
  calm: { type: "string" },
  for: { type: "string" },
  jobs: { type: "string", default: "1" },
  share: { type: "string" },
  nodes: { type: "string" },
  without: { type: "string", multiple: true, default: [] as string[] },
  plain: { type: "boolean", default: false },
  aim: { type: "string" },
  plant: { type: "string", default: "none" },
  shrink: { type: "string", default: "400" },
  out: { type: "string", default: "." },
  json: { type: "boolean", default: false },
  findings: { type: "string" },
  replay: { type: "string" },
  help: { type: "boolean", default: false },
  scenario: { type: "string" },
  faults: { type: "string" },
} as const;

/** The flags that a scenario does not have. */
const MODEL_RUN_FLAGS = /^--(?:seconds|calm|nodes|without|aim|plain|plant)\b/u;

/** Wrong usage of the command line. The message is shown with the usage text. */
class UsageError extends Error {}

function parseNumber(name: string, text: string, min: number, max: number): number {
  const value = Number(text);
  if (!Number.isSafeInteger(value) || value < min || value > max) {
    throw new UsageError(`--${name} must be a whole number from ${min} to ${max}, not "${text}"`);
  }
  return value;
}

function parseDurationMs(text: string): number {
  // A bare number would count as milliseconds.
  const ms = Number.isNaN(Number(text)) ? durationMs(text) : null;
  if (ms === null) throw new UsageError(`--for must be a time such as 60s, 10m or 8h, not "${text}"`);
  return ms;
}

function parseDurations(seconds?: string, calm?: string): Pick<CampaignOptions, "seconds" | "calmSeconds"> {
  const calmText = calm ?? (seconds === undefined ? null : "20");
  return {
    seconds: seconds === undefined ? 0 : parseNumber("seconds", seconds, 1, 3600),
    ...(calmText === null ? {} : { calmSeconds: parseNumber("calm", calmText, 0, 3600) }),
  };
}

function parseShare(text: string): Share {
  const match = /^(\d{1,3})\/(\d{1,3})$/u.exec(text);
  const [index, shareCount] = [Number(match?.[1]), Number(match?.[2])];
  if (index >= 1 && index <= shareCount) return { index: index - 1, shareCount };
  throw new UsageError(`--share must be a part such as 1/4, not "${text}"`);
}

function parseFaultKind(text: string): FaultKind {
  const kind = FAULT_KINDS.find((each) => each === text);
  if (kind === undefined)
    throw new UsageError(`--without ${text}: there is no such fault; kinds are ${FAULT_KINDS.join(", ")}`);
  return kind;
}

function parseAim(aim?: string): Pick<CampaignOptions, "aim"> {
  if (aim !== undefined && !Object.hasOwn(AIMS, aim)) throw new UsageError(`--aim ${aim}: there is no such aim`);
  return aim === undefined ? {} : { aim };
}

function parsePlant(text: string): PlantedBug {
  const plant = PLANTED_BUGS.find((each) => each === text);
  if (plant === undefined) throw new UsageError(`--plant ${text}: known are ${PLANTED_BUGS.join(", ")}`);
  return plant;
}

/** Shows a progress line that overwrites the previous one, on terminals only. */
function showProgress(line: string): void {
  if (process.stderr.isTTY) process.stderr.write(`\r${line}\u001B[K`);
}

function showRepro({ invariant, sentence, witness, seed, faultList, config }: Repro<RunConfig>): string {
  const struck = faultList.filter((line) => !line.endsWith(NOT_STRUCK));
  const faults = struck.length === 0 ? "  (the failure needs no fault)" : struck.map((line) => `  ${line}`).join("\n");
  const rare = [
    ...(config.plan === undefined
      ? []
      : [`\nScenario: ${[config.plan.scenario, ...config.plan.workloads].join(", ")}`]),
    ...(config.moment === undefined ? [] : [`\nMoment: ${config.moment}`]),
    ...(config.slowDiskShare === undefined ? [] : [`\nShare of slow disk operations: ${config.slowDiskShare}`]),
    ...Object.entries(config.lowLimits ?? {}).map(([name, value]) => `\nLimit: ${name} = ${value}`),
  ];
  return `seed ${seed}: ${invariant}: ${sentence}\n  ${witness}\nFaults:\n${faults}${rare.join("")}`;
}

/** Prints and saves a failure. */
function reportFailure(folder: string, { failure, shrinkRuns, minimal }: RecordedFailure): Finding {
  console.log(showRepro(failure));
  const files = writeFailure(folder, failure);
  const how = `after ${shrinkRuns} runs${minimal ? ": every remaining fault is necessary" : ""}`;
  console.log(`Shrunk ${how}. Saved as\n${files.map((file) => `  ${file}`).join("\n")}`);
  console.log("To pin this run, copy the first file to test/sim/pins.\n");
  const { seed, invariant, witness } = failure;
  const what = `seed ${seed}: ${invariant}: ${witness.split("\n")[0]}`;
  return { kind: classOf(invariant), what, command: `npm run sim -- --replay ${resolve(files[0]!)}` };
}

function describeDivergence({ divergedRuns }: CampaignResult, words: readonly string[]): Finding {
  const what = `L1: ${divergedRuns} runs differed when they were repeated`;
  return { kind: "other", what, command: `npm run sim -- ${omitOption(words, "--findings").join(" ")}` };
}

/** Removes an option and its value. */
function omitOption(words: readonly string[], option: string): readonly string[] {
  return words.filter((word, index) => !word.startsWith(option) && words[index - 1] !== option);
}

function parseScenario(
  words: readonly string[],
  scenario?: string,
  faults?: string,
): Pick<CampaignOptions, "scenario" | "onlyFaults"> {
  if (scenario === undefined && faults !== undefined) throw new UsageError("--faults needs --scenario");
  if (scenario === undefined) return {};
  if (!SCENARIO_NAMES.includes(scenario)) throw new UsageError(`--scenario ${scenario}: there is no such scenario`);
  const unused = words.find((word) => MODEL_RUN_FLAGS.test(word));
  if (unused !== undefined) throw new UsageError(`${unused} does not apply to a scenario`);
  const onlyFaults = faults === "none" ? [] : faults?.split(",").map((text) => parseNumber("faults", text, 1, 1e6));
  return { scenario, onlyFaults };
}

/** @param words - the other arguments, for the search that replaces a replay which has shown nothing. */
async function replay(file: string, words: readonly string[]): Promise<number> {
  const repro = readSavedRun(file);
  const { failure, hash, isSame } = await replayRepro(repro);
  console.log(failure === null ? "no invariant was violated" : `${failure.invariant}: ${failure.witness}`);
  console.log(isSame ? `the same run, hash ${hash}` : `another run: hash ${hash}, the file says ${repro.hash}`);
  if (isSame) return 0;
  const reason = describeOtherOrigin(repro);
  if (reason === null) return 1;
  console.log(describeInexactReplay(reason, failure !== null));
  const { plant } = repro.config;
  if (failure === null) await search(plant === "none" ? words : ["--plant", plant, ...words]);
  return 1;
}

function describe(result: CampaignResult): string {
  const unreached = findUnreached(result.coverage);
  const rate = (result.simulatedSeconds / result.wallSeconds).toFixed(1);
  const held = Object.entries(result.coverage).filter(([name, count]) => count > 0 && !name.startsWith(WORK_PREFIX));
  return [
    `${result.runs} runs, ${result.simulatedSeconds} simulated seconds in ${result.wallSeconds} s (${rate} per second), ${result.events} events`,
    `${result.violations} violations; ${result.repeatedRuns} runs repeated, ${result.divergedRuns} of them differed`,
    "Coverage:",
    ...held.map(([name, count]) => `  ${name}: ${count}`),
    ...(unreached.length === 0 ? [] : ["Never held:", ...unreached.map((name) => `  ${name}`)]),
    "Work:",
    describeWork(result.coverage, result.cpuSeconds),
    ...result.missed.map((name) => `MISSED: ${name}`),
  ].join("\n");
}

async function main(words: readonly string[]): Promise<number> {
  const { values } = parseArgs({ args: [...words], allowPositionals: true, options: FLAGS });
  if (values.help) {
    console.log(USAGE);
    return 0;
  }
  if (values.replay === undefined) return search(words);
  return replay(values.replay, omitOption(words, "--replay"));
}

async function search(words: readonly string[]): Promise<number> {
  const { values, positionals } = parseArgs({ args: [...words], allowPositionals: true, options: FLAGS });
  const isSoak = positionals[0] === "soak";
  if (positionals.length > (isSoak ? 1 : 0))
    throw new UsageError(`"${positionals.at(-1)}" is not a command; the only one is "soak"`);
  const forText = values.for ?? (isSoak && values.seeds === undefined ? "1h" : null);
  const isChild = values.share !== undefined && process.send !== undefined;
  const findings: Finding[] = [];
  const options: CampaignOptions = {
    ...parseScenario(words, values.scenario, values.faults),
    seed: parseNumber("seed", values.seed, 0, 2 ** 31 - 1),
    seeds: values.seeds !== undefined ? parseNumber("seeds", values.seeds, 1, 1e9) : forText === null ? 20 : Infinity,
    ...parseDurations(values.seconds, values.calm),
    nodes: values.nodes === undefined ? 0 : parseNumber("nodes", values.nodes, 1, 9),
    without: values.without.map(parseFaultKind),
    ...parseAim(values.aim),
    isPlain: values.plain,
    plant: parsePlant(values.plant),
    forMs: forText === null ? Infinity : parseDurationMs(forText),
    shrink: {
      runsMax: parseNumber("shrink", values.shrink, 0, 1e6),
      progress: (runs, faults) => showProgress(`shrinking the failure: run ${runs}, ${faults} faults left`),
    },
    progress: (runs, simulatedSeconds, violations) =>
      showProgress(`${runs} runs, ${Math.round(simulatedSeconds)} simulated seconds, ${violations} violations`),
    failed: (recorded) => {
      const finding = reportFailure(values.out, recorded);
      if (isChild) sendToParent({ finding });
      else findings.push(finding);
    },
  };
  if (isChild) {
    endWithParent();
    const progress: CampaignOptions["progress"] = (...progress) => sendToParent({ progress });
    const share = parseShare(values.share!);
    sendToParent({
      result: await runCampaign({ ...options, share, progress, steering: createSharedSteering(share) }),
    });
    return 0;
  }
  const jobs = parseNumber("jobs", values.jobs, 1, 64);
  const result =
    jobs > 1
      ? await runShares(words, jobs, options, (finding) => findings.push(finding))
      : await runCampaign(values.share === undefined ? options : { ...options, share: parseShare(values.share) });
  if (process.stderr.isTTY) process.stderr.write("\n");
  if (result.divergedRuns > 0) findings.push(describeDivergence(result, words));
  if (values.findings !== undefined) writeFileSync(values.findings, JSON.stringify(findings));
  console.log(values.json ? JSON.stringify(result) : [describe(result), ...describeFindings(findings)].join("\n"));
  // What a soak reaches depends on its seed and on the speed of the machine.
  const hasMissed = !isSoak && result.missed.length > 0;
  return result.violations + result.divergedRuns > 0 || hasMissed ? 1 : 0;
}

try {
  process.exitCode = await main(process.argv.slice(2));
} catch (error) {
  const isUsage =
    error instanceof UsageError || (error as { code?: string }).code?.startsWith("ERR_PARSE_ARGS") === true;
  if (!isUsage && !(error instanceof ReproError)) throw error;
  console.error((error as Error).message + (isUsage ? `\n\n${USAGE}` : ""));
  process.exitCode = 2;
}
