/**
 * Runs the bundled tests, and reports on them. This is a program of its own because Node 24 passes the flags of the
 * runner on to each process with tests, and `--import tsx` would slow all of them down.
 */
import { readFileSync } from "node:fs";
import { run } from "node:test";
import { spec } from "node:test/reporters";

export interface Order {
  readonly programs: readonly string[];
  readonly concurrency: number;
  readonly timeoutMs: number;
  readonly refusesSkips: boolean;
}

function fail(message: string): void {
  console.error(`npm test: ${message}`);
  process.exitCode = 1;
}

const { programs, concurrency, timeoutMs, refusesSkips } = JSON.parse(readFileSync(process.argv[2]!, "utf8")) as Order;
const tests = run({ files: programs, concurrency, timeout: timeoutMs });
let passed = 0;
const skipped: string[] = [];
tests.on("test:pass", ({ name, skip }) => {
  if (skip === undefined || skip === false) passed += 1;
  else skipped.push(`${name} (${skip})`);
});
tests.on("test:fail", (event) => {
  if (event.todo === undefined || event.todo === false) process.exitCode = 1;
});
const report = tests.compose(new spec());
report.pipe(process.stdout);
report.on("end", () => {
  if (passed === 0) fail("no test ran");
  if (refusesSkips && skipped.length > 0) fail(`these tests were skipped:\n${skipped.join("\n")}`);
});
