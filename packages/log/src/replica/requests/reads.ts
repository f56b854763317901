import { IdMap, QuorateError, reasonOf, refusalOf, refusalTextIn, splitRefusal } from "@quorate/base";
import {
  type Composite,
  findUnreadiness,
  KEY_RESERVED,
  Later,
  notReadyError,
  Reader,
  type ReadLevel,
  refusedQueryError,
  type Reply,
  ROWS_MISSING,
} from "@quorate/machine";
import type { Engine, ReadAnswer } from "@quorate/paxos";
import type { Done } from "../../disk/disk.ts";
import { noLeader, overloaded, tooStale } from "../../errors.ts";
import type { LogLimits } from "../../limits.ts";
import type { Reading } from "../../store/reading.ts";
import type { CallbackQueue } from "../context/callback-queue.ts";
import type { ReadTurns } from "../context/read-turns.ts";
import type { ReplicaObserver } from "../context/replica-observer.ts";
import type { GroupStore } from "../../store/group-store.ts";

/** Nobody receives it. */
const GIVEN_UP = new QuorateError("DEADLINE", "the client has given up this read", { outcome: "not-applied" });

interface PendingRead {
  minRevision: number;
  readonly machine: string;
  readonly query: Uint8Array;
  readonly done: Done<Reply>;
  /** Moves forward by the time that the read has waited for its turn, which counts towards no limit. */
  arrivedMs: number;
  /** See `Composite.query`. */
  waitsUpTo: number;
  /** Holds the blocks that the read has got, if the replica is cold. */
  reading: Reading | null;
}

/**
 * Reads that arrived in one turn. They share one read index, which is the slot that this replica
 * must apply before it answers them.
 */
interface ReadRound {
  readonly isLeaseRead: boolean;
  readonly reads: readonly PendingRead[];
  readonly arrivedMs: number;
}

/** A round whose read index (`bound`) is known. The replica may not have applied that slot yet. */
interface ConfirmedRound extends ReadRound {
  readonly bound: number;
  readonly validUntilMs: number;
}

/** What `Reads` needs from its replica. */
export interface ReadContext {
  readonly group: number;
  readonly limits: LogLimits;
  readonly callbacks: CallbackQueue;
  readonly store: GroupStore;
  readonly turns: ReadTurns;
  /** Makes sure that the replica soon has a turn. */
  readonly wake: () => void;
  composite(): Composite;
  /** Whether the state may be read now. */
  isReadable(): boolean;
  /** See `ReplayCheck.beforeRead`. */
  beforeRead?(machine: string): QuorateError | null;
  appliedTo(): number;
  leader(): number;
  /**
   * Whether a lease that ends at `validUntilMs` is still valid. Reads the clocks again, to notice
   * whether the machine slept (rules 19 and 26).
   */
  isLeaseValid(validUntilMs: number): boolean;
  /** Returns the token of the next read (see `Engine.read`). */
  nextToken(): number;
  /** Observes the replica, for simulators and tests; `null` if there is no observer. */
  readonly observer: ReplicaObserver | null;
}

/**
 * Answers reads of all levels (linearizable, lease, session, stale).
 *
 * Linearizable and lease reads need a read index (`bound`): the slot that must be applied before
 * the read may be answered. The engine returns one read index for all reads of the same turn and
 * level.
 *
 * Reads are answered at the end of a turn. If their read index relies on a lease, the lease is
 * checked again at that time. If the lease has expired, the reads need another read index.
 *
 * A read that may be answered can still wait for its turn (`ReadTurns`). It needs no lease for that: any later state also
 * has all writes that were acknowledged before the read arrived.
 */
export class Reads {
  readonly #context: ReadContext;
  #newLinearizableReads: PendingRead[] = [];
  #newLeaseReads: PendingRead[] = [];
  #staleReads: PendingRead[] = [];
  #sessionReads: PendingRead[] = [];
  /** Reads of reserved keys, and the revision at which they were last tried. */
  #blockedReads: PendingRead[] = [];
  #blockedRevision = 0;
  /** Reads that wait for blocks. */
  #coldReads: PendingRead[] = [];
  /** Reads that have taken their state, and wait for its answer. */
  readonly #laterReads = new Set<PendingRead>();
  /** Reads that wait for their turn. */
  readonly #queuedReads = new Set<PendingRead>();
  readonly #requestedRounds = new IdMap<ReadRound>();
  #confirmedRounds: ConfirmedRound[] = [];
  /** The number of waiting reads. */
  count = 0;
  /** How often a lease expired before the reads that relied on it were answered. */
  leasesLost = 0;

