import type { EntryTime } from "@quorate/base";
import type { LogDate } from "../contract/extensions.ts";
import type { LogRules } from "../contract/log-rules.ts";

/** What the clocks show within a step (rule 45). */
export class EntryClock implements EntryTime {
  logTimeMs = 0;
  isUniform = false;
  readonly #log: { readonly date: LogDate | null; readonly rules: LogRules };
  #stampedMs = 0;

  constructor(log: { readonly date: LogDate | null; readonly rules: LogRules }) {
    this.#log = log;
  }

  /** @param stampedMs - the leader's wall clock, if the batch has it. */
  beginBatch(logTimeMs: number, stampedMs: number | null | undefined): void {
    this.logTimeMs = logTimeMs;
    // The few batches that no leader has dated, such as that of a failover, need a value that all replicas know.
    this.#stampedMs = stampedMs ?? this.#log.date?.nowMs ?? Math.floor(logTimeMs);
  }

  /** It is not fixed for a batch, because a command or a move within the batch may set the date. */
  get dateMs(): number {
    return this.#findLogDateMs() ?? this.#stampedMs;
  }

  /** Whether the leader must write its wall clock into the batches, because the log has no date to show. */
  get needsStamps(): boolean {
    return this.#findLogDateMs() === null;
  }

  #findLogDateMs(): number | null {
    const { date, rules } = this.#log;
    return rules.hasOneDate ? (date?.nowMs ?? date?.reachedMs ?? null) : null;
  }
}
