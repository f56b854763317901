/**
 * Runs the tests.
 *
 * - no argument: all static checks (`npm run check`), then all tests that need no long wait
 * - `--slow`: the other tests, which are in the files `*.slow.test.ts`
 * - `paxos log`, `test/paxos/ballot.test.ts`: all tests of these folders or files, with source maps
 * - `--times`: lists the CPU time of each file
 * - `--no-skips`: fails if a test is skipped, for example because a program is not installed
 *
 * This program finds the test files itself. Otherwise, a run without any test would count as a
 * success.
 */
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { run } from "node:test";
import { spec } from "node:test/reporters";
import { parseArgs } from "node:util";
import { bundle, shareProcesses } from "./runner/bundle.ts";
import { isSlow, isUnitTest, ROOT, TEST_FOLDER, testFilesNamed, testFilesUnder } from "./runner/find.ts";
import { printTimes } from "./runner/times.ts";

/** A process with tests that takes longer is stopped, and counts as failed. */
const FILE_TIMEOUT_MS = 600_000;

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
  options: { slow: flag, times: flag, "no-skips": flag },
  allowPositionals: true,
});
const files =
  names.length === 0
    ? testFilesUnder(TEST_FOLDER).filter((file) => isSlow(file) === flags.slow)
    : [...new Set(names.flatMap(named))].filter((file) => isSlow(file) || !flags.slow);
if (files.length === 0) fail(2, "no test file found");

// Each Node process parses the certificates in `NODE_EXTRA_CA_CERTS` when it starts, which can take
// 0.2 s. Only `npm install` needs them (see release/installed.ts).
process.env["REGISTRY_CA_CERTS"] = process.env["NODE_EXTRA_CA_CERTS"] ?? "";
delete process.env["NODE_EXTRA_CA_CERTS"];

const needsBuild = files.some((file) => !isUnitTest(file) || /from "quorate\b/u.test(readFileSync(file, "utf8")));
if (names.length === 0 && !flags.slow) runScript("check");
else if (needsBuild) runScript("dist");

const folder = mkdtempSync(join(ROOT, ".tests-"));
process.on("exit", () => rmSync(folder, { recursive: true }));
const execArgv = [...(needsBuild ? [] : ["--conditions=quorate-source"]), "--import", "tsx"];
const hasSourceMap = names.length > 0 && !flags.times;
const timesLog = flags.times ? join(folder, "times") : undefined;
const programs = await bundle(shareProcesses(files), { folder, execArgv, hasSourceMap, timesLog });

// A process with tests ends before inlining has paid for its time in the compiler.
process.execArgv = ["--no-turbo-inlining", ...(hasSourceMap ? ["--enable-source-maps"] : [])];
// Tests wait for much of their time, the slow ones more so.
const concurrency = flags.slow ? 4 : 3;
const tests = run({ files: programs, concurrency, timeout: FILE_TIMEOUT_MS });
let passed = 0;
const skipped: string[] = [];
tests.on("test:pass", ({ name, skip }) => {
  if (skip === undefined || skip === false) passed += 1;
  else skipped.push(name);
});
tests.on("test:fail", (event) => {
  if (event.todo === undefined || event.todo === false) process.exitCode = 1;
});
const report = tests.compose(new spec());
report.pipe(process.stdout);
report.on("end", () => {
  if (timesLog !== undefined) printTimes(timesLog);
  if (passed === 0) fail(1, "no test ran");
  if (flags["no-skips"] && skipped.length > 0) fail(1, `these tests were skipped:\n${skipped.join("\n")}`);
});