  constructor(context: ReadContext) {
    this.#context = context;
  }

  add(
    level: ReadLevel,
    minRevision: number,
    machine: string,
    query: Uint8Array,
    nowMs: number,
    done: Done<Reply>,
  ): void {
    const { group, limits, callbacks, turns } = this.#context;
    // Reads that wait for reserved keys count apart, or they could keep out the reads that free these keys.
    const count = this.count - this.#blockedReads.length;
    // The backlog of other clients must not keep out a polite one.
    if (count >= limits.readsMax && (count >= 2 * limits.readsMax || !turns.isCrowdedByOthers(callerOf(query))))
      return callbacks.refuse(done, overloaded(group, "readsMax", limits.readsMax, null));
    this.count += 1;
    const read: PendingRead = {
      minRevision,
      machine,
      query,
      done,
      arrivedMs: nowMs,
      waitsUpTo: level === "stale" ? 0 : Infinity,
      reading: null,
    };
    switch (level) {
      case "linearizable":
        this.#newLinearizableReads.push(read);
        break;
      case "lease":
        this.#newLeaseReads.push(read);
        break;
      case "session":
        this.#sessionReads.push(read);
        break;
      case "stale":
        this.#staleReads.push(read);
        break;
    }
  }

  /** Requests one read index for all new reads of each level. */
  requestReadIndexes(engine: Engine, nowMs: number): void {
    if (this.#newLinearizableReads.length > 0) {
      const reads = this.#newLinearizableReads;
      this.#newLinearizableReads = [];
      this.#requestReadIndex(engine, reads, false, nowMs);
    }
    if (this.#newLeaseReads.length > 0) {
      const reads = this.#newLeaseReads;
      this.#newLeaseReads = [];
      this.#requestReadIndex(engine, reads, true, nowMs);
    }
  }

  /** Handles the engine's answer for a round of reads: their read index, or a refusal. */
  handleReadIndex(answer: ReadAnswer): void {
    const round = this.#requestedRounds.delete(answer.token);
    if (round === undefined) return;
    if (answer.bound < 0) return this.#refuseRound(round);
    this.#confirmedRounds.push({ ...round, bound: answer.bound, validUntilMs: answer.validUntilMs });
  }

