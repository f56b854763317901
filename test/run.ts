/**
 * Runs the tests.
 *
 * - no argument: the build, which checks the types, then the quick tests, which need nothing but Node
 * - `--slow`: the other tests, which are in the files `*.slow.test.ts`
 * - `paxos log`, `test/paxos/ballot.test.ts`: all tests of these folders or files, with source maps
 * - `--fresh`: only the files with property tests, also the slow ones, under a new seed. `QUORATE_SEED` repeats it.
 * - `--jobs 1`: the number of processes at a time
 * - `--no-build`: uses the build that is there
 * - `--times`: lists the CPU time of each file
 * - `--no-skips`: fails if a test is skipped, for example because a program is not installed
 *
 * This program finds the test files itself. Otherwise, a run without any test would count as a
 * success.
 */
import { spawnSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { build } from "esbuild";
import { limitMs } from "./real-time.ts";
import { bundle } from "./runner/bundle.ts";
import type { Order } from "./runner/execute.ts";
import { hasProperties, isSlow, isUnitTest, ROOT, TEST_FOLDER, testFilesNamed, testFilesUnder } from "./runner/find.ts";
import { planProcesses } from "./runner/processes.ts";
import { printTimes } from "./runner/times.ts";
import { CHOSEN_SEED } from "./seeded-random.ts";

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
  options: { slow: flag, fresh: flag, jobs: { type: "string" }, "no-build": flag, times: flag, "no-skips": flag },
  allowPositionals: true,
});

function isWanted(file: string): boolean {
  if (flags.fresh && !hasProperties(file)) return false;
  if (flags.slow) return isSlow(file);
  return !isSlow(file) || flags.fresh || names.length > 0;
}

const files = (names.length === 0 ? testFilesUnder(TEST_FOLDER) : [...new Set(names.flatMap(named))]).filter(isWanted);
if (files.length === 0) fail(2, "no test file found");

// Tests wait for much of their time, the slow ones more so.
const concurrency = Number(flags.jobs ?? (flags.slow ? 4 : 3));
if (!Number.isInteger(concurrency) || concurrency < 1) fail(2, `--jobs must be 1 or more, not "${flags.jobs}"`);

const seed = CHOSEN_SEED ?? (flags.fresh ? randomInt(2 ** 30) : undefined);
if (seed !== undefined) process.env["QUORATE_SEED"] = String(seed);

// Each Node process parses the certificates in `NODE_EXTRA_CA_CERTS` when it starts, which can take
// 0.2 s. Only `npm install` needs them (see release/installed.ts).
process.env["REGISTRY_CA_CERTS"] = process.env["NODE_EXTRA_CA_CERTS"] ?? "";
delete process.env["NODE_EXTRA_CA_CERTS"];

// From Node 22 on, the many short processes that tests start share their compiled code.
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
const timeoutMs = PROCESS_TIMEOUT_MS;
const programs = await bundle(planProcesses(files), { folder, execArgv, hasSourceMap, timeoutMs, timesLog });
const executor = join(folder, "execute.mjs");
await build({ entryPoints: [join(TEST_FOLDER, "runner", "execute.ts")], outfile: executor });

const order: Order = { programs, concurrency, timeoutMs, refusesSkips: flags["no-skips"] };
// A process with tests ends before inlining has paid for its time in the compiler.
const nodeFlags = ["--no-turbo-inlining", ...(hasSourceMap ? ["--enable-source-maps"] : [])];
writeFileSync(join(folder, "order.json"), JSON.stringify(order));
const { status } = spawnSync(process.execPath, [...nodeFlags, executor, join(folder, "order.json")], {
  stdio: "inherit",
  env: { ...environmentOfTests, ...builtCommand },
});
if (timesLog !== undefined) printTimes(timesLog);
if (seed !== undefined) console.log(`QUORATE_SEED=${seed}`);
process.exitCode = status ?? 1;
