import { QuorateError } from "@quorate/base";
import type { Replica } from "@quorate/log";
import { type KeptOutcome, PARTS_MAX, RANGES_MACHINE } from "@quorate/keyed";
import { must } from "@quorate/paxos";
import { type Duty, IDLE } from "../runtime/duty.ts";
import type { NodeContext } from "../runtime/node-context.ts";
import { queryLocally } from "../runtime/read-locally.ts";
import { waitForStandby } from "../standby/wait-for-standby.ts";
import type { AttemptCalls } from "./attempt-calls.ts";
import type { Releases } from "./releases.ts";

const CHECK_MS = 200;
/** The driver of a commit gets this long to resolve it. */
const OUTCOME_PATIENCE_MS = 1_000;

export interface CleanUpContext extends NodeContext {
  readonly calls: AttemptCalls;
  readonly releases: Releases;
  /** Called for each attempt that is finished here instead of by its driver. */
  readonly onRecovered: () => void;
}

/**
 * Lets the leader of one group finish the attempts whose drivers have stopped. It has a timer only
 * while its replica has intents, outcomes, or something to release.
 */
export class CleanUp {
  /** Must be started when the replica has something to clean up. */
  readonly duty: Duty;
  readonly replica: Replica;
  readonly #context: CleanUpContext;
  /** By attempt. Followers keep these too, so that a new leader need not wait again. */
  #firstSeenMs: ReadonlyMap<string, number> = new Map();
  /** The commits that all participants have resolved. */
  readonly #resolved: string[] = [];

  constructor(context: CleanUpContext, replica: Replica) {
    this.#context = context;
    this.replica = replica;
    this.duty = context.duty("clean-up", { round: () => this.#round(), wakeMs: CHECK_MS });
  }

  /** Resolves a commit. Only then may its coordinator forget it (rule 36). Returns whether all have resolved. */
  async finishCommit({ id, revision, participants, writes }: KeptOutcome): Promise<boolean> {
    must(revision > 0, "a commit has a revision, because participants take 0 for an abort");
    if (this.replica.state().standby)
      await new Promise((done) => waitForStandby(this.#context.clock, this.replica, done));
    if (!(await this.#context.calls.resolve(participants, id, revision, writes))) return false;
    this.#resolved.push(id);
    this.duty.start();
    return true;
  }

  async #round(): Promise<number> {
    const { clock, calls, releases } = this.#context;
    const { replica, duty } = this;
    const { group, error, versions } = replica.state();
    if (error !== null || !versions.has(RANGES_MACHINE)) return IDLE;
    while (this.#resolved.length > 0) {
      const ids = this.#resolved.splice(0, PARTS_MAX);
      duty.spawn(`forget ${ids[0]!}`, () => calls.tryCall(group, { kind: "forget", ids }));
    }
    const { intents, outcomes, releasable, keptSlices } = await queryLocally(replica, {
      kind: "unfinished",
      limit: PARTS_MAX,
    });
    const nowMs = clock.nowMs();
    const ids = [...intents.map(({ attempt }) => attempt.id), ...outcomes.map(({ id }) => id)];
    this.#firstSeenMs = new Map(ids.map((id) => [id, this.#firstSeenMs.get(id) ?? nowMs]));
    const mayRelease = releasable !== null || keptSlices.length > 0;
    if (ids.length === 0 && !mayRelease) return IDLE;
    if (replica.state().openBallot === 0) return CHECK_MS;
    if (mayRelease) duty.spawn("release", () => releases.tryRound(group, releasable, keptSlices));
    for (const { attempt } of intents)
      this.#finishAfter(attempt.patienceMs, attempt.id, async () => (await calls.inquire(attempt, [group])) !== null);
    for (const outcome of outcomes)
      this.#finishAfter(OUTCOME_PATIENCE_MS, outcome.id, () => this.finishCommit(outcome));
    return CHECK_MS;
  }

  #finishAfter(patienceMs: number, id: string, finish: () => Promise<boolean>): void {
    if (this.#context.clock.nowMs() - this.#firstSeenMs.get(id)! < patienceMs) return;
    this.duty.spawn(`finish ${id}`, async () => {
      if (await finish()) return this.#context.onRecovered();
      const why = `group ${this.replica.group} cannot finish attempt ${id}, because one of its groups does not answer`;
      throw new QuorateError("NO_LEADER", why, { outcome: "unknown" });
    });
  }
}
