/**
 * Runs one attempt of a transaction as a two-phase commit, and answers the client. It runs on the leader of the
 * coordinator, which is the first group of the transaction. The other groups are the participants.
 *
 * 1. Prepare: it sends `reserve` to all participants in parallel. Each stores an intent and votes, or aborts.
 * 2. Decide: it submits `decide` to the coordinator's log, with the coordinator's own parts and the votes or the abort.
 *    Applying that command is the commit point.
 * 3. It answers the client without waiting for the participants to learn the decision. `CleanUp` delivers a commit to
 *    them. After an abort, the driver releases their intents itself.
 *
 * Invariants:
 * - An attempt commits only with the vote of every participant. If a participant does not answer, the attempt aborts,
 *   although that participant may still store an intent.
 * - `decide` carries the client's request id, even for an abort. So at most one attempt of a call commits, and a
 *   retried call gets the stored result (rule 32).
 * - The driver releases intents only if its `decide` can never commit. A timeout does not prove that (rule 33).
 * - The client is answered once.
 * - The driver has no durable state. If it dies, the clean-up finishes the attempt from what the logs contain.
 */
import type { Code, QuorateError } from "@quorate/base";
import type { Done } from "@quorate/log";
import {
  type Abort,
  type Attempt,
  type CommitRequest,
  earlierAbort,
  fitWrites,
  type GroupParts,
  type GroupWrites,
  mayPass,
  type PartResult,
  type RangesCommand,
  type RangesResult,
  rangesResults,
  readAbort,
  type Vote,
} from "@quorate/keyed";
import type { Reply } from "@quorate/machine";
import { must } from "@quorate/paxos";
import type { Bugs } from "../runtime/bugs.ts";
import { abortOf, type AttemptCalls } from "./attempt-calls.ts";
import type { CleanUp } from "./clean-up.ts";

const DUTY = "transaction driver";
/** The outcome of the call is unknown, because an earlier copy may have been applied. This copy was not. */
const NEVER_APPLIES: ReadonlySet<Code> = new Set<Code>(["SESSION_ENDED", "RELEASED"]);

export type Commit = Extract<CommitRequest, { kind: "commit" }>;

/** Submits a command to the coordinator once, under the client's request id (rule 32). */
export type Submit = (command: RangesCommand, done: Done<Reply>) => void;

export interface DriverContext {
  readonly bugs: Bugs;
  readonly calls: AttemptCalls;
  /** That of the coordinator. */
  readonly cleanUp: CleanUp;
  readonly submit: Submit;
  /** Gets "committed", or the cause of the abort. */
  readonly count: (outcome: string) => void;
}

/** What the participants have answered to `reserve`. */
interface Reservations {
  readonly votes: Vote[];
  readonly results: PartResult[];
  readonly writes: GroupWrites[];
  /** The groups that have an intent, or may get one. */
  readonly holders: number[];
  abort: Abort | null;
}

export class Driver {
  readonly #context: DriverContext;
  readonly #attempt: Attempt;
  readonly #commit: Commit;
  readonly #reservations: Reservations = { votes: [], results: [], writes: [], holders: [], abort: null };
  #isAnswered = false;

  constructor(context: DriverContext, attempt: Attempt, commit: Commit) {
    this.#context = context;
    this.#attempt = attempt;
    this.#commit = commit;
  }

  /** @param mayReserve - false if the attempt cannot commit anyway. */
  run(mayReserve: boolean, answer: Done<Reply>): void {
    const done: Done<Reply> = (error, reply) => {
      if (this.#isAnswered) return;
      this.#isAnswered = true;
      answer(error, reply);
    };
    this.#guard(done, () => this.#run(mayReserve, done));
  }

  /** After a bug, the client learns that the outcome is unknown, and the clean-up finishes the attempt. */
  #guard(done: Done<Reply>, work: () => unknown): void {
    this.#context.bugs.guard(DUTY, work, (error) => done(error, undefined as never));
  }

