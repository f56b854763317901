/**
 * Sends the appends of one connection to one log, in batches (log rules 2 to 4, and 20).
 *
 * 1. An append waits while a batch is under way. If its time runs out here, it was not applied.
 * 2. If the last batch has an unknown outcome, the appender settles it.
 * 3. It sends the waiting appends as one command. If the group refuses, or no single group has the span from the last
 *    known entry on, it reads the end and tries again. After that, it uses a transaction.
 * 4. If an append gives up while it is under way, the appender gives up the request. The other appends of the batch
 *    wait for step 2, and are sent again if it was not applied.
 *
 * Invariants:
 * - When a batch is sent, each earlier one is in the log, or can never get there.
 * - An unknown outcome names the only request that may still append the entry. A request appends all its entries or none.
 */
import { createSortedMap, hasCode, Knob, QuorateError, type RequestId, type SortedMap } from "@quorate/base";
import { limitCall, pause } from "@quorate/client";
import { APPENDED_ENTRIES_MAX } from "@quorate/kv";
import type { CallOptions, Reply, Settled } from "@quorate/machine";
import {
  type Answers,
  appendInTransaction,
  checkEnd,
  checkGuard,
  type Conditions,
  conditionsOf,
  guardOf,
  latchConditionsOf,
  type NewEntry,
} from "./append-conditions.ts";
import { isTooLarge, logWaitsOut, withOutcome } from "./failures.ts";
import { type LatchUse, readLatch } from "./latch.ts";
import type { StoredLog } from "./stored-log.ts";
import type { KnownEnd } from "./transaction-appends.ts";

const BATCH_BYTES_MAX = new Knob("logs.batchBytesMax", 256 << 10);
/** In a transaction, an append with an idempotency key takes three of the 1,000 parts. */
const KEYED_BATCH_MAX = 300;
/** An append may overrun its time limit by this much, to get the error of its request, which tells the cause. */
const OVERRUN_MS = 100;
const SETTLE_MS = 1_000;
const HOLD_MS_MAX = 1_000;
const NO_CONDITIONS: Conditions = {};

/** A place in the order of the appends, for an entry that cannot be appended yet. */
export interface Reservation {
  readonly sequence: number;
  cancel(): void;
}

interface Append extends NewEntry {
  readonly sequence: number;
  readonly endMs: number;
  readonly hasSignal: boolean;
  /** Set once it has given up, while it still waits for the end of its request. */
  giveUp?: () => void;
  resolve(index: number): void;
  reject(error: unknown): void;
}

interface Batch {
  readonly appends: readonly Append[];
  readonly endMs: number;
  /** Null if no append can give up before the batch does. */
  readonly interruption: AbortController | null;
  /** The index of the last entry in the latest run of its transaction; null if it has needed none. */
  plannedEnd: number | null;
}

/** A batch with an unknown outcome. */
interface Doubt {
  readonly batch: Batch;
  readonly request: RequestId;
  /** Those that still wait for the outcome. */
  readonly open: Set<Append>;
}

export class Appender implements KnownEnd {
  known = 0;
  readonly #log: StoredLog;
  /** By sequence number, which is the order of their calls. */
  readonly #waiting: SortedMap<number, Append> = createSortedMap((one, other) => one - other);
  #nextSequence = 0;
  /** The sequence numbers that are reserved, in ascending order. */
  readonly #reserved = new Set<number>();
  #isSending = false;
  #batch: Batch | null = null;
  #batchBytesMax = BATCH_BYTES_MAX.value;
  /** Appends that are sent again take no new ones along, which could hold them up once more. */
  #nextCountMax = APPENDED_ENTRIES_MAX;
  #doubt: Doubt | null = null;
  #hold: Promise<void> | null = null;

  constructor(log: StoredLog) {
    this.#log = log;
  }

  /** Whether a new appender could take its place. */
  get isIdle(): boolean {
    return !this.#isSending && this.#doubt === null && this.#hold === null && this.#reserved.size === 0;
  }

  /** Delays the next appends until `ready` resolves. The delay is bounded, so that an outage elsewhere cannot stop them. */
  holdUntil(ready: Promise<void>): void {
    const release = new AbortController();
    void ready.then(() => release.abort());
    this.#hold ??= pause(this.#log.connection.clock, HOLD_MS_MAX, release.signal).finally(() => (this.#hold = null));
  }

