/**
 * Compares one replica with the others (log rules 16 and 17). For a snapshot, its writer takes these steps:
 *
 * 1. It announces a comparison at an entry that no replica has passed yet. If the log stops short of it, it announces another.
 * 2. Each replica ends a batch at that entry, and votes with its digest. The writer also captures its snapshot there.
 * 3. Each voter waits a few seconds for the other running replicas, and counts the votes.
 *
 * `compare` appends a marker in place of step 1. A snapshot does not, because other readers of the log would see it.
 *
 * Invariants:
 * - A snapshot is approved only if its digest has a majority, and during a dispute only if a second replica shares it.
 * - No replica pauses `apply` to wait for another one.
 */
import { pause } from "@quorate/client";
import type { Place } from "../../logs/entries.ts";
import type { Capture, GuardedStore } from "../local/guarded-store.ts";
import type { ReplicaState } from "../local/replica-state.ts";
import type { ComparisonAge, Standing, Trial } from "../local/standing.ts";
import type { Stops } from "../local/stops.ts";
import { KEY } from "../shared/key-names.ts";
import type { Comparison, Snapshot } from "../shared/manifest.ts";
import { listReports, type ReplicaReport } from "../shared/roster.ts";
import type { StoreKeys } from "../shared/store-keys.ts";
import type { StoreComparison } from "../shared/store-types.ts";
import {
  countVotes,
  fingerprintOf,
  openDispute,
  readDispute,
  settleDispute,
  type Tally,
  versionOf,
  type Vote,
  votesOf,
} from "../shared/votes.ts";
import { DAY_MS, STALL_MS, waitMs } from "../shared/waits.ts";
import { type Ballot, BallotCount, type Count } from "./ballot-count.ts";

export const AUDIT_ID_PREFIX = "audit-";
const MARKER_ID_PREFIX = "marker-";
/** The growth of the log is measured for this long, and a comparison lies ten times as far ahead. */
const SAMPLE_MS = 50;
const LEAD_FACTOR = 10;
/** Then the writer warns. */
const MISSED_COMPARISONS_MAX = 5;
/** The comparisons whose late votes are polled at a time. */
const LATE_COUNTS_MAX = 4;

/** A capture, and the verdict on it. That is null if the other replicas have missed the comparison. */
export interface Candidate extends Capture {
  readonly verdict: Promise<Pick<Snapshot, "digest" | "ballot"> | null>;
}

/** The comparison at a marker. */
export interface MarkerComparison {
  readonly index: number;
  /** What is known so far; null before this replica has voted. */
  readonly found: { latest: StoreComparison | null };
  readonly done: Promise<unknown>;
}

export interface ComparerParts {
  readonly keys: StoreKeys;
  readonly store: GuardedStore<never, unknown>;
  readonly state: ReplicaState;
  readonly standing: Standing;
  readonly stops: Stops;
  /** That of this replica's report. */
  readonly id: string;
  readonly isReadOnly: () => boolean;
  readonly warn: (what: string) => void;
  readonly warnOfWrite: (what: string, error: unknown) => void;
}

export class Comparer {
  readonly #parts: ComparerParts;
  /** The comparisons in which this replica has voted, and whose verdict is open. */
  readonly #openCounts = new Set<BallotCount>();
  /** The ids and indexes of the replicas that gave no vote last time. They may be dead, so only progress earns them a wait. */
  #silent = new Set<string>();
  /** The trials whose wait is over, and whose late votes are polled. The oldest comes first. */
  readonly #lateTrials = new Set<Trial>();
  #heardId = "";
  #lastStop = { index: 0, cancel: (): void => undefined };
  #missedComparisons = 0;

  constructor(parts: ComparerParts) {
    this.#parts = parts;
  }

  get hasOpenCount(): boolean {
    return this.#openCounts.size > 0;
  }

