import { accessSync, constants, mkdirSync, rmSync, statSync } from "node:fs";
import { availableParallelism, constants as osConstants } from "node:os";
import { resolve } from "node:path";
import { type Command, InvalidArgumentError, Option } from "commander";
import { QuorateError, reasonOf, RELEASE } from "@quorate/base";
import { durationWithUnitBelow, parsePath, wholeNumber } from "../../shared/options.ts";
import { print, printDetail, printMessage } from "../../shared/output.ts";
import { Progress } from "../../shared/progress.ts";
import { Coordinator, type SearchListener } from "./coordinator.ts";
import type { Program } from "./job-process.ts";
import { Jobs } from "./jobs.ts";
import { countFailures, showProgress, showResults } from "./report.ts";

interface SimulateOptions {
  readonly time?: number;
  readonly jobs?: number;
  readonly seed?: number;
  readonly seeds?: number;
  readonly out: string;
  readonly replay?: string;
}

const TIME_MS = 60_000;
const JOBS_MAX = 1_024;
const SEED_MAX = 2 ** 31 - 1;
const TICK_MS = 250;
const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

const EXIT_FAILED = 1;
const EXIT_BAD_INPUT = 2;

const HELP = `
Each job runs the file as node does, so it has its own databases. The file's calls of simulate() share the time,
ignore their option seeds, and go on after a failure. Ctrl-C ends the search, and prints what it has found.
The exit code is 0 if nothing has failed, 1 if something has, and 2 if the file cannot be simulated.`;

/** Adds the command `quorate simulate`. */
export function addSimulate(program: Command): void {
  const replay = new Option("--replay <file>", "repeat one saved run, in place of a search").argParser(parsePath);
  program
    .command("simulate")
    .argument("<file>", "a script, or a test for node:test, that calls simulate()", parsePath)
    .argument("[args...]", "the arguments of that file, after --")
    .option("--time <duration>", "how long to search (default: 1m, or no limit with --seeds)", parseTime)
    .option("--jobs <count>", "number of processes (default: one for each core)", wholeNumber(1, JOBS_MAX))
    .option("--seed <number>", "the first seed (default: that of each simulation)", wholeNumber(0, SEED_MAX))
    .option("--seeds <count>", "end after this many seeds of each simulation", wholeNumber(1, SEED_MAX))
    .option("--out <folder>", "where to save the failures", parsePath, "simulation-failures")
    .addOption(replay.conflicts(["time", "jobs", "seed", "seeds", "out"]))
    .addHelpText("after", HELP)
    .action(async (file: string, args: string[], options: SimulateOptions, command: Command) => {
      // A pattern of the shell would otherwise search only its first file.
      if (args.length > 0 && !process.argv.includes("--"))
        command.error("error: pass one file, and put -- before its arguments");
      process.exitCode = await simulate({ file, args }, options);
    });
}

function parseTime(text: string): number {
  const ms = durationWithUnitBelow(Infinity)(text);
  if (ms === 0) throw new InvalidArgumentError("it must be longer than 0");
  return ms;
}

/** Returns the exit code. */
async function simulate(program: Program, options: SimulateOptions): Promise<number> {
  const { seeds, time = seeds === undefined ? TIME_MS : Infinity, replay } = options;
  checkFile(program.file);
  if (replay === undefined) checkFolder(options.out);
  else checkFile(replay);

  const progress = new Progress(process.stderr);
  // The file may change its working directory.
  const plan = { timeMs: time, seedsMax: seeds ?? Infinity, firstSeed: options.seed, folder: resolve(options.out) };
  const coordinator = new Coordinator(plan, createListener(progress));
  const jobs = new Jobs(program, { release: RELEASE, ...(replay && { replayFile: resolve(replay) }) }, coordinator);
  let interruption = null as (typeof SIGNALS)[number] | null;
  for (const signal of SIGNALS)
    process.on(signal, () => {
      // A replay never asks whether to go on.
      if (interruption !== null || replay !== undefined) jobs.kill();
      interruption ??= signal;
      coordinator.stop();
    });
  process.on("exit", () => jobs.kill());
  {
    using _ticks = setInterval(() => {
      jobs.tick(TICK_MS);
      const line = replay === undefined ? showProgress(coordinator) : null;
      if (line !== null) progress.show(...line);
    }, TICK_MS);
    await jobs.run(replay === undefined ? Math.min(options.jobs ?? availableParallelism(), seeds ?? Infinity) : 1);
  }
  progress.end();

  const { problem } = coordinator;
  for (const line of showResults(coordinator, program)) print(line);
  if (problem !== null) printLines(problem.message);
  if (countFailures(coordinator) > 0) return EXIT_FAILED;
  if (problem !== null) return problem.isOfInput ? EXIT_BAD_INPUT : EXIT_FAILED;
  return interruption === null ? 0 : 128 + osConstants.signals[interruption];
}

function createListener(progress: Progress): SearchListener {
  const printed = new Set<string>();
  const printOnce = (text: string): void => {
    if (printed.has(text)) return;
    printed.add(text);
    progress.end();
    printLines(text);
  };
  return {
    found: ({ name }, { text }) => printOnce(`${name}: ${text}`),
    print: (text) => printOnce(text.replace(/^simulate: /u, "")),
  };
}

/** On a terminal, `printMessage` would escape the line breaks. */
function printLines(text: string): void {
  const [first, ...rest] = text.split("\n");
  printMessage(first!);
  for (const line of rest) printDetail(line);
}

function checkFile(file: string): void {
  let why: string;
  try {
    if (statSync(file).isFile()) return accessSync(file, constants.R_OK);
    why = "it is not a file";
  } catch (error) {
    why = reasonOf(error);
  }
  throw new QuorateError("BAD_OPTION", `${file} cannot be read: ${why}`, { outcome: "not-applied", detail: { file } });
}

/** Fails now, and not at the first failure of a long search. Leaves no empty folder. */
function checkFolder(folder: string): void {
  try {
    const created = mkdirSync(folder, { recursive: true });
    accessSync(folder, constants.W_OK);
    if (created !== undefined) rmSync(created, { recursive: true });
  } catch (cause) {
    const message = `failures cannot be saved in ${folder}: ${reasonOf(cause)}. Choose another folder with --out`;
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { folder }, cause });
  }
}
