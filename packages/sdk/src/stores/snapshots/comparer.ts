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
import { nextBackoffMs } from "@quorate/base";
import { pause } from "@quorate/client";
import type { Place } from "../../logs/entries.ts";
import type { Capture, GuardedStore } from "../local/guarded-store.ts";
import type { ReplicaState } from "../local/replica-state.ts";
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

export const AUDIT_ID_PREFIX = "audit-";
const MARKER_ID_PREFIX = "marker-";
/** The growth of the log is measured for this long, and a comparison lies ten times as far ahead. */
const SAMPLE_MS = 50;
const LEAD_FACTOR = 10;
const POLL_MS = { first: 10, max: 500 };
/** Then the writer warns. */
const MISSED_COMPARISONS_MAX = 5;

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
  readonly stops: Stops;
  /** That of this replica's report. */
  readonly id: string;
  readonly warn: (what: string) => void;
  readonly warnOfWrite: (what: string, error: unknown) => void;
}

export class Comparer {
  readonly #parts: ComparerParts;
  #isOutvoted = false;
  /** The ids and indexes of the replicas that gave no vote last time. They may be dead, so only progress earns them a wait. */
  #silent = new Set<string>();
  #heardId = "";
  #lastStop = { index: 0, cancel: (): void => undefined };
  #missedComparisons = 0;

  constructor(parts: ComparerParts) {
    this.#parts = parts;
  }

  /** Until a later comparison says otherwise, or the store is replaced. */
  get isOutvoted(): boolean {
    return this.#isOutvoted;
  }

  noteLoaded(): void {
    this.#isOutvoted = false;
  }

  /** @param isOld - whether the comparison may be older than this replica, whose store may then have voted already. */
  hear(comparison: Comparison, isOld: boolean): void {
    const { store, stops, id } = this.#parts;
    if (!store.hasDigest || comparison.id === this.#heardId || comparison.id.startsWith(id)) return;
    this.#heardId = comparison.id;
    // The log has stopped short of a higher comparison. A lower one still needs the late vote of a replica that lags.
    if (this.#lastStop.index >= comparison.index) this.#lastStop.cancel();
    if (isOld && comparison.index <= stops.passed) return;
    const cancel = stops.add(comparison.index, (end) => {
      if (end === "met") this.#inBackground(this.vote(comparison, store.digest()));
      if (end === "passed") this.#inBackground(this.#cast(comparison, null));
    });
    this.#lastStop = { index: comparison.index, cancel };
  }

  /**
   * The digest takes its turn at once, so it precedes the next batch.
   *
   * @param isOld - as for `hear`.
   */
  compareAt(marker: Place, isOld: boolean): MarkerComparison {
    const { store, warn } = this.#parts;
    const found: MarkerComparison["found"] = { latest: null };
    const comparison = { index: marker.index, id: MARKER_ID_PREFIX + marker.revision! };
    const digest = store.digest();
    const counting = isOld ? this.#countWithoutVoting(comparison, digest) : this.vote(comparison, digest, found);
    const done = counting.then(({ isUpheld }) => {
      // A replica that is outvoted has had its own warning.
      if (!isUpheld && !this.#isOutvoted)
        warn(`differs from another one at entry ${marker.index}. Check that "apply" is deterministic.`);
    });
    this.#inBackground(done);
    return { index: marker.index, found, done };
  }

  /** Captures a snapshot at an entry at which the other replicas take their digests. Returns null if this one lags. */
  async capture(): Promise<Candidate | null> {
    const { keys, store, id } = this.#parts;
    if (!store.hasDigest) return { ...(await store.capture()), verdict: Promise.resolve({}) };
    for (let extraLead = 0; (await this.listVoters()).size > 0;) {
      const comparison = { index: (await this.predictEnd()) + extraLead, id: id + keys.log.connection.newId() };
      await keys.write(KEY.compareOrder, comparison, STALL_MS);
      const capture = await this.#captureAt(comparison.index);
      if (capture === "lags") return null;
      if (typeof capture === "object") return { ...capture, verdict: this.#judge(comparison, capture.digest!) };
      extraLead = capture === "passed" ? 2 * extraLead + 1 : 0;
    }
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
    const tally = comparison === null ? null : await this.vote(comparison, taking);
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
    found: MarkerComparison["found"] = { latest: null },
  ): Promise<Tally & { readonly wasMissed: boolean }> {
    const { keys, store, id } = this.#parts;
    const { clock } = keys.log.connection;
    const beganMs = clock.nowMs();
    const digest = fingerprintOf(await taking, store.digestVersion);
    // The others need about as long for their digests.
    const endMs = clock.nowMs() + 2 * (clock.nowMs() - beganMs) + waitMs("votes");
    await this.#cast(comparison, digest);
    const voters = await this.listVoters();
    const silentEngines = new Set([...voters.values()].flatMap(({ silentEngine }) => silentEngine ?? []));
    for (let pauseMs = POLL_MS.first; ; pauseMs = nextBackoffMs(pauseMs, POLL_MS.max)) {
      const votes = await keys.list<Vote>(votesOf(comparison));
      const tally = countVotes(votes.values(), digest);
      const silent = [...voters].filter(([other]) => !votes.has(other));
      found.latest = {
        index: comparison.index,
        agreeing: tally.agreeing.filter((vote) => vote !== votes.get(id)).map(({ owner }) => owner),
        differing: tally.differing.map(({ owner }) => owner),
        silent: silent.map(([, { owner }]) => owner),
        isOutvoted: tally.isOutvoted,
      };
      const isAwaited = ([other, { index, awaitsSnapshot, engine = "" }]: [string, ReplicaReport]): boolean =>
        !(awaitsSnapshot && index < comparison.index) &&
        !silentEngines.has(engine) &&
        !this.#silent.has(`${other} ${index}`);
      if (clock.nowMs() >= endMs || !silent.some(isAwaited)) {
        this.#silent = new Set(silent.map(([other, { index }]) => `${other} ${index}`));
        await this.#conclude(comparison, tally);
        return { ...tally, wasMissed: [...votes.values()].some((vote) => vote.digest === null) };
      }
      await keys.pause(pauseMs);
    }
  }

  async #countWithoutVoting(comparison: Comparison, taking: Promise<string>): Promise<Tally> {
    const { keys, store } = this.#parts;
    const digest = fingerprintOf(await taking, store.digestVersion);
    return countVotes((await keys.list<Vote>(votesOf(comparison))).values(), digest);
  }

  async #conclude({ index }: Comparison, { agreeing, differing, isUpheld, isOutvoted }: Tally): Promise<void> {
    const { keys, store, warn } = this.#parts;
    if (isOutvoted && !this.#isOutvoted)
      warn(
        `is outvoted at entry ${index}: most replicas have other data. It saves no snapshots. Move its store aside, and start with an empty one.`,
      );
    if (isOutvoted || (isUpheld && agreeing.length > 1)) this.#isOutvoted = isOutvoted;
    const voters = agreeing.length + differing.length;
    if (differing.length > 0) await openDispute(keys, { index, digestVersion: store.digestVersion, voters });
    else if (voters > 1) await settleDispute(keys, index, voters);
  }

  #cast(comparison: Comparison, digest: string | null): Promise<void> {
    const { keys, id } = this.#parts;
    // The votes on a snapshot must last as long as it does. A later trim deletes them.
    const ttlMs = [MARKER_ID_PREFIX, AUDIT_ID_PREFIX].some((prefix) => comparison.id.startsWith(prefix)) ? DAY_MS : 0;
    return keys.write(votesOf(comparison) + id, { owner: keys.log.connection.owner, digest } satisfies Vote, ttlMs);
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