  /** Resolves when the standing reflects all votes that are stored now. Another replica may already have reported them. */
  async recount(): Promise<void> {
    await Promise.all([...this.#openCounts].map((count) => count.recount()));
  }

  /** These replicas seem dead, so the next comparison need not await them again. */
  noteSilent(reports: Iterable<readonly [id: string, ReplicaReport]>): void {
    for (const [id, { index }] of reports) this.#silent.add(`${id} ${index}`);
  }

  /** The silent replicas may only have missed the order, so the next comparison awaits them again. */
  forgetSilent(): void {
    this.#silent.clear();
  }

  /** Tells the others that this replica runs, but has passed the entry. */
  abstain(comparison: Comparison): void {
    this.#inBackground(this.#cast(comparison, { owner: this.#parts.keys.log.connection.owner, digest: null }));
  }

  hear(comparison: Comparison, age: ComparisonAge): void {
    const { store, stops, id } = this.#parts;
    if (!store.hasDigest || comparison.id === this.#heardId || comparison.id.startsWith(id)) return;
    this.#heardId = comparison.id;
    // The log has stopped short of a higher comparison. A lower one still needs the late vote of a replica that lags.
    if (this.#lastStop.index >= comparison.index) this.#lastStop.cancel();
    if (age !== "new" && comparison.index <= stops.passed) return;
    const cancel = stops.add(comparison.index, (end) => {
      if (end === "met") this.#inBackground(this.vote(comparison, store.digest(), age));
      if (end === "passed") this.abstain(comparison);
    });
    this.#lastStop = { index: comparison.index, cancel };
  }

  /** The digest takes its turn at once, so it precedes the next batch. */
  compareAt(marker: Place, age: ComparisonAge): MarkerComparison {
    const { store, warn } = this.#parts;
    const found: MarkerComparison["found"] = { latest: null };
    const comparison = { index: marker.index, id: MARKER_ID_PREFIX + marker.revision! };
    const digest = store.digest();
    const counting = age === "new" ? this.vote(comparison, digest, age, found) : this.review(comparison, digest, age);
    const done = counting.then(({ isUpheld, isOutvoted }) => {
      // The repair of an outvoted replica has its own warning.
      if (!isUpheld && !isOutvoted)
        warn(`differs from another one at entry ${marker.index}. Check that "apply" is deterministic.`);
    });
    this.#inBackground(done);
    return { index: marker.index, found, done };
  }

  /** Captures a snapshot at an entry at which the other replicas take their digests. Returns null if this one lags, or is outvoted. */
  async capture(): Promise<Candidate | null> {
    const { keys, store, standing, id } = this.#parts;
    if (!store.hasDigest) return { ...(await store.capture()), verdict: Promise.resolve({}) };
    for (let extraLead = 0; (await this.listVoters()).size > 0 && !standing.isOutvoted;) {
      const comparison = { index: (await this.predictEnd()) + extraLead, id: id + keys.log.connection.newId() };
      await keys.write(KEY.compareOrder, comparison, STALL_MS);
      const capture = await this.#captureAt(comparison.index);
      if (capture === "lags") return null;
      if (typeof capture === "object") return { ...capture, verdict: this.#judge(comparison, capture.digest!) };
      extraLead = capture === "passed" ? 2 * extraLead + 1 : 0;
    }
    // An outvoted replica meets no entry, and its repair needs another one to become the writer.
    if (standing.isOutvoted) return null;
    const capture = await store.capture();
    return { ...capture, verdict: this.#judge(null, capture.digest!) };
  }

  /** Returns whether the store, which has just loaded `snapshot`, has the digest of its writer. */
  async agreesWith({ digest }: Snapshot): Promise<boolean> {
    const { store } = this.#parts;
    if (digest === undefined || !store.hasDigest || versionOf(digest) !== store.digestVersion) return true;
    return fingerprintOf(await store.digest(), store.digestVersion) === digest;
  }

  /** Returns an entry that this replica will reach, and that the others are unlikely to have passed. */
  async predictEnd(): Promise<number> {
    const { keys, state, stops } = this.#parts;
    if (state.current === "awaiting-snapshot") return stops.passed;
    const before = await keys.persist((options) => keys.log.end(options));
    await keys.pause(SAMPLE_MS);
    const { index } = await keys.persist((options) => keys.log.end(options));
    return index + LEAD_FACTOR * Math.max(0, index - before.index);
  }

  /** `short`: the log or this replica stops before the entry. `lags`: this replica must leave the snapshot to a quicker one. */
  async #captureAt(index: number): Promise<Capture | "passed" | "short" | "lags"> {
    const { keys, store, state, stops } = this.#parts;
    const { clock } = keys.log.connection;
    const endMs = clock.nowMs() + waitMs("capture");
    const reached = new AbortController();
    let capturing = null as Promise<Capture | null> | null;
    let isWanted = true;
    const begin = (): boolean => {
      reached.abort();
      return isWanted;
    };
    const cancel = stops.add(index, (end) => {
      // The store may still be applying its last batch, or fail at it.
      if (end === "met") (capturing = store.captureIf(begin)).catch(() => reached.abort());
      else reached.abort();
    });
    try {
      for (;;) {
        await pause(clock, 2 * LEAD_FACTOR * SAMPLE_MS, reached.signal);
        const end = reached.signal.aborted ? null : await keys.persist((options) => keys.log.end(options));
        if (reached.signal.aborted) return (await capturing) ?? "passed";
        if (end!.index < index || state.current === "awaiting-snapshot") return "short";
        if (clock.nowMs() >= endMs) return "lags";
      }
    } catch (error) {
      if (reached.signal.aborted) await (await capturing)?.discard();
      throw error;
    } finally {
      isWanted = false;
      cancel();
    }
  }

  /** @param comparison - null if no other replica runs. */
  async #judge(comparison: Comparison | null, taking: Promise<string>): Promise<Awaited<Candidate["verdict"]>> {
    const { keys, store } = this.#parts;
    const tally = comparison === null ? null : await this.vote(comparison, taking, "new");
    const digest = fingerprintOf(await taking, store.digestVersion);
    const waysOut = "Move the wrong store aside, and start with an empty one. Or seed from the right one";
    if (tally?.isUpheld === false) {
      const others = tally.differing.map(({ owner }) => owner).join(", ");
      throw new Error(
        `its digest at entry ${comparison!.index} differs from that of ${others}, so the log is not trimmed. ${waysOut}`,
      );
    }
    if (tally === null || tally.agreeing.length < 2) {
      if (tally?.wasMissed === true) {
        if (++this.#missedComparisons < MISSED_COMPARISONS_MAX) return null;
        throw new Error("the other replicas keep learning too late at which entry to compare");
      }
      const dispute = await readDispute(keys);
      if (dispute?.digestVersion === store.digestVersion)
        throw new Error(
          `digests have differed at entry ${dispute.index}, and no second replica confirms this one. ${waysOut}`,
        );
    }
    this.#missedComparisons = 0;
    return comparison === null ? { digest } : { digest, ballot: comparison };
  }

  /** Casts the digest, awaits the other votes, and acts on them. */
  async vote(
    comparison: Comparison,
    taking: Promise<string>,
    age: ComparisonAge,
    found: MarkerComparison["found"] = { latest: null },
  ): Promise<Count> {
    const { keys, standing, id, isReadOnly } = this.#parts;
    const { clock } = keys.log.connection;
    // A replica that may only read has stored no earlier vote, and cannot order a new comparison.
    const trial = standing.beginTrial(comparison.index, isReadOnly() ? "new" : age);
    const beganMs = clock.nowMs();
    const ownVote = await this.#makeVote(taking);
    // The others need about as long for their digests.
    const patienceMs = 2 * (clock.nowMs() - beganMs) + waitMs("votes");
    const counting = new BallotCount(keys);
    this.#openCounts.add(counting);
    try {
      await this.#cast(comparison, ownVote);
      const voters = await this.listVoters();
      const silentEngines = new Set([...voters.values()].flatMap(({ silentEngine }) => silentEngine ?? []));
      const isAwaited = (other: string, { index, awaitsSnapshot, engine = "" }: ReplicaReport): boolean =>
        !(awaitsSnapshot && index < comparison.index) &&
        !silentEngines.has(engine) &&
        !this.#silent.has(`${other} ${index}`);
      const onCount = (count: Count, isFinal: boolean): void => {
        found.latest = describe(comparison, count, ownVote);
        this.#noteCount(trial, counting, count, isFinal);
      };
      const ballot: Ballot = { comparison, ownId: id, ownVote, voters, patienceMs, isAwaited, onCount };
      const count = await counting.run(ballot);
      this.forgetSilent();
      this.noteSilent(count.silent);
      if (count.silent.size > 0) this.#inBackground(this.#countLateVotes(trial, counting, ballot, count));
      await this.#conclude(trial, count);
      return count;
    } finally {
      // If the count has failed, the last votes that it has seen stand.
      if (this.#openCounts.delete(counting)) standing.abandon(trial);
      counting.release();
    }
  }

  #noteCount(trial: Trial, counting: BallotCount, { verdict }: Count, isFinal: boolean): void {
    const { standing } = this.#parts;
    if (!isFinal) return standing.notePending(trial, verdict);
    standing.decide(trial, verdict);
    this.#openCounts.delete(counting);
    counting.release();
  }

  /** A replica that lags reaches the oldest comparison first. So if there are too many, the newest one gives way. */
  async #countLateVotes(trial: Trial, counting: BallotCount, ballot: Ballot, final: Count): Promise<void> {
    const trials = this.#lateTrials;
    if (trials.size === LATE_COUNTS_MAX) trials.delete([...trials].at(-1)!);
    trials.add(trial);
    const mayStillVote = async (ids: readonly string[]): Promise<boolean> =>
      trials.has(trial) && [...(await this.listVoters()).keys()].some((id) => ids.includes(id));
    try {
      for await (const { verdict } of counting.pollLateVotes(ballot, final, mayStillVote))
        this.#parts.standing.decide(trial, verdict);
    } finally {
      trials.delete(trial);
    }
  }

  async #makeVote(taking: Promise<string>): Promise<Vote & { readonly digest: string }> {
    const { keys, store, standing } = this.#parts;
    const { isSuspect } = standing;
    return { owner: keys.log.connection.owner, digest: fingerprintOf(await taking, store.digestVersion), isSuspect };
  }

  /** Counts the stored votes of an old comparison. They never acquit the store, because one of them may be its own. */
  async review(comparison: Comparison, taking: Promise<string>, age: ComparisonAge): Promise<Tally> {
    const { keys, standing } = this.#parts;
    const ownVote = await this.#makeVote(taking);
    // The marker may be only just older than this replica.
    if (age === "replayed") await this.#cast(comparison, ownVote);
    const tally = countVotes((await keys.list<Vote>(votesOf(comparison))).values(), ownVote.digest);
    // The voters may have been replaced, together with a faulty `apply`.
    const isOutvoted = age === "revisited" && tally.isOutvoted && tally.differing.length > 1;
    if (isOutvoted) standing.outvote();
    else if (!tally.isUpheld) standing.requireComparison(comparison.index);
    return { ...tally, isOutvoted };
  }

  async #conclude({ index, age }: Trial, { agreeing, differing, isUpheld, isOutvoted }: Tally): Promise<void> {
    const { keys, store, isReadOnly } = this.#parts;
    if (isReadOnly()) return;
    const voters = agreeing.length + differing.length;
    // An old comparison may have two votes of one store, so it neither begins nor ends a tie.
    const tie = age === "new" ? { isTied: !isUpheld && !isOutvoted } : {};
    if (differing.length > 0) await openDispute(keys, { index, digestVersion: store.digestVersion, voters, ...tie });
    else if (voters > 1 && age === "new") await settleDispute(keys, index, voters);
  }

  async #cast(comparison: Comparison, vote: Vote): Promise<void> {
    const { keys, id, isReadOnly } = this.#parts;
    // The votes on a snapshot must last as long as it does. A later trim deletes them.
    const ttlMs = [MARKER_ID_PREFIX, AUDIT_ID_PREFIX].some((prefix) => comparison.id.startsWith(prefix)) ? DAY_MS : 0;
    if (!isReadOnly()) await keys.write(votesOf(comparison) + id, vote, ttlMs);
  }

  /** Returns the other replicas that can vote, by their ids. */
  async listVoters(): Promise<Map<string, ReplicaReport>> {
    const { keys, store, id } = this.#parts;
    const mayVote = ([other, { state, digestVersion }]: [string, ReplicaReport]): boolean =>
      other !== id && digestVersion === store.digestVersion && state !== "halted" && state !== "loading";
    return new Map([...(await listReports(keys))].filter(mayVote));
  }

  #inBackground(work: Promise<unknown>): void {
    const { keys, warnOfWrite } = this.#parts;
    work.catch((error: unknown) => {
      if (!keys.signal.aborted) warnOfWrite("could not compare itself with the others", error);
    });
  }
}

function describe({ index }: Comparison, count: Count, ownVote: Vote): StoreComparison {
  return {
    index,
    agreeing: count.agreeing.filter((vote) => vote !== ownVote).map(({ owner }) => owner),
    differing: count.differing.map(({ owner }) => owner),
    silent: [...count.silent.values()].map(({ owner }) => owner),
    isOutvoted: count.isOutvoted,
  };
}
