/**
 * `npm run sim:soak`: hunts bugs with fresh seeds, from the smallest worlds to the largest. The property tests and the
 * models in their small world get half of the time, and the models on whole clusters and the simulator the other half.
 * It takes the options of `npm run sim`; `--seed`, `--for` and `--jobs` apply to all parts.
 *
 * No failure ends the soak. All are listed at its end, and only they make it fail. The rare conditions that never held
 * are listed too.
 */
import { spawnSync, type StdioOptions } from "node:child_process";
import { randomInt } from "node:crypto";
import { parseArgs } from "node:util";
import { ROOT } from "../runner/find.ts";
import { soakModels } from "./models.ts";
import { soakProperties } from "./properties.ts";
import { Turns } from "./turns.ts";

const WRONG_USAGE = 2;
/** The parts in their order, each with the share of the time that has passed at its end. */
const ENDS = { properties: 0.25, smallModels: 0.5, clusterModels: 0.65, simulator: 1 };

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

function runScript(script: string, args: readonly string[] = [], printsOnlyErrors = false): number {
  const stdio: StdioOptions = ["inherit", printsOnlyErrors ? "ignore" : "inherit", "inherit"];
  return spawnSync("npm", ["run", "--silent", script, "--", ...args], { cwd: ROOT, stdio }).status ?? 1;
}

// A single scenario or a replay is no soak of the other parts. The simulator explains a wrong option.
if (Number.isNaN(seconds) || words.some((word) => /^--(?:help|replay|scenario|seeds)\b/u.test(word)))
  process.exit(runScript("sim", ["soak", "--seed", String(values.seed), ...words]));

function simulate(forSeconds: number): { readonly command: string; readonly status: number } {
  const args = ["soak", ...words, "--seed", String(firstSeed), "--for", `${Math.ceil(forSeconds)}s`];
  return { command: `npm run sim -- ${args.join(" ")}`, status: runScript("sim", args, forSeconds === 0) };
}

const repetition = `npm run sim:soak -- ${[...words, "--seed", firstSeed].join(" ")}`;
console.log(repetition);
if (runScript("dist") !== 0) process.exit(1);
// The simulator runs last, but must refuse a wrong option at once.
if (simulate(0).status === WRONG_USAGE) process.exit(WRONG_USAGE);

const beganMs = performance.now();
const endMsOf = (part: keyof typeof ENDS): number => beganMs + 1000 * seconds * ENDS[part];
const turns = new Turns(firstSeed, jobs);
const summary = [
  ...(await soakProperties(turns, endMsOf("properties"))),
  ...(await soakModels(turns, "small", endMsOf("smallModels"))),
  ...(await soakModels(turns, "cluster", endMsOf("clusterModels"))),
];
const { command, status } = simulate(Math.max(1, (endMsOf("simulator") - performance.now()) / 1000));
if (status !== 0) turns.addFailure(command, "its violations are listed above");

const hasPassed = turns.failures.length === 0;
console.log([...summary, ...turns.failures, `${hasPassed ? "Passed" : "Failed"}: ${repetition}`].join("\n"));
process.exitCode = hasPassed ? 0 : 1;
