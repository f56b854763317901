/**
 * Makes a failed run smaller, as long as the same check fails. A run costs far more than a case of fast-check, so the
 * steps that make runs cheaper come first:
 *
 * 1. It tries one node, and a short load without faults. It finds the aimed fault after which the run is doomed, and
 *    tries that one alone, near the start.
 * 2. It drops whole kinds of fault, then ever smaller groups of faults, and halves the load.
 * 3. It leaves out ever smaller groups of calls, unless `fc.commands` or servers make them.
 *    With a database, it does the same with the requests of the clients, so that fewer statements remain.
 * 4. It shrinks the drawn values, the latest first.
 *
 * It repeats steps 2 to 4 until nothing changes, or its CPU time is used up.
 */
import { reduceList } from "../../search/delta-debugging.ts";
import { durationMsOf } from "../faults/kinds/table.ts";
import { AFTERMATH_MS } from "../faults/load.ts";
import { LEFT_OUT } from "../clients/call-steps.ts";
import type { AimedFault, AnyOptions, ApplicationRun } from "../options.ts";
import type { RunOutcome } from "../run/run.ts";
import { wordsOf } from "./failure-kinds.ts";
import type { ShrinkBudget } from "./shrink-budget.ts";
import { COUNTED, COUNTED_IF_USED } from "../story/story.ts";

const SHORT_LOAD_MS = 1_000;
const MOVED_FAULTS_MAX = 3;
/** A smaller run that takes this much longer is stuck, as a client is that retries a call which was left out. */
const OVERTIME_MS = 8_000;
/** The same for a protocol that has failed before its invariants. Most of its smaller runs pass, and would last to their end. */
const PROTOCOL_OVERTIME_MS = 1_000;

export class Shrinker {
  #best: RunOutcome;
  readonly #options: AnyOptions;
  readonly #first: RunOutcome;
  readonly #budget: ShrinkBudget;
  readonly #mayGoOn: (best: RunOutcome) => boolean;

  constructor(options: AnyOptions, failed: RunOutcome, budget: ShrinkBudget, mayGoOn: (best: RunOutcome) => boolean) {
    this.#best = failed;
    this.#options = options;
    this.#first = failed;
    this.#budget = budget;
    this.#mayGoOn = mayGoOn;
  }

