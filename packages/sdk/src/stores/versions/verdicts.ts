/**
 * Tells a real conflict from one that only this engine sees (log rule 23).
 *
 * Each replica reports its latest conflicts. A replica rejects the commit of another engine only if a report lists it,
 * so each listed conflict goes back to a replica with the caller's engine, unless none has applied the entry.
 */
import { backoffMs } from "@quorate/base";
import type { StoredEntry } from "../../logs/entries.ts";
import { listReports, type Reporter } from "../shared/roster.ts";
import { engineOf } from "../shared/store-versions.ts";
import { waitMs } from "../shared/waits.ts";
import type { ComparerParts } from "../snapshots/comparer.ts";

/** A replica that lags by more conflicts needs a snapshot. */
const REPORTED_MAX = 256;
const FIRST_POLL_MS = 5;

export class Verdicts {
  /** The indexes for this replica's report. */
  conflicts: readonly number[] = [];
  readonly #parts: ComparerParts;
  readonly #reporter: Reporter;
  #confirmed = new Set<number>();
  #mixedUntilMs = -Infinity;

  constructor(parts: ComparerParts, reporter: Reporter) {
    this.#parts = parts;
    this.#reporter = reporter;
  }

  noteApplied(batch: readonly StoredEntry[], results: readonly unknown[]): void {
    const { store } = this.#parts;
    if (store.versions === null) return;
    for (const [offset, entry] of batch.entries()) {
      if (store.isForeign(entry)) this.#mixedUntilMs = this.#nowMs + waitMs("reportLifetime");
      if (!store.versions.isConflict(results[offset])) continue;
      this.conflicts = [...this.conflicts, entry.index].slice(-REPORTED_MAX);
      if (this.#nowMs < this.#mixedUntilMs) this.#reporter.hurry();
    }
  }

  /** Resolves with true if another replica has rejected the entry too. */
  async confirmConflict(entry: StoredEntry): Promise<boolean> {
    if (this.#confirmed.has(entry.index)) return true;
    const { keys } = this.#parts;
    const endMs = this.#nowMs + waitMs("handover");
    for (let polls = 0; this.#nowMs < endMs; polls++) {
      const reports = [...(await listReports(keys)).values()].filter(({ state }) => state !== "outvoted");
      this.#confirmed = new Set(reports.flatMap(({ conflicts = [] }) => conflicts));
      if (this.#confirmed.has(entry.index)) return true;
      const judges = reports.filter(({ state, engine }) => state !== "halted" && engine === engineOf(entry));
      if (judges.length === 0 || judges.some(({ index }) => index >= entry.index)) break;
      await keys.pause(backoffMs(FIRST_POLL_MS, polls, waitMs("handoverPoll")));
    }
    return false;
  }

  get #nowMs(): number {
    return this.#parts.keys.log.connection.clock.nowMs();
  }
}
