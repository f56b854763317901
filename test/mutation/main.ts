/**
 * Plants random small changes, and reports those that neither tests nor the simulator notice. A first pass without any
 * change notes where each one would have mattered. Only these tests and simulator runs are then repeated with it.
 */
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { basename, join, relative } from "node:path";
import { Command } from "commander";
import { SCENARIOS } from "../../sim/src/scenarios/index.ts";
import { Random } from "../../sim/src/scenarios/random.ts";
import { isSlow, isUnitTest, ROOT, testFilesNamed } from "../runner/find.ts";
import { type Change, changesOf } from "./changes.ts";
import { type Check, Checks } from "./checks.ts";

const command = new Command("npm run mutate --")
  .description("Exits with 1 if a change survives.")
  .argument("<paths...>", "source files or folders in packages/")
  .option("--count <n>", "number of changes", wholeNumber, 20)
  .option("--seed <s>", "selects the changes", wholeNumber, 1)
  .option("--only <numbers>", "tries only these of the selected changes, such as 3,7")
  .option(
    "--tests <names...>",
    "unit test files or folders (default: those of the packages, and cluster; no slow ones)",
  )
  .option("--sim-seeds <n>", "default runs of the simulator; each scenario gets a thirtieth of that", wholeNumber, 30)
  .option("--cpu-seconds <n>", "limit for the tests of one change, and again for its simulator runs", wholeNumber, 30)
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

const read = (file: string): string => readFileSync(join(ROOT, file), "utf8");
const packageOf = (file: string): string => file.split("/")[1]!;

function drawChanges(): Map<number, Change> {
  const files = execFileSync("git", ["ls-files", "--", ...command.args], { cwd: ROOT, encoding: "utf8" }).split("\n");
  const sources = files.filter((file) => /^packages\/[^/]+\/src\/.*\.ts$/u.test(file));
  const candidates = sources.flatMap((file) => changesOf(file, read(file)));
  const random = new Random(options["seed"], "changes");
  const only: number[] | undefined = options["only"]?.split(",").map(wholeNumber);
  const changes = new Map<number, Change>();
  for (let number = 1; number <= options["count"] && candidates.length > 0; number++) {
    const change = candidates.splice(random.below(candidates.length), 1)[0]!;
    if (only?.includes(number) !== false) changes.set(number, change);
  }
  if (changes.size === 0) fail(`no change is selected in ${command.args.join(", ")}`);
  return changes;
}

function findTests(changes: readonly Change[]): string[] {
  const named: string[] | undefined = options["tests"];
  const wrong = named?.find((name) => !testFilesNamed(name).some(isUnitTest));
  if (wrong !== undefined) fail(`${wrong} names no unit test`);
  const files = (named ?? [...changes.map(({ file }) => packageOf(file)), "cluster"]).flatMap(testFilesNamed);
  const usable = files.filter((file) => isUnitTest(file) && (named !== undefined || !isSlow(file)));
  return [...new Set(usable)].map((file) => relative(ROOT, file));
}

function listSimulatorRuns(): string[] {
  const runsOf = (name: string, length: number): string[] =>
    Array.from({ length }, (_, index) => `${name} ${index + 1}`);
  const seeds = options["simSeeds"];
  return [...runsOf("default", seeds), ...SCENARIOS.flatMap(({ name }) => runsOf(name, Math.floor(seeds / 30)))];
}

/** Returns the checks that a change can affect: the most promising first, and as many as the time limit allows. */
function selectChecks(all: readonly Check[], number: number, { file }: Change): Check[] {
  const costOf = ({ name, cpuSeconds }: Check): number =>
    (cpuSeconds + 0.05) *
    (packageOf(name) === packageOf(file) ? 1 : 4) *
    (basename(name, ".test.ts") === basename(file, ".ts") ? 1 : 10);
  const sorted = all.filter(({ mattered }) => mattered.includes(number)).sort((a, b) => costOf(a) - costOf(b));
  let seconds = 0;
  return sorted.filter(({ cpuSeconds }, index) => (seconds += cpuSeconds) <= options["cpuSeconds"] || index === 0);
}

const changes = drawChanges();
const tests = findTests([...changes.values()]);
const folder = mkdtempSync(join(ROOT, ".tests-"));
process.on("exit", () => rmSync(folder, { recursive: true }));
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(130));
// Each Node process would parse these certificates when it starts.
delete process.env["NODE_EXTRA_CA_CERTS"];
const checks = await Checks.build(folder, changes, tests);
const survivors = new Map(changes);
for (const [what, names] of [
  ["test files", tests],
  ["simulator runs", listSimulatorRuns()],
] as const) {
  if (survivors.size === 0 || names.length === 0) continue;
  const measured = await checks.measure(names, ({ name, why }) =>
    console.log(`${name} is left out, because it fails without any change: ${why}`),
  );
  if (measured.length === 0) fail(`too many ${what} fail without any change`);
  for (const [number, change] of survivors) {
    const { file, line, kind, start, end, replacement } = change;
    const selected = selectChecks(measured, number, change);
    const failure = await checks.findFailure(number, selected);
    if (failure !== null) survivors.delete(number);
    const edit = `${read(file).slice(start, end)} → ${replacement}`.replaceAll(/\s+/gu, " ");
    const affected = measured.filter(({ mattered }) => mattered.includes(number)).length;
    const verdict = failure ?? `SURVIVED ${selected.length} of the ${affected} ${what} in which it matters`;
    console.log(`${number}. ${file}:${line}, ${kind}: ${edit}\n   ${verdict}`);
  }
}
const total = changes.size;
console.log(JSON.stringify({ killed: total - survivors.size, total, survivors: [...survivors.keys()] }));
process.exitCode = survivors.size === 0 ? 0 : 1;