  /** Answers all reads that can be answered now. Call after the turn has applied its entries. */
  answerReady(nowMs: number): void {
    if (this.count === 0) return;
    if (this.#blockedReads.length > 0) this.#retryBlockedReads(nowMs);
    if (this.#coldReads.length > 0) this.#retryColdReads(nowMs);
    const staleReads = this.#staleReads;
    this.#staleReads = [];
    for (const read of staleReads) this.#reply(read);
    this.#answerConfirmedRounds(nowMs);
    this.#answerSessionReads(nowMs);
    for (const [token, round] of this.#requestedRounds.entries()) {
      if (nowMs - round.arrivedMs < this.#context.limits.readWaitMs) continue;
      this.#requestedRounds.delete(token);
      this.#refuseRound(round);
    }
  }

  /** Refuses all waiting reads. */
  refuseAll(error: QuorateError): void {
    const waitingReads = [
      ...this.#newLinearizableReads,
      ...this.#newLeaseReads,
      ...this.#staleReads,
      ...this.#sessionReads,
      ...this.#blockedReads.splice(0),
      ...this.#coldReads.splice(0),
      ...this.#laterReads,
      ...this.#queuedReads,
      ...this.#requestedRounds.values().flatMap((round) => round.reads),
      ...this.#confirmedRounds.flatMap((round) => round.reads),
    ];
    this.#newLinearizableReads = [];
    this.#newLeaseReads = [];
    this.#staleReads = [];
    this.#sessionReads = [];
    this.#laterReads.clear();
    this.#queuedReads.clear();
    this.#requestedRounds.clear();
    this.#confirmedRounds = [];
    for (const read of waitingReads) this.#refuse(read, error);
  }

  #requestReadIndex(engine: Engine, reads: readonly PendingRead[], isLeaseRead: boolean, nowMs: number): void {
    const token = this.#context.nextToken();
    this.#requestedRounds.set(token, { isLeaseRead, reads, arrivedMs: nowMs });
    this.#context.observer?.readsAsked(token);
    engine.read(token, isLeaseRead);
  }

  #refuseRound(round: ReadRound): void {
    const error = noLeader(this.#context.group, this.#context.leader(), "not-applied", null);
    for (const read of round.reads) this.#refuse(read, error);
  }

  /**
   * Answers each read if this replica has applied the slot that the read waits for (its read
   * index). Refuses a read that has waited too long for its slot. For example, a replica that was
   * removed from the group may never get the entry of that slot.
   */
  #answerConfirmedRounds(nowMs: number): void {
    if (this.#confirmedRounds.length === 0) return;
    const appliedTo = this.#context.appliedTo();
    const postponedRounds: ConfirmedRound[] = [];
    for (const round of this.#confirmedRounds) {
      if (round.bound > appliedTo) {
        if (nowMs - round.arrivedMs < this.#context.limits.readWaitMs) postponedRounds.push(round);
        else this.#refuseRound(round);
      } else if (round.validUntilMs === Infinity || this.#context.isLeaseValid(round.validUntilMs)) {
        this.#context.observer?.readsAnswered(round.bound, round.validUntilMs);
        for (const read of round.reads) this.#reply(read);
      } else {
        this.leasesLost += 1;
        this.#newLinearizableReads.push(...round.reads);
      }
    }
    this.#confirmedRounds = postponedRounds;
  }

  /** Whether a read waits for a revision that this replica has not applied, or for the end of an intent. */
  get awaitsRevision(): boolean {
    if (this.#blockedReads.length > 0) return true;
    return (
      this.#sessionReads.length > 0 &&
      this.#sessionReads.some((read) => read.minRevision > this.#context.composite().revision)
    );
  }

  /** Whether there are reads for which no read index was requested yet. */
  get hasUnrequestedReads(): boolean {
    return this.#newLinearizableReads.length > 0 || this.#newLeaseReads.length > 0;
  }

  #retryBlockedReads(nowMs: number): void {
    const { revision } = this.#context.composite();
    const hasChanged = revision !== this.#blockedRevision;
    this.#blockedRevision = revision;
    for (const read of this.#blockedReads.splice(0)) {
      if (nowMs - read.arrivedMs >= this.#context.limits.readWaitMs) this.#refuse(read, KEY_RESERVED);
      else if (hasChanged) this.#reply(read);
      else this.#blockedReads.push(read);
    }
  }

  #retryColdReads(nowMs: number): void {
    for (const read of this.#coldReads.splice(0)) {
      if (nowMs - read.arrivedMs >= this.#context.limits.readWaitMs) this.#refuse(read, ROWS_MISSING);
      else if (read.reading?.isWaiting === true) this.#coldReads.push(read);
      else this.#reply(read);
    }
  }

  #queryCold(composite: Composite, read: PendingRead): Uint8Array {
    const { store, wake } = this.#context;
    read.reading ??= store.createReading(wake);
    return store.attempt(read.reading, () => composite.query(read.machine, read.query, read.waitsUpTo));
  }

  #answerSessionReads(nowMs: number): void {
    if (this.#sessionReads.length === 0) return;
    const { group, limits } = this.#context;
    const { revision } = this.#context.composite();
    const postponed: PendingRead[] = [];
    for (const read of this.#sessionReads) {
      if (read.minRevision <= revision) this.#reply(read);
      else if (nowMs - read.arrivedMs >= limits.staleWaitMs)
        this.#refuse(read, tooStale(group, revision, read.minRevision));
      else postponed.push(read);
    }
    this.#sessionReads = postponed;
  }

  /** Answers a read that may be answered from the present state, or lets it wait for its turn. */
  #reply(read: PendingRead): void {
    const { turns } = this.#context;
    if (turns.runNow(() => this.#attempt(read))) return;
    read.minRevision = this.#context.composite().revision;
    this.#queuedReads.add(read);
    turns.add(callerOf(read.query), (waitedMs) => this.#resume(read, waitedMs));
  }

  /** Runs outside of the replica's turn. Returns the bytes of the answer. */
  #resume(read: PendingRead, waitedMs: number): number {
    if (!this.#queuedReads.delete(read)) return 0;
    read.arrivedMs += waitedMs;
    if (Reader.of(read.query)?.hasGivenUp === true) this.#refuse(read, GIVEN_UP);
    // Meanwhile, the state may have been torn, or rebuilt from a snapshot.
    else if (!this.#context.isReadable() || this.#context.composite().revision < read.minRevision)
      this.#sessionReads.push(read);
    else return this.#attempt(read);
    return 0;
  }

  /** Runs the query. Returns the bytes of the answer; 0 if there is none yet. */
  #attempt(read: PendingRead): number {
    const composite = this.#context.composite();
    let bytes: Uint8Array;
    try {
      const refusal = this.#context.beforeRead?.(read.machine);
      if (refusal) throw refusal;
      if (composite.rows?.isWhole === false) bytes = this.#queryCold(composite, read);
      else bytes = composite.query(read.machine, read.query, read.waitsUpTo);
    } catch (thrown) {
      this.#handleThrown(read, thrown, composite);
      return 0;
    }
    this.count -= 1;
    const { revision, logTimeMs } = composite;
    this.#context.callbacks.add(read.done, null, { bytes, revision, logTimeMs });
    return bytes.length;
  }

  #handleThrown(read: PendingRead, thrown: unknown, composite: Composite): void {
    if (thrown === ROWS_MISSING) return void this.#coldReads.push(read);
    if (thrown instanceof Later) return this.#replyLater(read, thrown as Later<Uint8Array>, composite);
    if (thrown !== KEY_RESERVED) return this.#refuse(read, queryError(read.machine, thrown));
    const { group, limits } = this.#context;
    if (this.#blockedReads.length >= limits.readsMax)
      return this.#refuse(read, overloaded(group, "readsMax", limits.readsMax, null));
    read.waitsUpTo = Math.min(read.waitsUpTo, composite.revision);
    this.#blockedReads.push(read);
  }

  /** The reply has the revision of the state. With a later one, a transaction would miss a change (rule 37). */
  #replyLater(read: PendingRead, later: Later<Uint8Array>, { revision, logTimeMs }: Composite): void {
    this.#laterReads.add(read);
    const reader = Reader.of(read.query);
    if (reader !== undefined) later.onReader(reader);
    later.onEnd = (take) => {
      if (!this.#laterReads.delete(read)) return;
      try {
        this.#context.callbacks.add(read.done, null, { bytes: take(), revision, logTimeMs });
        this.count -= 1;
      } catch (thrown) {
        this.#refuse(read, queryError(read.machine, thrown));
      }
    };
  }

  #refuse(read: PendingRead, error: QuorateError): void {
    this.count -= 1;
    this.#context.callbacks.refuse(read.done, error);
  }
}

function callerOf(query: Uint8Array): string {
  return Reader.of(query)?.caller ?? "this node";
}

/**
 * Returns the error for the caller of a failed query. The replica can continue, since a query
 * changes no state.
 */
export function queryError(machine: string, thrown: unknown): QuorateError {
  if (thrown instanceof QuorateError) {
    // A machine's file may import the package of 0.9.0, or make this error itself.
    const lacksFields = thrown.code === "REFUSED" && refusalOf(thrown) === null;
    return lacksFields ? refusedQueryError(splitRefusal(refusalTextIn(thrown.message))) : thrown;
  }
  const lack = findUnreadiness(thrown);
  if (lack !== null) return notReadyError(lack, { machine });
  const words = `state machine "${machine}" threw an error for this query: ${reasonOf(thrown)}`;
  return new QuorateError("BAD_COMMAND", words, { outcome: "not-applied", detail: { machine }, cause: thrown });
}
