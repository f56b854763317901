/**
 * Counts the votes of one comparison, after this replica has cast its own (log rules 16 and 27).
 *
 * 1. It polls the votes, and tells the standing of the replica what they say so far.
 * 2. A verdict is final once more than half of the running replicas share a digest, or the wait for the others is over.
 * 3. If it was the wait that ended, it goes on polling while the silent replicas run. Their votes change the verdict.
 *
 * Invariant: only time in which the cluster answers counts as the silence of a replica.
 */
import { forwardAbort, nextBackoffMs } from "@quorate/base";
import { pause } from "@quorate/client";
import type { Comparison } from "../shared/manifest.ts";
import type { ReplicaReport } from "../shared/roster.ts";
import type { StoreKeys } from "../shared/store-keys.ts";
import { countVotes, type Tally, type Verdict, verdictOf, type Vote, votesOf } from "../shared/votes.ts";
import { STALL_MS, waitMs } from "../shared/waits.ts";

const POLL_MS = { first: 10, max: 500 };

export interface Count extends Tally {
  readonly verdict: Verdict;
  /** The running replicas that have not voted, by their ids. */
  readonly silent: ReadonlyMap<string, ReplicaReport>;
  /** Whether a replica had passed the entry when it learned of the comparison. */
  readonly wasMissed: boolean;
}

export interface Ballot {
  readonly comparison: Comparison;
  readonly ownId: string;
  readonly ownVote: Vote & { readonly digest: string };
  /** The other running replicas, by their ids. */
  readonly voters: ReadonlyMap<string, ReplicaReport>;
  /** For how long they may stay silent. */
  readonly patienceMs: number;
  isAwaited(id: string, report: ReplicaReport): boolean;
  onCount(count: Count, isFinal: boolean): void;
}

export class BallotCount {
  readonly #keys: StoreKeys;
  #hurried = new AbortController();
  #waiters: (() => void)[] = [];

  constructor(keys: StoreKeys) {
    this.#keys = keys;
  }

  /** Resolves after a poll that begins from now on, or with `release`. */
  recount(): Promise<void> {
    this.#hurried.abort(null);
    return new Promise((resolve) => this.#waiters.push(resolve));
  }

  release(): void {
    for (const resolve of this.#waiters.splice(0)) resolve();
  }

  async run(ballot: Ballot): Promise<Count> {
    const { log, signal } = this.#keys;
    const { clock } = log.connection;
    let [silenceMs, lastPollMs] = [0, clock.nowMs()];
    for (let pauseMs = POLL_MS.first; ; pauseMs = nextBackoffMs(pauseMs, POLL_MS.max)) {
      const servedCount = this.#waiters.length;
      this.#hurried = new AbortController();
      const count = await this.#poll(ballot);
      silenceMs += Math.min(clock.nowMs() - lastPollMs, pauseMs + waitMs("reportGap"));
      lastPollMs = clock.nowMs();
      const isOver = silenceMs >= ballot.patienceMs || ![...count.silent].some((voter) => ballot.isAwaited(...voter));
      ballot.onCount(count, isOver || isBeyondChange(count));
      for (const resolve of this.#waiters.splice(0, servedCount)) resolve();
      if (isOver) return count;
      const disconnect = forwardAbort([signal], this.#hurried);
      await pause(clock, pauseMs, this.#hurried.signal);
      disconnect();
    }
  }

  /**
   * Follows `run`, for the replicas that lag or have a slow digest.
   *
   * @param mayStillVote - whether any of these replicas is worth another poll.
   */
  async *pollLateVotes(
    ballot: Ballot,
    final: Count,
    mayStillVote: (ids: readonly string[]) => Promise<boolean>,
  ): AsyncGenerator<Count, void, undefined> {
    const keys = this.#keys;
    const { clock } = keys.log.connection;
    const endMs = clock.nowMs() + STALL_MS;
    for (let count = final, isOpen = true; isOpen && count.silent.size > 0 && !isBeyondChange(count);) {
      await keys.pause(waitMs("reportGap"));
      // A replica may vote and then close, so one more poll follows.
      isOpen = clock.nowMs() < endMs && (await mayStillVote([...count.silent.keys()]));
      const silentCount = count.silent.size;
      count = await this.#poll(ballot);
      if (count.silent.size < silentCount) yield count;
    }
  }

  async #poll({ comparison, ownId, ownVote, voters }: Ballot): Promise<Count> {
    const votes = await this.#keys.list<Vote>(votesOf(comparison));
    // A replica that may only read has not stored its vote.
    votes.set(ownId, ownVote);
    const tally = countVotes(votes.values(), ownVote.digest);
    return {
      ...tally,
      verdict: verdictOf(tally, ownVote),
      silent: new Map([...voters].filter(([id]) => !votes.has(id))),
      wasMissed: [...votes.values()].some(({ digest }) => digest === null),
    };
  }
}

/** Whether the verdict stands, however the silent replicas vote. */
function isBeyondChange({ agreeing, differing, silent }: Count): boolean {
  const votes = [...agreeing, ...differing];
  const countOf = (shared: string | null): number => votes.filter(({ digest }) => digest === shared).length;
  return votes.some(({ digest }) => 2 * countOf(digest) > votes.length + silent.size);
}
