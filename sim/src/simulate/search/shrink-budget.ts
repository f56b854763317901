/** Meters the runs that shrink one failure, and prints their progress. */
import type { AnyOptions, ApplicationRun } from "../options.ts";
import { cpuSeconds, printToStderr } from "../platform/real-process.ts";
import type { RunExtras, RunOutcome } from "../run/run.ts";
import { runSaved } from "./run-saved.ts";

const SHRINK_SECONDS = 15;
const PROGRESS_SECONDS = 3;
/** Setting up a run costs as much as this many events. */
export const SETUP_EVENTS = 300;

/** What a search that goes on after a failure adds to `shrinkSeconds`. */
export interface ShrinkLimits {
  /** Whether a run has the failure that is being shrunk. Any other counts as a pass. */
  isAlike(outcome: RunOutcome): boolean;
  /** Asked after each run. */
  mayGoOn(): boolean;
}

export class ShrinkBudget {
  /** The work so far, in a unit that is the same on all machines. */
  events = 0;
  readonly #options: AnyOptions;
  readonly #first: RunOutcome;
  readonly #limits: ShrinkLimits | undefined;
  readonly #print: (text: string) => void;
  readonly #beganSeconds = cpuSeconds();
  #smallest: RunOutcome;
  #progressSeconds = cpuSeconds() + PROGRESS_SECONDS;
  #runs = 0;
  #isStopped = false;

  constructor(options: AnyOptions, failed: RunOutcome, limits?: ShrinkLimits) {
    this.#limits = limits;
    this.#options = options;
    this.#first = failed;
    this.#smallest = failed;
    this.#print = options.print ?? printToStderr;
  }

  get usedShare(): number {
    const { shrinkSeconds = SHRINK_SECONDS } = this.#options;
    return shrinkSeconds === 0 ? 1 : (cpuSeconds() - this.#beganSeconds) / shrinkSeconds;
  }

  hasTime(untilShare: number): boolean {
    return !this.#isStopped && this.usedShare < Math.min(1, untilShare);
  }

  async run(run: ApplicationRun, extras?: RunExtras): Promise<RunOutcome> {
    const outcome = await runSaved(this.#options, run, extras);
    this.#runs += 1;
    this.events += SETUP_EVENTS + outcome.events;
    if (cpuSeconds() >= this.#progressSeconds) {
      const gains = listGains(this.#first, this.#smallest).join(", ");
      this.#progressSeconds = cpuSeconds() + PROGRESS_SECONDS;
      this.#print(`simulate: shrinking the failure of seed ${run.seed}, run ${this.#runs} (${gains})`);
    }
    this.#isStopped ||= this.#limits?.mayGoOn() === false;
    return outcome.violation !== null && this.#limits?.isAlike(outcome) === false
      ? { ...outcome, violation: null }
      : outcome;
  }

  noteProgress(shrunk: RunOutcome): void {
    if (countFaults(shrunk) <= countFaults(this.#smallest)) this.#smallest = shrunk;
  }

  tellIfUsedUp(best: RunOutcome): void {
    if (this.hasTime(1) || this.#runs === 0) return;
    const gains = listGains(this.#first, best).join(", ");
    this.#print(`simulate: shrinking has used up its time (${gains}). The option shrinkSeconds gives it more.`);
  }
}

/** Counts the faults that shrinking can drop, which excludes scripted ones and deploys. */
export function countFaults({ replay }: RunOutcome): number {
  return replay.faults.length + replay.aimed.length;
}

/** Such as `faults: 12 → 1`. */
export function listGains(first: RunOutcome, best: RunOutcome): readonly string[] {
  const count = (wanted: string, { story }: RunOutcome): number =>
    story.events.filter(({ kind }) => kind === wanted).length;
  return ["fault", "call"].map((kind) => `${kind}s: ${count(kind, first)} → ${count(kind, best)}`);
}
