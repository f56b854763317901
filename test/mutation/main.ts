/** Plants random small changes, one at a time, and reports those that neither tests nor the simulator notice. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { createInterface } from "node:readline";
import { type Patch, runPatched, withPlanted } from "@quorate/sim/mutants";
import { Command } from "commander";
import { Random } from "../../sim/src/scenarios/random.ts";
import { isSlow, ROOT, testFilesNamed } from "../runner/find.ts";
import { applyChange, type Change, changesOf } from "./changes.ts";

/** Tests that take this many times longer than without the change are considered hung. */
const HUNG_FACTOR = 5;

const command = new Command("npm run mutate --")
  .description("Exits with 1 if a change survives, and with 2 if the unchanged sources fail.")
  .argument("<paths...>", "source files or folders in packages/")
  .option("--count <n>", "number of changes", wholeNumber, 20)
  .option("--seed <s>", "selects the changes", wholeNumber, 1)
  .option("--only <numbers>", "tries only these of the selected changes, such as 3,7")
  .option(
    "--tests <names...>",
    "test files or folders (default: those named like the package, and cluster; no slow ones)",
  )
  .option("--sim-seeds <n>", "simulator runs for a change that the tests miss", wholeNumber, 30)
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 2))
  .parse();
const options = command.opts();

function wholeNumber(text: string): number {
  if (!/^\d+$/u.test(text)) fail(`"${text}" is not a whole number`);
  return Number(text);
}

function fail(message: string): never {
  console.error(`npm run mutate: ${message}`);
  process.exit(2);
}

function git(...args: readonly string[]): string[] {
  return execFileSync("git", args, { cwd: ROOT, encoding: "utf8" }).split("\n").filter(Boolean);
}

const read = (file: string): string => readFileSync(join(ROOT, file), "utf8");
/** What tests need besides the packages and the simulator. */
const OTHER_SOURCES = git("ls-tree", "--name-only", "HEAD").filter((name) => !["packages", "sim"].includes(name));

function testsOf({ file }: Change): string[] {
  const names: string[] = options["tests"] ?? [file.split("/")[1], "cluster"];
  const files = [...new Set(names.flatMap(testFilesNamed))].filter((each) => "tests" in options || !isSlow(each));
  if (files.length === 0) fail(`${names.join(", ")} names no test`);
  return files.map((each) => relative(ROOT, each));
}

/** Returns the first test that fails; null if all pass. */
function runTests(patches: readonly Patch[], tests: readonly string[], timeoutMs: number): Promise<string | null> {
  const run = async (cwd: string): Promise<string | null> => {
    const args = ["--import", "tsx", "test/run.ts", ...tests];
    const child = spawn(process.execPath, args, { cwd, detached: true, stdio: ["ignore", "pipe", "inherit"] });
    let failure: string | null = null;
    const stop = (why: string): void => {
      if (failure === null && child.exitCode === null) process.kill(-child.pid!, "SIGKILL");
      failure ??= why;
    };
    const interrupt = (): void => {
      stop("interrupted");
      process.exit(130);
    };
    process.once("SIGINT", interrupt);
    const timer = setTimeout(stop, timeoutMs, "the tests hang");
    createInterface({ input: child.stdout }).on("line", (line) => /^\s*✖/u.test(line) && stop(line.trim()));
    const [code] = await once(child, "close");
    clearTimeout(timer);
    process.off("SIGINT", interrupt);
    return failure ?? (code === 0 ? null : `the tests ended with code ${code}`);
  };
  return withPlanted(patches, run, OTHER_SOURCES);
}

/** Returns the violation that the simulator finds; null if there is none. */
async function simulate(patches: readonly Patch[]): Promise<string | null> {
  const seeds = options["simSeeds"];
  if (seeds === 0) return null;
  const limits = { seed: 1, seconds: 0, cpuMinutes: 1 + seeds / 6, shrinkCpuSecondsMax: 0 };
  return runPatched(patches, seeds, [], limits).then(
    ({ violation, seeds: runs }) => violation && `${violation.invariant} in run ${runs} of the simulator`,
    ({ message }) => message,
  );
}

const timeouts = new Map<string, number>();
let isSimulatorClean = false;

/** Returns what notices the change; null if nothing does. Each judge must first accept the unchanged sources. */
async function judge(change: Change): Promise<string | null> {
  const tests = testsOf(change);
  if (!timeouts.has(String(tests))) {
    const beganMs = performance.now();
    const failure = await runTests([], tests, 3_600_000);
    if (failure !== null) fail(`without any change: ${failure}`);
    timeouts.set(String(tests), HUNG_FACTOR * (performance.now() - beganMs));
  }
  const source = read(change.file);
  const patches = [{ file: change.file, anchor: source, replacement: applyChange(source, change) }];
  const failedTest = await runTests(patches, tests, timeouts.get(String(tests))!);
  if (failedTest !== null) return failedTest;
  const violation = await simulate(patches);
  if (violation !== null && !isSimulatorClean) {
    const failure = await simulate([]);
    if (failure !== null) fail(`without any change: ${failure}`);
    isSimulatorClean = true;
  }
  return violation;
}

const files = git("ls-files", "--", ...command.args).filter((file) => /^packages\/[^/]+\/src\/.*\.ts$/u.test(file));
const candidates = files.flatMap((file) => changesOf(file, read(file)));
if (candidates.length === 0) fail(`${command.args.join(", ")} has no source that can be changed`);
const random = new Random(options["seed"], "changes");
const only: number[] | undefined = options["only"]?.split(",").map(wholeNumber);
const survivors: number[] = [];
let tried = 0;
for (let number = 1; number <= options["count"] && candidates.length > 0; number++) {
  const change = candidates.splice(random.below(candidates.length), 1)[0]!;
  if (only?.includes(number) === false) continue;
  const edit = `${read(change.file).slice(change.start, change.end)} → ${change.replacement}`.replaceAll(/\s+/gu, " ");
  const verdict = await judge(change);
  console.log(`${number}. ${change.file}:${change.line}, ${change.kind}: ${edit}\n   ${verdict ?? "SURVIVED"}`);
  tried += 1;
  if (verdict === null) survivors.push(number);
}
console.log(JSON.stringify({ killed: tried - survivors.length, total: tried, survivors }));
process.exitCode = survivors.length === 0 ? 0 : 1;