  #run(mayReserve: boolean, done: Done<Reply>): Promise<void> | void {
    const others = this.#commit.groups.slice(1);
    if (others.length > 0 && mayReserve)
      return Promise.all(others.map((each) => this.#reserve(each))).then(() => this.#decide(done));
    if (others.length > 0) this.#reservations.abort = { cause: "blocked", part: 0, reason: "" };
    this.#decide(done);
  }

  async #reserve({ group, parts }: GroupParts): Promise<void> {
    const attempt = this.#attempt;
    const reservations = this.#reservations;
    try {
      const result = await this.#context.calls.call(
        group,
        { kind: "reserve", attempt, claimant: this.#commit.claimant, parts },
        attempt.patienceMs,
      );
      must(result.kind === "reserved", "a group that does not abort an attempt reserves its parts");
      reservations.holders.push(group);
      reservations.votes.push({ group, revision: result.revision });
      reservations.results.push(...result.results);
      reservations.writes.push(...(result.writes ?? []));
    } catch (error) {
      const abort = abortOf(this.#context.bugs.triage(DUTY, error), group, parts[0]!.index);
      if (abort.cause === "silent") reservations.holders.push(group);
      reservations.abort = earlierAbort(reservations.abort, abort);
    }
  }

  /** An abort is submitted too, because an earlier copy of the call may have committed (rule 32). */
  #decide(done: Done<Reply>): void {
    const { votes, results, abort } = this.#reservations;
    const { groups, claimant } = this.#commit;
    must(abort !== null || votes.length === groups.length - 1, "a commit has the vote of every participant");
    const decide = {
      kind: "decide",
      attempt: this.#attempt,
      claimant,
      parts: groups[0]!.parts,
      votes,
      results: abort === null ? results : [],
      abort,
      ...(this.#reservations.writes.length > 0 ? { writes: fitWrites(this.#reservations.writes) } : {}),
    } as const;
    this.#context.submit(decide, (error, reply) => {
      if (error !== null) return this.#guard(done, () => this.#handleError(error, done));
      this.#context.bugs.guard(DUTY, () => this.#handleCommit(reply));
      done(null, reply);
    });
  }

  #handleCommit({ bytes, revision }: Reply): Promise<unknown> | void {
    const { calls, cleanUp, count } = this.#context;
    const { id } = this.#attempt;
    const participants = this.#reservations.holders;
    const commit = readCommit(bytes);
    // The stored result may be that of another driver for the same call (rule 32).
    if (commit?.id !== id) return calls.resolve(participants, id, 0).then(() => this.#unclaim());
    must(this.#reservations.abort === null, "an attempt that a participant has aborted does not commit");
    count("committed");
    if (participants.length > 0) return cleanUp.finishCommit({ id, revision, participants, writes: commit.writes });
  }

  #handleError(error: QuorateError, done: Done<Reply>): void {
    const { bugs, calls, count } = this.#context;
    // If `decide` may still be applied, only the coordinator can tell the participants (rule 33).
    if (error.outcome === "not-applied" || NEVER_APPLIES.has(error.code))
      bugs.guard(DUTY, () => calls.resolve(this.#reservations.holders, this.#attempt.id, 0));
    const abort = readAbort(error);
    if (abort === null) return done(error, undefined as never);
    count(abort.cause);
    if (!mayPass(abort)) this.#unclaim();
    done(null, abortReply(abort));
  }

  #unclaim(): void {
    const { claimant, groups } = this.#commit;
    if (claimant === null) return;
    for (const { group } of groups.slice(1))
      this.#context.bugs.guard(DUTY, () => this.#context.calls.tryCall(group, { kind: "unclaim", id: claimant.id }));
  }
}

/** The log stores an abort as a refusal, and the client gets it as a result. */
export function abortReply(abort: Abort): Reply {
  return { bytes: rangesResults.encode({ kind: "aborted", abort }), revision: 0, logTimeMs: 0 };
}

/** Returns a stored result if it is a commit; otherwise null. */
function readCommit(bytes: Uint8Array): Extract<RangesResult, { kind: "committed" }> | null {
  try {
    const result = rangesResults.decode(bytes);
    return result.kind === "committed" ? result : null;
  } catch {
    // The client has used the request id for a call to another machine.
    return null;
  }
}
