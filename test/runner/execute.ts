/**
 * Runs the bundled tests, and reports on them. This is a program of its own because Node passes the flags of the
 * runner on to each process with tests, and `--import tsx` would slow all of them down.
 */
import { appendFileSync, readFileSync } from "node:fs";
import { getPriority, setPriority } from "node:os";
import { basename } from "node:path";
import { run } from "node:test";
import { spec } from "node:test/reporters";

export interface Order {
  readonly programs: readonly string[];
  readonly concurrency: number;
  readonly timeoutMs: number;
  readonly refusesSkips: boolean;
  /** Whether other tests, which run at the same time, get the CPU first. */
  readonly isInBackground: boolean;
  /** Gets a line for each program that has passed without a skipped test. */
  readonly passesLog: string;
}

/** The error in which Node's runner wraps what a test has thrown, or how its process has ended. */
interface TestFailure {
  readonly message: string;
  readonly failureType?: string;
  readonly cause?: { readonly message?: string };
  readonly exitCode?: number | null;
  readonly signal?: string | null;
}

/** A test may give this reason for a skip if it needs data that is not in the repository, and cannot be installed. */
const OPTIONAL = /^optional: /u;
const BACKGROUND_NICENESS = 10;
const ERROR_LINES_MAX = 5;
const LINE_LENGTH_MAX = 300;

/** Prints a failure at once, and appends it to the file in `QUORATE_FAILURES`, with which `.ci/run` ends. */
function announce(what: string, message: string): void {
  const lines = message.split("\n").filter((line) => line.trim() !== "");
  const text = [`✖ ${what}`, ...lines.slice(0, ERROR_LINES_MAX).map((line) => `    ${line}`)]
    .map((line) => `${line.slice(0, LINE_LENGTH_MAX)}\n`)
    .join("");
  process.stderr.write(text);
  const file = process.env["QUORATE_FAILURES"];
  if (file !== undefined) appendFileSync(file, text);
}

function fail(message: string): void {
  announce("npm test", message);
  process.exitCode = 1;
}

const order = JSON.parse(readFileSync(process.argv[2]!, "utf8")) as Order;
const { programs, concurrency, timeoutMs, refusesSkips } = order;
if (order.isInBackground) setPriority(Math.max(getPriority(), BACKGROUND_NICENESS));
const tests = run({ files: programs, concurrency, timeout: timeoutMs });
let passed = 0;
const skipped: string[] = [];
tests.on("test:pass", ({ name, skip }) => {
  if (skip === undefined || skip === false) passed += 1;
  else if (!OPTIONAL.test(String(skip))) skipped.push(`${name} (${skip})`);
});
tests.on("test:fail", (event) => {
  if (event.todo === undefined || event.todo === false) process.exitCode = 1;
});
// The reporter keeps the order of the files, so it holds a failure back until all earlier files have ended.
tests.on("test:complete", ({ name, file = "", todo, details }) => {
  if (details.passed || (todo !== undefined && todo !== false)) return;
  const { failureType, exitCode, signal, cause, message } = details.error as TestFailure;
  if (failureType === "subtestsFailed") {
    // Node holds back these events too, except those of whole processes.
    if (basename(name) === basename(file)) console.error(`✖ tests in ${basename(name)} have failed`);
    return;
  }
  const ending = signal ?? exitCode;
  const why = ending === undefined ? (cause?.message ?? message) : `the process ended with ${ending}`;
  announce(`${name} (${basename(file)}, Node ${process.version})`, why);
});
// A process can fail after its summary, or end early without one, so a pass needs both events. They come in any order.
const halfPassed = new Set<string>();
function noteHalfOfPass(program: string): void {
  if (halfPassed.has(program)) appendFileSync(order.passesLog, `${program}\n`);
  halfPassed.add(program);
}
tests.on("test:summary", ({ file, success, counts }) => {
  if (file !== undefined && success && counts.skipped === 0) noteHalfOfPass(file);
});
tests.on("test:complete", ({ name, file = "", details }) => {
  if (details.passed && basename(name) === basename(file)) noteHalfOfPass(file);
});
const report = tests.compose(new spec());
report.pipe(process.stdout);
report.on("end", () => {
  if (passed === 0 && !process.exitCode) fail("no test ran");
  if (refusesSkips && skipped.length > 0) {
    console.error(skipped.join("\n"));
    fail(`${skipped.length} tests were skipped:\n${skipped.join("\n")}`);
  }
});
