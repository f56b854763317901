/** Runs the turns of a soak, and collects their failures. A turn is one `npm test` with a seed of its own. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import type { Finding } from "../../sim/src/campaign/findings.ts";
import { ROOT } from "../runner/find.ts";

/** A turn of a model uses consecutive seeds, but fewer than this. */
const SEEDS_PER_TURN = 100_000;

export type Variables = Readonly<Record<string, string>>;

interface TurnResult {
  readonly command: string;
  readonly hasPassed: boolean;
}

export class Turns {
  /** The number of turns that run at a time. */
  readonly jobs: number;
  readonly firstSeed: number;
  readonly failures: Finding[] = [];
  #nextSeed: number;

  constructor(firstSeed: number, jobs: number) {
    this.jobs = jobs;
    this.firstSeed = firstSeed;
    this.#nextSeed = firstSeed;
  }

  addFailure(command: string, what: string, kind: Finding["kind"] = "other"): void {
    this.failures.push({ kind, what, command });
  }

  /** Calls `work` once for each job, and waits for all. */
  async onEachJob(work: () => Promise<void>): Promise<void> {
    await Promise.all(Array.from({ length: this.jobs }, work));
  }

  /**
   * Prints the command that repeats the turn, and the output only if it fails.
   *
   * @param unlisted - variables that a repetition does not need.
   */
  async run(args: readonly string[], settings: Variables = {}, unlisted: Variables = {}): Promise<TurnResult> {
    const variables = { QUORATE_SEED: String(this.#nextSeed), ...settings };
    this.#nextSeed = (this.#nextSeed + SEEDS_PER_TURN) % 2 ** 31;
    const assignments = Object.entries(variables).map(([name, value]) => `${name}=${value}`);
    const command = [...assignments, "npm test --", ...args].join(" ");
    console.log(command);
    // With `--times`, the runner makes no source maps, which would take seconds of each turn.
    const runner = ["--import", "tsx", "test/run.ts", "--no-build", "--again", "--times", "--jobs", "1"];
    const child = spawn(process.execPath, [...runner, ...args], {
      cwd: ROOT,
      env: { ...process.env, ...variables, ...unlisted },
      stdio: ["ignore", "pipe", "inherit"],
    });
    const [output, [status]] = await Promise.all([text(child.stdout), once(child, "close")]);
    if (status !== 0) console.log(output);
    return { command, hasPassed: status === 0 };
  }
}
