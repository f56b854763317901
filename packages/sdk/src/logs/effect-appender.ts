/**
 * Appends the effects of one group to one log, for the leader of that group (rules 72 and 73).
 *
 * 1. It reads the group's cursor in the log, unless its last batch has left it below these effects.
 * 2. It leaves out the effects up to the cursor, and sends the others as a pipeline of batches.
 * 3. Each batch advances the cursor by a compare-and-set, so the log takes it only directly after the one before.
 * 4. If no single group has the end of the log and the cursor, each batch is a transaction.
 *
 * Invariant: safety depends on nothing that it remembers. A wrong cursor or end only makes the log refuse.
 */
import { Knob, QuorateError } from "@quorate/base";
import { APPENDED_ENTRIES_MAX, type CursorChange, cursorKey, decodeCursor, encodeEntry } from "@quorate/kv";
import type { CallOptions, PlannedCommand } from "@quorate/machine";
import { isTooLarge } from "./failures.ts";
import { storedLogOf } from "./log-methods.ts";
import type { StoredLog } from "./stored-log.ts";
import { TransactionAppends } from "./transaction-appends.ts";
import type { ReplicatedLog } from "./types.ts";

const BATCH_BYTES_MAX = new Knob("logs.effectBatchBytesMax", 256 << 10);

interface AppendEffect {
  readonly id: number;
  /** The value as CBOR. */
  readonly bytes: Uint8Array;
}

interface Batch {
  readonly entries: readonly Uint8Array[];
  readonly change: CursorChange;
}

export interface EffectProgress {
  /** The log has all effects up to this id. */
  readonly doneTo: number;
  /** Why it lacks the next one; null if that can be sent at once. */
  readonly error: QuorateError | null;
}

export class EffectAppender {
  readonly #source: number;
  /** The index of an entry that the log has had. */
  #known = 0;
  /** Null if it must be read. */
  #cursor: number | null = null;
  #batchBytesMax = BATCH_BYTES_MAX.value;

  constructor(source: number) {
    this.#source = source;
  }

  /**
   * @param effects - the first ones of their channel.
   * @param hasUsed - asks the source whether it has ever given this id to an effect.
   */
  async append(
    replicated: ReplicatedLog,
    effects: readonly AppendEffect[],
    hasUsed: (id: number) => Promise<boolean>,
    options: CallOptions,
  ): Promise<EffectProgress> {
    const log = storedLogOf(replicated);
    // A remembered cursor must not finish an effect, because the log may have lost entries since.
    const remembered = this.#cursor !== null && this.#cursor < effects[0]!.id ? this.#cursor : null;
    const cursor = remembered ?? (await this.#read(log, options));
    this.#cursor = null;
    // The log may have been copied from another cluster. Its cursor then says nothing about these effects.
    const isForeign = cursor >= effects[0]!.id && !(await hasUsed(cursor));
    let doneTo = isForeign ? 0 : cursor;
    const batches = this.#divide(
      effects.filter(({ id }) => id > doneTo),
      cursor,
    );
    try {
      for await (const { change } of this.#send(log, batches, options)) doneTo = change.nextCursor;
      this.#cursor = doneTo;
      return { doneTo, error: null };
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      const { entries } = batches.find(({ change }) => change.nextCursor > doneTo)!;
      if (!isTooLarge(error) || entries.length === 1) return { doneTo, error };
      this.#batchBytesMax = entries.reduce((sum, { length }) => sum + length, 0) / 2;
      return { doneTo, error: null };
    }
  }

  async #read(log: StoredLog, options: CallOptions): Promise<number> {
    const [stored, end] = await Promise.all([log.keys.get(cursorKey(this.#source), options), log.end(options)]);
    this.#known = end.index;
    return decodeCursor(stored?.value);
  }

  #divide(effects: readonly AppendEffect[], cursor: number): readonly Batch[] {
    const batches: Batch[] = [];
    for (let next = 0; next < effects.length;) {
      const entries: Uint8Array[] = [];
      for (let bytes = 0; next < effects.length && entries.length < APPENDED_ENTRIES_MAX; next++) {
        const entry = encodeEntry("", effects[next]!.bytes);
        bytes += entry.length;
        if (entries.length > 0 && bytes > this.#batchBytesMax) break;
        entries.push(entry);
      }
      const before = batches.at(-1)?.change.nextCursor ?? cursor;
      batches.push({ entries, change: { source: this.#source, cursor: before, nextCursor: effects[next - 1]!.id } });
    }
    return batches;
  }

  /** Yields the batches that the log has taken, in their order, and throws at the first that fails. */
  async *#send(log: StoredLog, batches: readonly Batch[], options: CallOptions): AsyncGenerator<Batch> {
    const results = await Promise.allSettled(batches.map((batch) => this.#sendCommand(log, batch, options)));
    let isPipelined = true;
    for (const [place, batch] of batches.entries()) {
      const result = results[place]!;
      if (isPipelined && result.status === "rejected") throw result.reason;
      const end: number | null = isPipelined && result.status === "fulfilled" ? result.value : null;
      isPipelined = end !== null;
      this.#known = end ?? (await this.#sendAfterSplit(log, batch, options));
      yield batch;
    }
  }

  #sendCommand(log: StoredLog, { entries, change }: Batch, options: CallOptions): Promise<number | null> {
    return log.connection.sender.appendEffects(log.keys, this.#known, entries, change, options);
  }

  /** Returns the index of the last entry. */
  async #sendAfterSplit(log: StoredLog, batch: Batch, options: CallOptions): Promise<number> {
    const { sender, transact } = log.connection;
    this.#known = (await log.end(options)).index;
    const end = await this.#sendCommand(log, batch, options);
    if (end !== null) return end;
    return transact(async (tx) => {
      const last = await new TransactionAppends().add(tx.in(log.keys), batch.entries);
      const cursor = (): PlannedCommand<unknown> => sender.planCursor(log.keys, batch.change);
      tx.buffer("cursor", cursor, async (command, _, scope) => scope.write(command));
      return last;
    }, options);
  }
}