  async shrink(): Promise<RunOutcome> {
    await this.#tryShortRuns();
    for (let before = null; before !== this.#best && this.#hasTime;) {
      before = this.#best;
      await this.#reduce(
        () => this.#best.replay.faults,
        (faults) => ({ faults }),
      );
      await this.#dropKinds();
      await this.#reduce(
        () => this.#best.replay.aimed,
        (aimed) => ({ aimed }),
      );
      await this.#shortenLoad();
      await this.#tryOneNode({});
      if (mayLeaveOutCalls(this.#best))
        await this.#reduce(
          () => this.#best.story.sentCalls,
          (calls) => ({ calls }),
        );
      await this.#reduce(
        () => this.#best.story.sentRequests,
        (requests) => ({ requests }),
      );
      await this.#shrinkDraws();
    }
    return this.#best;
  }

  get #hasTime(): boolean {
    return this.#mayGoOn(this.#best);
  }

  async #tryShortRuns(): Promise<void> {
    const shortMs = Math.min(this.#best.replay.loadMs, SHORT_LOAD_MS);
    if (await this.#tryOneNode({ faults: [], aimed: [], loadMs: shortMs })) return;
    await this.#tryOneNode({ faults: [] });
    await this.#dropLastFaults();
    const { replay, aimedAtMs } = this.#best;
    for (const [index, fault] of [...replay.aimed.entries()].toReversed().slice(0, MOVED_FAULTS_MAX)) {
      const alone = (count: number, atMs: number): Promise<boolean> =>
        this.#adopt({ faults: [], aimed: [{ ...fault, count }], loadMs: Math.min(replay.loadMs, endOf(fault, atMs)) });
      if (await alone(Math.min(fault.count, 2), shortMs)) return;
      if (fault.count > 2 && (await alone(fault.count, aimedAtMs[index]!))) return;
    }
  }

  /** One node cannot differ from another, or survive the loss of its disk. */
  async #tryOneNode(change: Partial<ApplicationRun>): Promise<boolean> {
    const { faults } = { ...this.#best.replay, ...change };
    const isOfClients = ["U1", "X1", "X3"].includes(this.#first.violation!.invariant);
    return isOfClients && faults?.length === 0 && this.#best.config.nodes > 1 && this.#adopt({ ...change, nodes: 1 });
  }

  /** A binary search. It is reliable, because a run stays the same up to the first fault that is dropped. */
  async #dropLastFaults(): Promise<void> {
    const { replay, aimedAtMs, lastInvariant } = this.#best;
    for (let [tooFew, enough] = [0, replay.aimed.length]; enough - tooFew > 1 && lastInvariant >= 0;) {
      const aimed = replay.aimed.slice(0, Math.floor((tooFew + enough) / 2));
      const loadMs = Math.min(replay.loadMs, Math.max(...aimed.map((fault, index) => endOf(fault, aimedAtMs[index]!))));
      if (await this.#adopt({ aimed, loadMs })) enough = aimed.length;
      else tooFew = aimed.length;
    }
  }

  /** Tries each kind alone, and then all but that one. */
  async #dropKinds(): Promise<void> {
    for (const keepsIt of [true, false]) {
      for (const kind of new Set(this.#best.replay.aimed.map((fault) => fault.kind))) {
        const all = this.#best.replay.aimed;
        const aimed = all.filter((fault) => (fault.kind === kind) === keepsIt);
        // `#reduce` tries no fault at all, and drops single ones.
        if (aimed.length > 0 && aimed.length < all.length - 1) await this.#adopt({ aimed });
      }
    }
  }

  #reduce<T>(list: () => readonly T[], change: (kept: readonly T[]) => Partial<ApplicationRun>): Promise<void> {
    const tryWithout = (from: number, count: number): Promise<boolean> =>
      this.#adopt(change(list().toSpliced(from, count)));
    return reduceList({ list, tryWithout, isOver: () => !this.#hasTime });
  }

  async #shortenLoad(): Promise<void> {
    // Any other failure has ended its run by itself.
    if (this.#best.lastInvariant < 0) return;
    // Without time for any work, a check of liveness would fail for a correct protocol too.
    const leastMs = this.#options.processes === undefined ? 0 : SHORT_LOAD_MS;
    // Only recipes go on with their calls when those of the user are left out.
    if (
      this.#best.replay.calls !== null &&
      this.#best.story.counts.get(COUNTED.calls) === this.#best.story.sentCalls.length
    )
      return;
    for (let tooShortMs = leastMs; this.#best.replay.loadMs - tooShortMs > Math.max(50, tooShortMs / 8);) {
      const loadMs = Math.ceil((tooShortMs + this.#best.replay.loadMs) / 2);
      if (!(await this.#adopt({ loadMs }))) tooShortMs = loadMs;
    }
  }

  async #shrinkDraws(): Promise<void> {
    for (let index = this.#best.draws.length - 1; index >= 0; index--) {
      for (let child = 0; this.#hasTime; child++) {
        const draw = this.#best.draws[index];
        const path = draw?.isUsed === true ? draw.pathOfShrink(child) : undefined;
        if (draw === undefined || path === undefined) break;
        const { draws } = this.#best.replay;
        // Draws from different arbitraries can share an id, and must not undo each other's shrinking.
        if (path.split(":").length <= (draws?.[draw.id]?.split(":").length ?? 0)) break;
        if (await this.#adopt({ draws: { ...draws, [draw.id]: path } })) child = -1;
      }
    }
  }

  async #adopt(change: Partial<ApplicationRun>): Promise<boolean> {
    if (!this.#hasTime) return false;
    const isCutShort = this.#options.nodes === 0 && this.#best.lastInvariant < 0;
    const outcome = await this.#budget.run(
      { ...this.#best.replay, ...change },
      { limitMs: this.#best.simulatedMs + (isCutShort ? PROTOCOL_OVERTIME_MS : OVERTIME_MS) },
    );
    // Without its requests, a run may fail the same invariant for another reason, such as that no work was done.
    const isSame =
      signatureOf(outcome) === signatureOf(this.#first) &&
      (outcome.replay.requests === undefined ||
        wordingOf(outcome, this.#options) === wordingOf(this.#best, this.#options));
    if (isSame) this.#best = outcome;
    this.#budget.noteProgress(this.#best);
    return isSame;
  }
}

/**
 * A command whose call fails would break its model, and so hide the real failure. A server would still get its requests,
 * and fill the report with errors and retries.
 */
function mayLeaveOutCalls({ draws, story }: RunOutcome): boolean {
  return !draws.some(({ hasCommands }) => hasCommands) && !story.counts.has(COUNTED_IF_USED.connections);
}

/** A call that is left out can itself make a client throw or hang, which is another failure. */
export function isCausedByLeftOutCall({ violation, story }: RunOutcome): boolean {
  if (violation === null) return false;
  const isStuck = violation.invariant === "K1" && story.events.at(-1)?.kind === "left-out";
  return isStuck || violation.witness.includes(LEFT_OUT);
}

export function signatureOf(outcome: RunOutcome): string {
  const { violation, lastInvariant } = outcome;
  if (violation === null || isCausedByLeftOutCall(outcome)) return "";
  const { invariant, witness } = violation;
  return `${invariant} ${lastInvariant} ${invariant === "X1" ? witness.split(":")[0] : ""}`;
}

/** Returns the words of a violation without its values. All calls of `violated` have one signature, but may mean other bugs. */
export function wordingOf({ violation }: RunOutcome, options: AnyOptions): string {
  return wordsOf(violation!.witness, options);
}

function endOf(fault: AimedFault, atMs: number): number {
  return atMs + AFTERMATH_MS + durationMsOf(fault);
}
