/**
 * `npm run sim:soak`: runs the simulator for two thirds of the time, and then the model tests on new programs.
 * It takes the options of `npm run sim`; `--seed`, `--for` and `--jobs` also apply to the models.
 *
 * No failure ends the soak. All are listed at its end, with the rare conditions that never held.
 */
import { spawn, spawnSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, relative } from "node:path";
import { text } from "node:stream/consumers";
import { parseArgs } from "node:util";
import { ROOT, TEST_FOLDER, testFilesNamed } from "../runner/find.ts";
import { type Report, Tally } from "./harness/tally.ts";

const WRONG_USAGE = 2;
const MODEL_SHARE = 1 / 3;
/** Each round takes this share of the models' remaining time. The rest is for conditions that have not held. */
const ROUND_SHARE = 0.6;
/** A turn starts a process, which a shorter one does not pay for. The test runner stops one after ten minutes. */
const TURN_SECONDS = { min: 15, max: 200 };
/** Each turn uses consecutive seeds, but fewer than this. */
const SEEDS_PER_TURN = 10_000;

const words = process.argv.slice(2);
const options = {
  seed: { type: "string", default: String(randomInt(100_000_000, 2_000_000_000)) },
  for: { type: "string", default: "1h" },
  jobs: { type: "string", default: "1" },
} as const;
const { values } = parseArgs({ args: words, options, strict: false });
const [, count, unit = "s"] = /^(\d+)(s|m|h)$/u.exec(String(values.for)) ?? [];
const seconds = Number(count) * { s: 1, m: 60, h: 3_600 }[unit]!;
const [firstSeed, jobs] = [Number(values.seed), Number(values.jobs)];

const tally = new Tally();
const folder = mkdtempSync(join(tmpdir(), "quorate-soak-"));
process.on("exit", () => rmSync(folder, { recursive: true }));
const secondsLeft = (): number => seconds - performance.now() / 1000;
const countModels = (file: string): number => readFileSync(join(ROOT, file), "utf8").match(/^testModel\(/gmu)!.length;
let turnCount = 0;

function simulate(...args: string[]): number {
  return spawnSync("npm", ["run", "--silent", "sim", "--", ...args], { cwd: ROOT, stdio: "inherit" }).status ?? 1;
}

async function runTurn(file: string, secondsPerModel: number): Promise<void> {
  const seed = firstSeed + turnCount++ * SEEDS_PER_TURN;
  const reportFile = join(folder, String(seed));
  writeFileSync(reportFile, "");
  const settings = { MODEL_SEED: String(seed), MODEL_SECONDS: secondsPerModel.toFixed(1) };
  const command = `MODEL_SEED=${seed} MODEL_SECONDS=${settings.MODEL_SECONDS} npm test -- ${file}`;
  console.log(command);
  const env = { ...process.env, ...settings, MODEL_REPORT: reportFile };
  const child = spawn("npm", ["test", "--silent", "--", file], {
    cwd: ROOT,
    env,
    stdio: ["ignore", "pipe", "inherit"],
  });
  const [output, [status]] = await Promise.all([text(child.stdout), once(child, "close")]);
  const lines = readFileSync(reportFile, "utf8").split("\n").filter(Boolean);
  const reports = lines.map((line) => JSON.parse(line) as Report);
  for (const report of reports) tally.add(file, report);
  if (status !== 0) console.log(output);
  const isExplained = status === 0 || reports.some(({ failures }) => failures.length > 0);
  if (!isExplained || reports.length < countModels(file)) tally.addFailure(command, "its process failed: see above");
}

async function runRound(files: readonly string[], roundSeconds: number): Promise<void> {
  const waiting = [...files];
  const endMs = performance.now() + 1000 * roundSeconds;
  const work = async (): Promise<void> => {
    while (waiting.length > 0) {
      // Starting a process and ending the last program take time too, so each turn divides what is left.
      const modelCount = waiting.reduce((sum, file) => sum + countModels(file), 0);
      const share = (Math.min(jobs, files.length) * (endMs - performance.now())) / 1000 / modelCount;
      const file = waiting.shift()!;
      const limit = Math.min((endMs - performance.now()) / 1000, TURN_SECONDS.max) / countModels(file);
      await runTurn(file, Math.max(0, Math.min(share, limit)));
    }
  };
  await Promise.all(Array.from({ length: jobs }, work));
}

async function soakModels(): Promise<void> {
  const all = testFilesNamed("model")
    .filter((file) => dirname(file) === join(TEST_FOLDER, "model"))
    .map((file) => relative(ROOT, file));
  await runRound(all, ROUND_SHARE * secondsLeft());
  while (secondsLeft() > TURN_SECONDS.min) {
    const [debts, left] = [tally.filesInDebt, secondsLeft()];
    if (debts.length === 0 && left * jobs < all.length * TURN_SECONDS.min) return;
    // A condition that cannot hold must not take a long soak away from the other models.
    const isLong = left * jobs > all.length * TURN_SECONDS.max;
    const turns = Array.from({ length: Math.max(jobs, debts.length) }, (_, index) => debts[index % debts.length]!);
    if (debts.length === 0 || isLong) await runRound(all, left);
    else await runRound(turns, ROUND_SHARE * left);
  }
}

// A single scenario or a replay is no soak of the models. The simulator explains a wrong option.
if (Number.isNaN(seconds) || words.some((word) => /^--(?:help|replay|scenario|seeds)\b/u.test(word)))
  process.exit(simulate("soak", "--seed", String(values.seed), ...words));

const repetition = `npm run sim:soak -- ${[...words, "--seed", firstSeed].join(" ")}`;
console.log(repetition);
const simulatorSeconds = Math.ceil(seconds * (1 - MODEL_SHARE));
const simulation = ["soak", ...words, "--seed", String(firstSeed), "--for", `${simulatorSeconds}s`];
const status = simulate(...simulation);
if (status === WRONG_USAGE) process.exit(status);
if (status !== 0)
  tally.addFailure(`npm run sim -- ${simulation.join(" ")}`, "its violations and missed conditions are listed above");
await soakModels();
console.log(["Models:", ...tally.describe(), ...tally.problems].join("\n"));
console.log(`${tally.problems.length === 0 ? "Passed" : "Failed"}: ${repetition}`);
process.exitCode = tally.problems.length === 0 ? 0 : 1;
