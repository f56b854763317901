/** Runs all static checks. Exits with code 1 if one of them has failed. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { GO_SETTINGS } from "../go-settings.ts";

/**
 * The npm scripts to run. The lists run side by side, and the scripts of a list one after the other.
 * `typecheck` and `publint` write the same files, so they must be in the same list.
 */
const SCRIPTS = [["format:check"], ["lint", "typecheck", "knip", "publint"]] as const;

/** Runs an npm script, then prints its output. Returns whether it was successful. */
async function run(script: string): Promise<boolean> {
  const env = { ...GO_SETTINGS, ...process.env };
  const child = spawn("npm", ["run", "--silent", script], { env, stdio: ["ignore", "pipe", "pipe"] });
  const [stdout, stderr, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, "close")]);
  process.stdout.write(stdout);
  process.stderr.write(stderr);
  if (code !== 0) console.error(`npm run ${script}: failed`);
  return code === 0;
}

async function runInOrder(scripts: readonly string[]): Promise<boolean> {
  const successes: boolean[] = [];
  for (const script of scripts) successes.push(await run(script));
  return !successes.includes(false);
}

const successes = await Promise.all(SCRIPTS.map(runInOrder));
if (successes.includes(false)) process.exitCode = 1;
