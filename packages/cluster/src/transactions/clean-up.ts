import type { Clock } from "@quorate/base";
import type { Replica } from "@quorate/log";
import {
  type Attempt,
  decodeReport,
  type KeptOutcome,
  PARTS_MAX,
  RANGES_MACHINE,
  rangesQueries,
  type RangesReport,
} from "@quorate/machine";
import { must } from "@quorate/paxos";
import type { Bugs } from "../runtime/bugs.ts";
import { waitForStandby } from "../standby/wait-for-standby.ts";
import type { AttemptCalls } from "./attempt-calls.ts";
import type { Releases } from "./releases.ts";

const CHECK_MS = 200;
/** The driver of a commit gets this long to resolve it. */
const OUTCOME_PATIENCE_MS = 1_000;
const UNFINISHED_QUERY = rangesQueries.encode({ kind: "unfinished", limit: PARTS_MAX });

export interface CleanUpContext {
  readonly clock: Clock;
  readonly bugs: Bugs;
  readonly calls: AttemptCalls;
  readonly releases: Releases;
  readonly findReplica: (group: number) => Replica | undefined;
  /** Called for each attempt that is finished here instead of by its driver. */
  readonly onRecovered: () => void;
}

/**
 * Lets the leader of each group finish the attempts whose drivers have stopped. It has a timer only
 * while a replica has intents, outcomes, or something to release.
 */
export class CleanUp {
  readonly #context: CleanUpContext;
  readonly #flagged = new Set<number>();
  /** By group and attempt. Followers keep these too, so that a new leader need not wait again. */
  readonly #firstSeenMs = new Map<number, ReadonlyMap<string, number>>();
  readonly #running = new Set<string>();
  /** The commits that all participants have resolved, by coordinator. */
  readonly #resolved = new Map<number, string[]>();
  /** By group: why the last try to finish an attempt failed. */
  readonly #problems = new Map<number, string>();
  #cancelTimer: (() => void) | null = null;
  #isClosed = false;

  constructor(context: CleanUpContext) {
    this.#context = context;
  }

  /** Why an attempt stays unfinished in a group that this node leads; empty if none does. */
  get problem(): string {
    const [problem = ""] = this.#problems.values();
    return problem;
  }

  flag(group: number): void {
    this.#flagged.add(group);
    if (!this.#isClosed) this.#cancelTimer ??= this.#context.clock.after(CHECK_MS, () => this.#check());
  }

  /** Resolves a commit. Only then may its coordinator forget it (rule 36). Returns whether all have resolved. */
  async finishCommit(coordinator: number, { id, revision, participants, writes }: KeptOutcome): Promise<boolean> {
    must(revision > 0, "a commit has a revision, because participants take 0 for an abort");
    const replica = this.#context.findReplica(coordinator);
    if (replica?.state().standby) await new Promise((done) => waitForStandby(this.#context.clock, replica, done));
    if (!(await this.#context.calls.resolve(participants, id, revision, writes))) return false;
    if (!this.#resolved.has(coordinator)) this.#resolved.set(coordinator, []);
    this.#resolved.get(coordinator)!.push(id);
    this.flag(coordinator);
    return true;
  }

  /** Asks the coordinator for the outcome, and passes it on (rule 35). Returns null without an answer. */
  async inquire(attempt: Attempt, participants: readonly number[]): Promise<number | null> {
    const { calls } = this.#context;
    const verdict = await calls.tryCall(attempt.coordinator, { kind: "inquire", attempt });
    if (verdict?.kind !== "verdict") return null;
    await calls.resolve(participants, attempt.id, verdict.committedAt, verdict.writes);
    return verdict.committedAt;
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelTimer?.();
  }

  #check(): void {
    this.#cancelTimer = null;
    const { calls } = this.#context;
    for (const [group, ids] of this.#resolved) {
      while (ids.length > 0) {
        const forget = { kind: "forget", ids: ids.splice(0, PARTS_MAX) } as const;
        this.#guard(group, () => calls.tryCall(group, forget));
      }
    }
    const groups = [...this.#flagged];
    this.#flagged.clear();
    for (const group of groups) this.#guard(group, () => this.#checkGroup(group));
  }

  #guard(group: number, work: () => unknown): void {
    this.#context.bugs.guard("clean-up", work, ({ message }) => {
      this.#problems.set(group, message);
      this.flag(group);
    });
  }

  #checkGroup(group: number): void {
    const replica = this.#context.findReplica(group);
    if (replica === undefined) this.#firstSeenMs.delete(group);
    if (replica === undefined || replica.state().openBallot === 0) this.#problems.delete(group);
    replica?.read("stale", 0, RANGES_MACHINE, UNFINISHED_QUERY, (error, reply) => {
      if (error === null) this.#guard(group, () => this.#finishOld(replica, decodeReport("unfinished", reply.bytes)));
      else if (replica.state().error === null && replica.state().versions.has(RANGES_MACHINE)) this.flag(group);
    });
  }

  #finishOld(replica: Replica, unfinished: Extract<RangesReport, { kind: "unfinished" }>): void {
    const { intents, outcomes, releasable, keptSlices } = unfinished;
    const { group } = replica;
    const nowMs = this.#context.clock.nowMs();
    const ids = [...intents.map(({ attempt }) => attempt.id), ...outcomes.map(({ id }) => id)];
    const seenMs = new Map(ids.map((id) => [id, this.#firstSeenMs.get(group)?.get(id) ?? nowMs]));
    this.#firstSeenMs.set(group, seenMs);
    if (ids.length === 0) this.#problems.delete(group);
    const mayRelease = releasable !== null || keptSlices.length > 0;
    if (ids.length === 0 && !mayRelease) return;
    this.flag(group);
    if (replica.state().openBallot === 0) return;
    if (mayRelease) this.#guard(group, () => this.#context.releases.tryRound(group, releasable, keptSlices));
    const finish = (id: string, patienceMs: number, run: () => Promise<boolean>): void => {
      const name = `${group} ${id}`;
      if (nowMs - seenMs.get(id)! < patienceMs || this.#running.has(name)) return;
      this.#running.add(name);
      this.#guard(group, async () => {
        if (await run().finally(() => this.#running.delete(name))) {
          this.#problems.delete(group);
          return this.#context.onRecovered();
        }
        this.#problems.set(
          group,
          `group ${group} cannot finish attempt ${id}, because one of its groups does not answer`,
        );
        // The next check drops the problem if somebody else has finished the attempt meanwhile.
        this.flag(group);
      });
    };
    for (const { attempt } of intents)
      finish(attempt.id, attempt.patienceMs, async () => (await this.inquire(attempt, [group])) !== null);
    for (const outcome of outcomes) finish(outcome.id, OUTCOME_PATIENCE_MS, () => this.finishCommit(group, outcome));
  }
}
