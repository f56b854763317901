/**
 * `npm run sim:soak`: hunts bugs with fresh seeds, from the smallest worlds to the largest. Each part first meets its quota,
 * which `--programs` sets, and then uses what is left of its share of `--for`. `--seed` and `--jobs` apply to all parts too, and the
 * other options go to `npm run sim`.
 *
 * No failure ends the soak. All are listed at its end, violations of safety apart from missed bounds of time, and only they
 * make it fail. The rare conditions that never held are listed too.
 */
import { spawnSync, type StdioOptions } from "node:child_process";
import { describeFindings } from "../../sim/src/campaign/findings.ts";
import { ROOT } from "../runner/find.ts";
import { findModels } from "./find-models.ts";
import { soakModels } from "./models.ts";
import { planSoak } from "./plan.ts";
import { soakProperties } from "./properties.ts";
import { soakSimulator } from "./simulator.ts";
import { Turns } from "./turns.ts";

const WRONG_USAGE = 2;
/** The parts in their order, each with the share of the time that has passed at its end. */
const ENDS = { properties: 0.25, smallModels: 0.5, clusterModels: 0.65, simulator: 1 };

const words = process.argv.slice(2);
const plan = planSoak(words);
if (typeof plan === "string") {
  console.error(plan);
  process.exit(WRONG_USAGE);
}
const { firstSeed, jobs, seconds, quotas, simulatorWords } = plan;

function runScript(script: string, args: readonly string[] = [], printsOnlyErrors = false): number {
  const stdio: StdioOptions = ["inherit", printsOnlyErrors ? "ignore" : "inherit", "inherit"];
  return spawnSync("npm", ["run", "--silent", script, "--", ...args], { cwd: ROOT, stdio }).status ?? 1;
}

// A single scenario or a replay is no soak of the other parts.
if (words.some((word) => /^--(?:help|replay|scenario|seeds)\b/u.test(word)))
  process.exit(runScript("sim", ["soak", "--seed", String(firstSeed), ...words]));

const turns = new Turns(firstSeed, jobs);
const simulatorArgs = (seed: number): string[] => ["soak", ...simulatorWords, "--seed", String(seed)];

function simulate(seed: number, ...limit: string[]): void {
  soakSimulator(turns, [...simulatorArgs(seed), ...limit], (args) => runScript("sim", args));
}

const seedWords = words.some((word) => /^--seed\b/u.test(word)) ? [] : ["--seed", firstSeed];
const repetition = `npm run sim:soak -- ${[...words, ...seedWords].join(" ")}`;
console.log(repetition);
if (runScript("dist") !== 0) process.exit(1);
// The simulator runs last, but must refuse a wrong option at once.
if (runScript("sim", [...simulatorArgs(firstSeed), "--for", "0s"], true) === WRONG_USAGE) process.exit(WRONG_USAGE);

const models = await findModels();
const beganMs = performance.now();
const endMsOf = (part: keyof typeof ENDS): number => beganMs + 1000 * seconds * ENDS[part];
const summary = [
  ...(await soakProperties(turns, quotas.properties, endMsOf("properties"))),
  ...(await soakModels(turns, models, "small", quotas.smallModels, endMsOf("smallModels"))),
  ...(await soakModels(turns, models, "cluster", quotas.clusterModels, endMsOf("clusterModels"))),
];
simulate(firstSeed, "--seeds", String(quotas.simulator));
const secondsLeft = Math.ceil((endMsOf("simulator") - performance.now()) / 1000);
if (secondsLeft > 0) simulate(firstSeed + quotas.simulator, "--for", `${secondsLeft}s`);

const hasPassed = turns.failures.length === 0;
console.log(
  [...summary, ...describeFindings(turns.failures), `${hasPassed ? "Passed" : "Failed"}: ${repetition}`].join("\n"),
);
process.exitCode = hasPassed ? 0 : 1;
