/**
 * Sends the appends of one connection to one log, in batches (log rules 2 to 4).
 *
 * 1. An append waits while a batch is under way. If its time runs out here, it was not applied.
 * 2. If the last batch has an unknown outcome, the appender settles it.
 * 3. It sends the waiting appends as one command. If no single group has the span from the last known entry on, it
 *    reads the end and tries again. After that, it uses a transaction.
 *
 * Invariant: when a batch is sent, each earlier one is in the log, or can never get there.
 */
import { Knob, QuorateError, type RequestId } from "@quorate/base";
import { limitCall, pause } from "@quorate/client";
import { APPENDED_ENTRIES_MAX, entryKey, type KeyspaceInTransaction, type KeyspacePage, withLink } from "@quorate/kv";
import type { CallOptions } from "@quorate/machine";
import type { TransactionRun } from "../transactions/transact.ts";
import { ALL_ENTRIES, placeOfKey } from "./entries.ts";
import { isTooLarge, logWaitsOut, withOutcome } from "./failures.ts";
import type { StoredLog } from "./stored-log.ts";

const BATCH_BYTES_MAX = new Knob("logs.batchBytesMax", 256 << 10);
/** An append may overrun its time limit by this much, to get the error of its request, which tells the cause. */
const OVERRUN_MS = 100;
const SETTLE_MS = 1_000;

interface Append {
  readonly entry: Uint8Array;
  readonly endMs: number;
  /** Set once its time is over, while it still waits for the error of its request. */
  giveUp?: () => void;
  resolve(index: number): void;
  reject(error: unknown): void;
}

export class Appender {
  readonly #log: StoredLog;
  /** In the order of their calls. */
  #waiting = new Set<Append>();
  #isSending = false;
  #batchEndMs = 0;
  #batchBytesMax = BATCH_BYTES_MAX.value;
  #known = 0;
  #unsettled: RequestId | null = null;

  constructor(log: StoredLog) {
    this.#log = log;
  }

  /** Whether a new appender could take its place. */
  get isIdle(): boolean {
    return !this.#isSending && this.#unsettled === null;
  }

  append(
    entry: Uint8Array,
    { timeoutMs = this.#log.connection.defaultTimeoutMs, signal }: CallOptions,
  ): Promise<number> {
    const { clock } = this.#log.connection;
    let stopLimit: () => void;
    const appended = new Promise<number>((resolve, reject) => {
      const append: Append = { entry, endMs: clock.nowMs() + (timeoutMs || Infinity), resolve, reject };
      this.#waiting.add(append);
      stopLimit = limitCall(clock, timeoutMs, signal, (code, why) => this.#giveUp(append, code, why));
    });
    if (!this.#isSending) void this.#sendAll();
    return appended.finally(stopLimit!);
  }

  #giveUp(append: Append, code: "DEADLINE" | "ABORTED", why: string): void {
    const isSent = !this.#waiting.delete(append);
    if (isSent && code === "DEADLINE" && this.#batchEndMs <= append.endMs + OVERRUN_MS) {
      append.giveUp = () => this.#giveUp(append, code, why);
      return;
    }
    const stage = isSent ? "had no answer yet" : "waited for its turn";
    const message = `An append to the log ${JSON.stringify(this.#log.name)} ended while it ${stage}: ${why}.`;
    append.reject(new QuorateError(code, isSent ? "unknown" : "not-applied", message));
  }

  async #sendAll(): Promise<void> {
    this.#isSending = true;
    // The caller may append more before it waits.
    await Promise.resolve();
    while (this.#waiting.size > 0) {
      if (this.#unsettled === null) await this.#sendBatch(this.#takeBatch());
      else await this.#settle(this.#unsettled);
    }
    this.#isSending = false;
  }

  async #settle(request: RequestId): Promise<void> {
    const { clock, settle } = this.#log.connection;
    try {
      await settle(request, { timeoutMs: SETTLE_MS });
      this.#unsettled = null;
    } catch (error) {
      if (logWaitsOut(error)) return pause(clock, OVERRUN_MS);
      if (error instanceof QuorateError && error.outcome === "applied") this.#unsettled = null;
      else
        for (const append of this.#takeBatch())
          append.reject(error instanceof QuorateError ? withOutcome(error, "not-applied") : error);
    }
  }

  #takeBatch(): readonly Append[] {
    const batch: Append[] = [];
    let bytes = 0;
    for (const append of this.#waiting) {
      bytes += append.entry.length;
      if (batch.length === APPENDED_ENTRIES_MAX || (batch.length > 0 && bytes > this.#batchBytesMax)) break;
      this.#waiting.delete(append);
      batch.push(append);
    }
    return batch;
  }

  async #sendBatch(batch: readonly Append[]): Promise<void> {
    this.#batchEndMs = Math.max(...batch.map(({ endMs }) => endMs));
    try {
      this.#known = await this.#write(batch.map(({ entry }) => entry));
      const first = this.#known - batch.length + 1;
      for (const [offset, append] of batch.entries()) append.resolve(first + offset);
    } catch (error) {
      if (isTooLarge(error) && batch.length > 1) return this.#putBack(batch);
      if (error instanceof QuorateError && error.outcome === "unknown") this.#unsettled = error.request;
      for (const append of batch) append.reject(error);
    }
  }

  #putBack(batch: readonly Append[]): void {
    this.#batchBytesMax = batch.reduce((sum, { entry }) => sum + entry.length, 0) / 2;
    this.#waiting = new Set([...batch, ...this.#waiting]);
    for (const append of batch) append.giveUp?.();
  }

  /** Returns the index of the last entry. */
  async #write(entries: readonly Uint8Array[]): Promise<number> {
    const { keys, connection } = this.#log;
    const send = (): Promise<number | null> => connection.sender.append(keys, this.#known, entries, this.#remaining());
    const end = await send();
    if (end !== null) return end;
    this.#known = (await this.#log.end(this.#remaining())).index;
    const inTransaction = (tx: TransactionRun): Promise<number> => new TransactionAppends(tx.in(keys)).add(entries);
    return (await send()) ?? connection.transact(inTransaction, this.#remaining());
  }

  #remaining(): CallOptions {
    const leftMs = this.#batchEndMs - this.#log.connection.clock.nowMs();
    return { timeoutMs: leftMs === Infinity ? 0 : Math.max(1, Math.ceil(leftMs)) };
  }
}

/** The appends of one run of a transaction to one log. The commit checks that the end has not moved (log rule 3). */
export class TransactionAppends {
  readonly #keys: KeyspaceInTransaction;
  #last: Promise<KeyspacePage> | null = null;
  #count = 0;

  constructor(keys: KeyspaceInTransaction) {
    this.#keys = keys;
  }

  /** Returns the index of the last entry. */
  async add(entries: readonly Uint8Array[]): Promise<number> {
    this.#last ??= this.#keys.range(ALL_ENTRIES, { descending: true, limit: 1, keysOnly: true });
    const { index, revision } = placeOfKey((await this.#last).entries[0]);
    for (const entry of entries) {
      this.#count += 1;
      this.#keys.put(entryKey(index + this.#count), this.#count === 1 ? withLink(entry, revision ?? 0) : entry);
    }
    return index + this.#count;
  }
}
