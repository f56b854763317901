/**
 * Runs the tests.
 *
 * - no argument: the build, which checks the types, then the quick tests, which need nothing but Node
 * - `--slow`: the tests in the files `*.slow.test.ts`, abridged (see `abridged.ts`)
 * - `--release`: the tests in the files `*.release.test.ts`; with `--slow`, also the slow ones in full
 * - `paxos log`, `test/paxos/ballot.test.ts`: all tests of these folders or files, with source maps
 * - `--fresh`: only the files with property tests, also the slow ones, under a new seed. `QUORATE_SEED` repeats it.
 * - `--jobs 1`: the number of processes at a time
 * - `--no-build`: uses the build that is there
 * - `--times`: lists the times of each file
 * - `--no-skips`: fails if a test is skipped, for example because a program is not installed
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
import { limitMs } from "./real-time.ts";
import { bundle } from "./runner/bundle.ts";
import type { Order } from "./runner/execute.ts";
import { hasProperties, isUnitTest, ROOT, TEST_FOLDER, testFilesNamed, testFilesUnder, tierOf } from "./runner/find.ts";
import { isInRealTime, planProcesses } from "./runner/processes.ts";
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
    jobs: { type: "string" },
    "no-build": flag,
    times: flag,
    "no-skips": flag,
  },
  allowPositionals: true,
});

function isWanted(file: string): boolean {
  if (flags.fresh && !hasProperties(file)) return false;
  const tier = tierOf(file);
  if (flags.slow || flags.release) return tier !== "quick" && flags[tier];
  return tier === "quick" || flags.fresh || names.length > 0;
}

const files = (names.length === 0 ? testFilesUnder(TEST_FOLDER) : [...new Set(names.flatMap(named))]).filter(isWanted);
if (files.length === 0) fail(2, "no test file found");

if (flags.jobs !== undefined && !/^[1-9]\d*$/u.test(flags.jobs))
  fail(2, `--jobs must be 1 or more, not "${flags.jobs}"`);

const seed = CHOSEN_SEED ?? (flags.fresh ? randomInt(2 ** 30) : undefined);
if (seed !== undefined) process.env["QUORATE_SEED"] = String(seed);

process.env["QUORATE_ABRIDGED"] = flags.slow && !flags.release ? "1" : "0";

// Each Node process parses the certificates in `NODE_EXTRA_CA_CERTS` when it starts, which can take
// 0.2 s. Only `npm install` needs them (see release/installed.ts).
process.env["REGISTRY_CA_CERTS"] = process.env["NODE_EXTRA_CA_CERTS"] ?? "";
delete process.env["NODE_EXTRA_CA_CERTS"];

// The many short processes that tests start share their compiled code.
const environmentOfTests = { NODE_COMPILE_CACHE: join(ROOT, "node_modules", ".cache", "compiled"), ...process.env };
// tsc and esbuild are written in Go, and would spend much of their time collecting garbage.
process.env["GOGC"] ??= "400";

const needsBuild = files.some((file) => !isUnitTest(file) || /from "quorate\b/u.test(readFileSync(file, "utf8")));
if (needsBuild && !flags["no-build"]) runScript("dist");
const builtCommand = needsBuild ? { QUORATE_BUILT: join(ROOT, "bin") } : {};

const folder = mkdtempSync(join(ROOT, ".tests-"));
process.on("exit", () => rmSync(folder, { recursive: true }));
const execArgv = [...(needsBuild ? [] : ["--conditions=quorate-source"]), "--import", "tsx"];
const hasSourceMap = names.length > 0 && !flags.times;
const timesLog = flags.times ? join(folder, "times") : undefined;
const executor = join(folder, "execute.mjs");
await build({ entryPoints: [join(TEST_FOLDER, "runner", "execute.ts")], outfile: executor });
const nodeFlags = [...V8_FLAGS, ...(hasSourceMap ? ["--enable-source-maps"] : [])];

/** Runs some of the files. In the background, it returns their report instead of printing it. */
async function runLane(laneFiles: readonly string[], concurrency: number, isInBackground = false) {
  // In the background, a process may get less than a tenth of a core.
  const timeoutMs = PROCESS_TIMEOUT_MS * (isInBackground ? 4 : 1);
  const programs = await bundle(planProcesses(laneFiles), { folder, execArgv, hasSourceMap, timeoutMs, timesLog });
  const order: Order = { programs, concurrency, timeoutMs, refusesSkips: flags["no-skips"], isInBackground };
  const orderFile = join(folder, isInBackground ? "background.json" : "order.json");
  writeFileSync(orderFile, JSON.stringify(order));
  const child = spawn(process.execPath, [...nodeFlags, executor, orderFile], {
    stdio: ["inherit", isInBackground ? "pipe" : "inherit", "inherit"],
    env: { ...environmentOfTests, ...builtCommand },
  });
  const [report, [status]] = await Promise.all([child.stdout === null ? "" : text(child.stdout), once(child, "close")]);
  return { report, hasPassed: status === 0 };
}

// A real node uses the CPU even while it waits, so a test with real nodes costs more the longer it takes. Few of them run
// at a time, and they get the CPU first. The tests in virtual time use what is left.
const [inRealTime, others] = [files.filter(isInRealTime), files.filter((file) => !isInRealTime(file))];
const hasTwoLanes = flags.jobs === undefined && inRealTime.length > 0 && others.length > 0;
const results = await Promise.all(
  hasTwoLanes ? [runLane(inRealTime, 2), runLane(others, 2, true)] : [runLane(files, Number(flags.jobs ?? 3))],
);
for (const { report } of results) process.stdout.write(report);
if (timesLog !== undefined) printTimes(timesLog);
if (seed !== undefined) console.log(`QUORATE_SEED=${seed}`);
process.exitCode = results.every(({ hasPassed }) => hasPassed) ? 0 : 1;