  /** Later appends wait until the reservation is used or cancelled. Like a hold, the wait is bounded. */
  reserve(): Reservation {
    const sequence = this.#nextSequence++;
    const cancel = (): void => {
      if (!this.#reserved.delete(sequence)) return;
      stopTimer();
      if (!this.#isSending) void this.#sendAll();
    };
    const stopTimer = this.#log.connection.clock.after(HOLD_MS_MAX, cancel);
    this.#reserved.add(sequence);
    return { sequence, cancel };
  }

  append(
    entry: Uint8Array,
    { timeoutMs = this.#log.connection.defaultTimeoutMs, signal }: CallOptions,
    conditions: Conditions = NO_CONDITIONS,
    reservation?: Reservation,
  ): Promise<number> {
    const { clock } = this.#log.connection;
    let stopLimit: () => void;
    const appended = new Promise<number>((resolve, reject) => {
      const endMs = clock.nowMs() + (timeoutMs || Infinity);
      const sequence = this.#takeSequence(reservation);
      const append: Append = { sequence, entry, conditions, endMs, hasSignal: signal !== undefined, resolve, reject };
      this.#waiting.set(sequence, append);
      stopLimit = limitCall(clock, timeoutMs, signal, (code, why) => this.#giveUp(append, code, why));
    });
    if (!this.#isSending) void this.#sendAll();
    return appended.finally(stopLimit!);
  }

  #takeSequence(reservation: Reservation | undefined): number {
    if (reservation === undefined) return this.#nextSequence++;
    reservation.cancel();
    return reservation.sequence;
  }

  #giveUp(append: Append, code: "DEADLINE" | "ABORTED", why: string): void {
    const request = this.#doubt?.open.delete(append) === true ? this.#doubt.request : null;
    const isSent = request !== null;
    if (!isSent && !this.#waiting.delete(append.sequence)) {
      // Its limit may fire just after its result.
      if (this.#batch?.appends.includes(append) !== true) return;
      append.giveUp = () => this.#giveUp(append, code, why);
      if (code === "ABORTED" || endsEarly(append, this.#batch.endMs)) this.#batch.interruption!.abort();
      return;
    }
    const stage = isSent ? "had no answer yet" : "waited for its turn";
    const message = `An append to the log ${JSON.stringify(this.#log.name)} ended while it ${stage}: ${why}.`;
    append.reject(new QuorateError(code, message, { outcome: isSent ? "unknown" : "not-applied", request }));
  }

  async #sendAll(): Promise<void> {
    this.#isSending = true;
    // The caller may append more before it waits.
    await (this.#hold ?? Promise.resolve());
    while (this.#ready().next().done !== true || (this.#doubt?.open.size ?? 0) > 0) {
      if (this.#doubt !== null) await this.#settle(this.#doubt);
      else await (this.#hold ?? this.#sendBatch(this.#takeBatch()));
    }
    this.#isSending = false;
  }

  async #settle(doubt: Doubt): Promise<void> {
    const { clock, settle } = this.#log.connection;
    try {
      this.#endDoubt(doubt, await settle(doubt.request, { timeoutMs: SETTLE_MS }));
    } catch (error) {
      if (logWaitsOut(error)) return pause(clock, OVERRUN_MS);
      if (!(error instanceof QuorateError)) return this.#rejectAll(doubt, error, error);
      if (error.outcome === "applied") {
        this.#doubt = null;
        for (const append of doubt.open) append.reject(error);
        return;
      }
      const unknown = new QuorateError(error.code, error.message, {
        outcome: "unknown",
        detail: error.detail,
        request: doubt.request,
        cause: error,
      });
      this.#rejectAll(doubt, unknown, withOutcome(error, "not-applied"));
    }
  }

  #rejectAll({ open }: Doubt, ofSent: unknown, ofWaiting: unknown): void {
    for (const append of open) append.reject(ofSent);
    open.clear();
    for (const append of this.#takeBatch()) append.reject(ofWaiting);
  }

  #endDoubt({ batch, request, open }: Doubt, settled: Settled): void {
    if (settled.outcome === "applied") this.#resolve(batch, this.#readEnd(batch, settled.reply));
    this.#doubt = null;
    if (settled.outcome === "not-applied") this.#putBack([...open]);
    if (settled.outcome !== "forgotten") return;
    const message = `An append to the log ${JSON.stringify(this.#log.name)} had no answer, and its session has ended. Repeat it only if it has an idempotencyKey.`;
    for (const append of open)
      append.reject(new QuorateError("SESSION_ENDED", message, { outcome: "unknown", request }));
  }

  #readEnd({ plannedEnd }: Batch, reply: Reply): number {
    return plannedEnd ?? this.#log.connection.sender.readAppended(this.#log.keys, reply);
  }

  /** Yields the waiting appends that no reservation precedes. */
  *#ready(): Generator<Append, void> {
    const [firstReserved = Infinity] = this.#reserved;
    for (const append of this.#waiting.values()) {
      if (append.sequence > firstReserved) return;
      yield append;
    }
  }

  #takeBatch(): readonly Append[] {
    const batch: Append[] = [];
    const keys = new Set<string>();
    let [bytes, countMax] = [0, this.#nextCountMax];
    this.#nextCountMax = APPENDED_ENTRIES_MAX;
    let lastLatch: LatchUse | undefined;
    for (const append of this.#ready()) {
      const { idempotencyKey, expectedEnd, latch } = append.conditions;
      // The group checks one guard, before the whole batch.
      if (guardOf(append) !== undefined && lastLatch !== undefined && lastLatch !== latch) break;
      lastLatch = latch ?? lastLatch;
      bytes += append.entry.length + (idempotencyKey?.length ?? 0);
      if (expectedEnd !== undefined) countMax = 1;
      if (idempotencyKey !== undefined) {
        if (keys.has(idempotencyKey)) break;
        keys.add(idempotencyKey);
        countMax = Math.min(countMax, KEYED_BATCH_MAX);
      }
      if (batch.length >= countMax || (batch.length > 0 && bytes > this.#batchBytesMax)) break;
      batch.push(append);
    }
    for (const { sequence } of batch) this.#waiting.delete(sequence);
    return batch;
  }

  async #sendBatch(appends: readonly Append[]): Promise<void> {
    const endMs = Math.max(...appends.map((append) => append.endMs));
    const mayInterrupt = appends.some((append) => append.hasSignal || endsEarly(append, endMs));
    const batch: Batch = {
      appends,
      endMs,
      interruption: mayInterrupt ? new AbortController() : null,
      plannedEnd: null,
    };
    this.#batch = batch;
    try {
      const written = await this.#write(batch);
      if (typeof written === "number") this.#resolve(batch, written);
      else this.#answer(batch, written);
    } catch (error) {
      this.#fail(batch, error);
    }
  }

  #resolve({ appends }: Batch, end: number): void {
    this.known = end;
    for (const [offset, append] of appends.entries()) append.resolve(end - appends.length + 1 + offset);
  }

  #answer({ appends }: Batch, answers: Answers): void {
    for (const [offset, answer] of answers) {
      if (typeof answer === "number") appends[offset]!.resolve(answer);
      else appends[offset]!.reject(answer);
    }
    this.#putBack(appends.filter((_, offset) => !answers.has(offset)));
  }

  #fail(batch: Batch, error: unknown): void {
    const { appends } = batch;
    if (isTooLarge(error) && appends.length > 1) {
      this.#batchBytesMax = appends.reduce((sum, { entry }) => sum + entry.length, 0) / 2;
      return this.#putBack(appends);
    }
    const isInterrupted = batch.interruption?.signal.aborted === true && hasCode(error, "ABORTED");
    if (error instanceof QuorateError && error.outcome === "unknown" && error.request !== null) {
      this.#doubt = { batch, request: error.request, open: new Set(isInterrupted ? appends : []) };
      if (isInterrupted) for (const append of appends) append.giveUp?.();
      else for (const append of appends) append.reject(error);
    } else if (isInterrupted && (error as QuorateError).outcome === "not-applied") this.#putBack(appends);
    else for (const append of appends) append.reject(error);
  }

  #putBack(appends: readonly Append[]): void {
    for (const append of appends) this.#waiting.set(append.sequence, append);
    for (const append of appends) append.giveUp?.();
    this.#nextCountMax =
      appends.filter(({ sequence }) => this.#waiting.get(sequence) !== undefined).length || APPENDED_ENTRIES_MAX;
  }

  /** Returns the index of the last entry, or why nothing was written. */
  async #write(batch: Batch): Promise<number | Answers> {
    const { keys, connection } = this.#log;
    const { appends } = batch;
    const [entries, conditions] = [appends.map(({ entry }) => entry), conditionsOf(appends)];
    const { expectedEnd, idempotencyKey } = appends[0]!.conditions;
    if (expectedEnd !== undefined) await expectedEnd.checkLineage(this.#remaining(batch));
    const send = (): Promise<number | null> =>
      connection.sender.append(
        keys,
        this.known,
        entries,
        conditions,
        latchConditionsOf(appends),
        this.#remaining(batch),
      );
    const written = checkGuard(appends, 0) ?? (await send());
    if (written !== null) return written;
    const isGuarded = appends.some((append) => guardOf(append) !== undefined);
    const tripped = isGuarded ? checkGuard(appends, await readLatch(this.#log, this.#remaining(batch))) : null;
    if (tripped !== null) return tripped;
    const end = await this.#log.end(this.#remaining(batch));
    this.known = end.index;
    // A repeated append succeeds, although it has moved the end itself.
    const refusal = idempotencyKey === undefined ? checkEnd(this.#log, expectedEnd ?? end, end) : null;
    return refusal ?? (await send()) ?? this.#writeInTransaction(batch);
  }

  #writeInTransaction(batch: Batch): Promise<number | Answers> {
    return this.#log.connection.transact(async (tx) => {
      const written = await appendInTransaction(this.#log, tx.in(this.#log.keys), batch.appends);
      if (typeof written === "number") batch.plannedEnd = written;
      return written;
    }, this.#remaining(batch));
  }

  #remaining({ endMs, interruption }: Batch): CallOptions {
    const leftMs = endMs - this.#log.connection.clock.nowMs();
    const timeoutMs = leftMs === Infinity ? 0 : Math.max(1, Math.ceil(leftMs));
    return interruption === null ? { timeoutMs } : { timeoutMs, signal: interruption.signal };
  }
}

function endsEarly(append: Append, batchEndMs: number): boolean {
  return append.endMs + OVERRUN_MS < batchEndMs;
}
