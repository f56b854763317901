/** The latch of a log. With it, the nodes refuse an append if a lock has a claim that the writer has not seen (log rule 20). */
import { QuorateError } from "@quorate/base";
import { decodeMark, entryKey, LATCH_KEY } from "@quorate/kv";
import type { CallOptions } from "@quorate/machine";
import { readEntry, toLogEntry } from "./entries.ts";
import { persistUntil } from "./failures.ts";
import type { StoredLog } from "./stored-log.ts";
import type { LogEntry } from "./types.ts";

/** For built-in stores: an option of `replica.call`, and a member of the replica. */
export const LATCH: unique symbol = Symbol.for("quorate.latch");

const RECENT_ENTRIES_MAX = 256;
const RECENT_BYTES_MAX = 8 << 20;

/** Appends that share a guard keep their order: once one is refused, so are all later ones. */
export interface LatchGuard {
  /** The highest latch that the appends may pass. It is asked when a batch leaves. */
  latchMax(): number;
  /** The appender sets this, and rejects the appends with it. */
  refusal: QuorateError | null;
}

export type LatchUse = "set" | LatchGuard;

export interface LatchOptions extends CallOptions {
  readonly [LATCH]?: LatchUse;
}

export class LogLatch {
  readonly #log: StoredLog;
  readonly #signal: AbortSignal;

  constructor(log: StoredLog, signal: AbortSignal) {
    this.#log = log;
    this.#signal = signal;
  }

  get isSupported(): boolean {
    return this.#log.connection.sender.mayLatch;
  }

  /** Returns the last entries up to `index`, in their order; none if the latch has expired. It waits out an outage. */
  readRecent(index: number): Promise<LogEntry[]> {
    const persist = persistUntil(this.#log.connection.clock, this.#signal);
    return persist(async (options) => {
      if ((await readLatch(this.#log, options)) === 0) return [];
      const span = { from: entryKey(Math.max(1, index - RECENT_ENTRIES_MAX + 1)), end: entryKey(index + 1) };
      const entries: LogEntry[] = [];
      let bytes = 0;
      for await (const stored of this.#log.keys.scan(span, { ...options, descending: true })) {
        entries.push(toLogEntry(readEntry(stored), null));
        bytes += stored.value.length;
        if (bytes > RECENT_BYTES_MAX) break;
      }
      return entries.reverse();
    });
  }
}

export async function readLatch(log: StoredLog, options: CallOptions): Promise<number> {
  return decodeMark((await log.keys.get(LATCH_KEY, options))?.value);
}

export function trip(guard: LatchGuard): QuorateError {
  guard.refusal ??= new QuorateError("REFUSED", "Another writer has claimed the lock of the log.", {
    outcome: "not-applied",
  });
  return guard.refusal;
}
