/**
 * `npm run sim:soak`: runs the simulator for three quarters of the time, and then the model tests on new programs.
 * It takes the options of `npm run sim`; `--seed` and `--for` also apply to the models.
 */
import { spawnSync } from "node:child_process";
import { relative } from "node:path";
import { parseArgs } from "node:util";
import { ROOT, testFilesNamed } from "../runner/find.ts";

const WRONG_USAGE = 2;
const MODEL_SHARE = 1 / 4;
/** The test runner stops a process after ten minutes, and shrinking needs time too. */
const TURN_SECONDS_MAX = 240;
/** Each turn uses consecutive seeds, but fewer than this. */
const SEEDS_PER_TURN = 1_000;

const words = process.argv.slice(2);
const options = { seed: { type: "string", default: "1" }, for: { type: "string", default: "1h" } } as const;
const { values } = parseArgs({ args: words, options, strict: false });
const [, count, unit = "s"] = /^(\d+)(s|m|h)$/u.exec(String(values.for)) ?? [];
const seconds = Number(count) * { s: 1, m: 60, h: 3_600 }[unit]!;
const firstSeed = Number(values.seed);

/** A failure does not end the soak: a short one misses rare conditions, and the models must still run. */
function runNpm(args: readonly string[], env = {}): void {
  const { status } = spawnSync("npm", args, { cwd: ROOT, stdio: "inherit", env: { ...process.env, ...env } });
  if (status === WRONG_USAGE) process.exit(status);
  if (status !== 0) process.exitCode = 1;
}

// The simulator explains a wrong option at once. A single scenario or a replay is no soak of the models.
if (Number.isNaN(seconds + firstSeed) || words.some((word) => /^--(?:help|replay|scenario|seeds)\b/u.test(word))) {
  runNpm(["run", "--silent", "sim", "--", "soak", ...words]);
  process.exit();
}

runNpm(["run", "--silent", "sim", "--", "soak", ...words, "--for", `${Math.ceil(seconds * (1 - MODEL_SHARE))}s`]);
const files = testFilesNamed("model").filter((file) => !file.includes("/harness/"));
const secondsPerFile = (seconds * MODEL_SHARE) / files.length;
const turns = Math.ceil(secondsPerFile / TURN_SECONDS_MAX);
for (let turn = 0; turn < turns; turn++)
  for (const file of files)
    runNpm(["test", "--silent", "--", relative(ROOT, file)], {
      MODEL_SEED: String(firstSeed + 1 + turn * SEEDS_PER_TURN),
      MODEL_SECONDS: String(secondsPerFile / turns),
    });
