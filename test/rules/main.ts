// npm run rules -- [--rule N] [--guarantees] [--json]: removes each rule from a copy of the sources, and checks
// that a test fails
import { spawn } from "node:child_process";
import { once } from "node:events";
import { availableParallelism } from "node:os";
import { parseArgs } from "node:util";

import { nodeArguments, type Patch, withPlanted } from "@quorate/sim/mutants";
import { limitMs } from "../real-time.ts";
import type { Removal } from "./removal.ts";
import { REMOVALS } from "./removals.ts";

const { values } = parseArgs({
  options: {
    rule: { type: "string", default: "" },
    guarantees: { type: "boolean", default: false },
    json: { type: "boolean", default: false },
  },
});

/**
 * Time limit of one test. A test that exceeds it over patched sources counts as failed, because the
 * patch made it hang.
 */
const TEST_MS_MAX = limitMs(240_000);

/**
 * Whether the test passes on a copy of the sources with these patches; it is ended at its first failure.
 * Throws if the test could not run at all, because that does not show that it detects the patches.
 */
function passes(test: string, patches: readonly Patch[]): Promise<boolean> {
  const run = async (folder: string): Promise<boolean> => {
    const child = spawn(process.execPath, ["--test-reporter=tap", ...nodeArguments(test)], {
      cwd: folder,
      stdio: ["ignore", "pipe", "ignore"],
      env: { ...process.env, SCHEDULES_FAST: "1", MODEL_SHRINK: "0" },
      timeout: TEST_MS_MAX,
    });
    let said = "";
    const hasFailed = (): boolean => /^ *not ok /m.test(said);
    child.stdout.setEncoding("utf8").on("data", (chunk: string) => {
      said += chunk;
      if (hasFailed()) child.kill();
    });
    const [code, signal] = (await once(child, "close")) as [number | null, string | null];
    if (code === 0) return true;
    if (signal === null && !hasFailed()) throw new Error(`${test} could not be run: ${said}`);
    return false;
  };
  return withPlanted(patches, run, ["test"]);
}

/**
 * Calls `work` for every item, with as many calls in progress as there are processors. Returns the
 * results in the order of the items.
 */
async function eachAtOnce<T, R>(items: readonly T[], work: (item: T) => Promise<R>): Promise<R[]> {
  const results: R[] = [];
  let next = 0;
  const worker = async (): Promise<void> => {
    for (let index = next++; index < items.length; index = next++) results[index] = await work(items[index]!);
  };
  await Promise.all(Array.from({ length: availableParallelism() }, worker));
  return results;
}

interface Line {
  readonly rule: number | undefined;
  readonly guarantee: string | undefined;
  readonly without: string;
  readonly test: string;
  readonly killed: boolean;
  readonly seconds: number;
}

function nameOf({ rule, guarantee }: Pick<Line, "rule" | "guarantee">): string {
  return rule === undefined ? `"${guarantee}"` : `rule ${rule}`;
}

async function lineOf({ rule, guarantee, without, patches, test }: Removal, broken: readonly string[]): Promise<Line> {
  const startedMs = performance.now();
  const killed = !(await passes(test, patches)) && !broken.includes(test);
  const seconds = Math.round(performance.now() - startedMs) / 1_000;
  const line = { rule, guarantee, without, test, killed, seconds };
  if (values.json) process.stdout.write(`${JSON.stringify(line)}\n`);
  else
    process.stdout.write(`${killed ? "killed  " : "SURVIVED"} ${nameOf(line)}: ${without} (${test}, ${seconds} s)\n`);
  return line;
}

const removals = REMOVALS.filter(
  ({ rule, guarantee }) =>
    (values.rule === "" || rule === Number(values.rule)) && (!values.guarantees || guarantee !== undefined),
);
if (removals.length === 0) {
  process.stderr.write(
    `no removal of rule ${values.rule}; there are ${[...new Set(REMOVALS.flatMap(({ rule }) => rule ?? []))].join(", ")}\n`,
  );
  process.exit(2);
}

// A test that already fails on unchanged sources cannot show that it detects a removal.
const tests = [...new Set(removals.map(({ test }) => test))];
const sound = await eachAtOnce(tests, (test) => passes(test, []));
const broken = tests.filter((_, index) => !sound[index]);
if (broken.length > 0) process.stderr.write(`FAIL WITHOUT ANY REMOVAL: ${broken.join(", ")}\n`);

const lines = await eachAtOnce(removals, (removal) => lineOf(removal, broken));
const survivors = lines.filter(({ killed }) => !killed).map((line) => `${nameOf(line)}: ${line.without}`);
const killed = lines.length - survivors.length;
if (values.json) process.stdout.write(`${JSON.stringify({ removals: lines.length, killed, survivors })}\n`);
else process.stdout.write(`${killed} of ${lines.length} removals killed\n`);
process.exitCode = survivors.length === 0 ? 0 : 1;
