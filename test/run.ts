/**
 * Runs the tests.
 *
 * - no argument: the build, which checks the types, then the quick tests, which need nothing but Node
 * - `--slow`: the tests in the files `*.slow.test.ts`, abridged (see `abridged.ts`)
 * - `--release`: the tests in the files `*.release.test.ts`; with `--slow`, also the slow ones in full
 * - `paxos log`, `test/paxos/ballot.test.ts`: all tests of these folders or files, with source maps
 * - `--fresh`: only the files with property tests, also the slow ones, under a new seed. `QUORATE_SEED` repeats it.
 * - `--lists`: only the tests that compare the code with a list, quick or slow; `--no-lists`: all others
 * - `--shard 2/3`: the second of three parts, which together have each file once
 * - `--again`: also runs the files that have passed with the same inputs (see `runner/inputs.ts`), as CI always does
 * - `--jobs 1`: the number of processes at a time
 * - `--no-build`: uses the build that is there
 * - `--times`: lists the times of each file, besides those of the folders
 * - `--no-skips`: like `--again`, and fails if a test is skipped, for example because a program is not installed
 *
 * This program finds the test files itself. Otherwise, a run without any test would count as a
 * success.
 */
import { spawn, spawnSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { parseArgs } from "node:util";
import { build } from "esbuild";
import { GO_SETTINGS } from "./go-settings.ts";
import { limitMs } from "./real-time.ts";
import { bundle } from "./runner/bundle.ts";
import type { Order } from "./runner/execute.ts";
import {
  hasProperties,
  isList,
  isUnitTest,
  ROOT,
  TEST_FOLDER,
  testFilesNamed,
  testFilesUnder,
  tierOf,
} from "./runner/find.ts";
import { Passes } from "./runner/passes.ts";
import { isInRealTime, planProcesses, selectShard } from "./runner/processes.ts";
import { printTimes } from "./runner/times.ts";
import { CHOSEN_SEED } from "./seeded-random.ts";
import { V8_FLAGS } from "./v8-flags.ts";

/** A process with tests that takes longer is stopped, and counts as failed. */
const PROCESS_TIMEOUT_MS = limitMs(600_000);

function fail(exitCode: number, message: string): never {
  console.error(`npm test: ${message}`);
  process.exit(exitCode);
}

function runScript(script: string): void {
  const { status } = spawnSync("npm", ["run", "--silent", script], { cwd: ROOT, stdio: "inherit" });
  if (status !== 0) fail(1, `npm run ${script} failed; the tests were not run`);
}

function named(argument: string): string[] {
  const found = testFilesNamed(argument);
  if (found.length === 0) fail(2, `"${argument}" names no test file and no folder under test/ with a *.test.ts in it`);
  return found;
}

const flag = { type: "boolean", default: false } as const;
const { values: flags, positionals: names } = parseArgs({
  options: {
    slow: flag,
    release: flag,
    fresh: flag,
    lists: flag,
    "no-lists": flag,
    shard: { type: "string" },
    again: flag,
    jobs: { type: "string" },
    "no-build": flag,
    times: flag,
    "no-skips": flag,
  },
  allowPositionals: true,
});

function isWanted(file: string): boolean {
  if (flags.fresh && !hasProperties(file)) return false;
  if (isList(file) ? flags["no-lists"] : flags.lists) return false;
  const tier = tierOf(file);
  if (flags.slow || flags.release) return tier !== "quick" && flags[tier];
  return tier === "quick" || flags.fresh || flags.lists || names.length > 0;
}

function takeShard(all: readonly string[], shard: string): string[] {
  const [, number, count] = /^([1-9]\d*)\/([1-9]\d*)$/u.exec(shard)?.map(Number) ?? [];
  if (number === undefined || count === undefined || number > count)
    fail(2, `--shard must name one of several parts, such as 2/3, not "${shard}"`);
  return selectShard(all, number, count);
}

const wanted = (names.length === 0 ? testFilesUnder(TEST_FOLDER) : [...new Set(names.flatMap(named))]).filter(isWanted);
const files = flags.shard === undefined ? wanted : takeShard(wanted, flags.shard);
if (files.length === 0) fail(2, flags.shard === undefined ? "no test file found" : "this shard has no test file");

if (flags.jobs !== undefined && !/^[1-9]\d*$/u.test(flags.jobs))
  fail(2, `--jobs must be 1 or more, not "${flags.jobs}"`);

const seed = CHOSEN_SEED ?? (flags.fresh ? randomInt(2 ** 30) : undefined);
if (seed !== undefined) process.env["QUORATE_SEED"] = String(seed);

const isAbridged = flags.slow && !flags.release;
process.env["QUORATE_ABRIDGED"] = isAbridged ? "1" : "0";

// Each Node process parses the certificates in `NODE_EXTRA_CA_CERTS` when it starts, which can take
// 0.2 s. Only `npm install` needs them (see release/installed.ts).
process.env["REGISTRY_CA_CERTS"] = process.env["NODE_EXTRA_CA_CERTS"] ?? "";
delete process.env["NODE_EXTRA_CA_CERTS"];

// The many short processes that tests start share their compiled code.
const environmentOfTests = { NODE_COMPILE_CACHE: join(ROOT, "node_modules", ".cache", "compiled"), ...process.env };
Object.assign(process.env, { ...GO_SETTINGS, ...process.env });

const needsBuild = files.some((file) => !isUnitTest(file) || /from "quorate\b/u.test(readFileSync(file, "utf8")));
if (needsBuild && !flags["no-build"]) runScript("dist");
const builtCommand = needsBuild ? { QUORATE_BUILT: join(ROOT, "bin") } : {};

const folder = mkdtempSync(join(ROOT, ".tests-"));
process.on("exit", () => rmSync(folder, { recursive: true }));
// Node runs TypeScript by itself. With tsx, each node that a test starts would take twice the CPU time to start.
const execArgv = needsBuild ? [] : ["--conditions=quorate-source"];
const hasSourceMap = names.length > 0 && !flags.times;
const timesLog = join(folder, "times");
writeFileSync(timesLog, "");
const executor = join(folder, "execute.mjs");
await build({ entryPoints: [join(TEST_FOLDER, "runner", "execute.ts")], outfile: executor });
const nodeFlags = [...V8_FLAGS, ...(hasSourceMap ? ["--enable-source-maps"] : [])];

// A run that rewrites files must do so, whatever it has done before.
const skipsNothing = flags.again || flags["no-skips"] || ["CI", "QUORATE_REWRITE"].some((name) => process.env[name]);
const passes = process.env["CI"] ? null : await Passes.open(ROOT, files, process.env);
const dueFiles = skipsNothing ? files : files.filter((file) => !passes?.hasPassed(file));
const passedFiles = new Set<string>();

/** Runs some of the files. In the background, it returns their report instead of printing it. */
async function runLane(laneFiles: readonly string[], concurrency: number, isInBackground = false) {
  // In the background, a process may get less than a tenth of a core.
  const timeoutMs = PROCESS_TIMEOUT_MS * (isInBackground ? 4 : 1);
  const processes = planProcesses(laneFiles, isAbridged);
  const measuresEachFile = flags.times;
  const programs = await bundle(processes, { folder, execArgv, hasSourceMap, timeoutMs, timesLog, measuresEachFile });
  const lane = join(folder, isInBackground ? "background" : "foreground");
  const [orderFile, passesLog] = [`${lane}.json`, `${lane}.passes`];
  const order: Order = { programs, concurrency, timeoutMs, refusesSkips: flags["no-skips"], isInBackground, passesLog };
  writeFileSync(orderFile, JSON.stringify(order));
  writeFileSync(passesLog, "");
  const child = spawn(process.execPath, [...nodeFlags, executor, orderFile], {
    stdio: ["inherit", isInBackground ? "pipe" : "inherit", "inherit"],
    env: { ...environmentOfTests, ...builtCommand },
  });
  // This process outlives a Ctrl-C, to note what has passed until then.
  process.once("SIGINT", () => child.kill("SIGINT"));
  const [report, [status]] = await Promise.all([child.stdout === null ? "" : text(child.stdout), once(child, "close")]);
  const passedPrograms = readFileSync(passesLog, "utf8").split("\n");
  for (const file of processes.filter((_files, index) => passedPrograms.includes(programs[index]!)).flat())
    passedFiles.add(file);
  return { report, hasPassed: status === 0 };
}

// A real node uses the CPU even while it waits, so a test with real nodes costs more the longer it takes. Few of them run
// at a time, and they get the CPU first. The tests in virtual time use what is left.
function startLanes() {
  const [inRealTime, others] = [dueFiles.filter(isInRealTime), dueFiles.filter((file) => !isInRealTime(file))];
  const hasTwoLanes = flags.jobs === undefined && inRealTime.length > 0 && others.length > 0;
  return hasTwoLanes
    ? [runLane(inRealTime, 2), runLane(others, 2, true)]
    : [runLane(dueFiles, Number(flags.jobs ?? 3))];
}

if (dueFiles.length > 0) {
  const results = await Promise.all(startLanes());
  passes?.note(dueFiles, passedFiles);
  for (const { report } of results) process.stdout.write(report);
  printTimes(timesLog, flags.times);
  process.exitCode = results.every(({ hasPassed }) => hasPassed) ? 0 : 1;
}
if (dueFiles.length < files.length) {
  const counts = `${files.length - dueFiles.length} of ${files.length}`;
  console.log(`Skipped ${counts} files, which have passed with the same bundle, build and inputs. --again runs them.`);
}
if (seed !== undefined) console.log(`QUORATE_SEED=${seed}`);
