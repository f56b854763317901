/**
 * What a replica knows while it waits to apply an entry of another engine: which replicas can help, how long they have
 * been silent, and why it doubts its own result.
 */
import type { StoredEntry } from "../../logs/entries.ts";
import { listReports, type ReplicaReport } from "../shared/roster.ts";
import { type Doubt, engineOf } from "../shared/store-versions.ts";
import { STALL_MS, waitMs } from "../shared/waits.ts";
import type { ComparerParts } from "../snapshots/comparer.ts";

/** A witness runs the command twice, once with triggers, and cannot report meanwhile. */
const DRY_RUN_FACTOR = 5;
const SLOW_ENTRIES_MAX = 16;

/** Measures for how long some replicas have reported no progress. */
export class Silence {
  ms = 0;
  #progress = "";
  #slowEntries: readonly { readonly index: number; readonly ms: number }[] = [];

  /** An entry that was slow here keeps the others silent too. */
  noteApplied(index: number, ms: number): void {
    if (DRY_RUN_FACTOR * ms < waitMs("witness")) return;
    this.#slowEntries = [...this.#slowEntries, { index, ms }].slice(-SLOW_ENTRIES_MAX);
  }

  /** For how long earlier entries may keep one of these replicas silent. */
  excusedMs(reports: readonly ReplicaReport[]): number {
    if (reports.some(({ state, awaitsSnapshot }) => state === "loading" || awaitsSnapshot)) return STALL_MS;
    const ahead = this.#slowEntries.filter((slow) => reports.some(({ index }) => index < slow.index));
    return DRY_RUN_FACTOR * Math.max(0, ...ahead.map(({ ms }) => ms));
  }

  note(reports: readonly ReplicaReport[], elapsedMs: number): void {
    const progress = reports.map(({ owner, state, index }) => `${owner} ${state} ${index}`).join();
    this.ms = progress === this.#progress ? this.ms + elapsedMs : 0;
    this.#progress = progress;
  }
}

export class Inquiry {
  readonly entry: StoredEntry;
  readonly engine: string;
  /** The published hash of the entry's changes. */
  hash: string | null = null;
  /** The reports of the other replicas, as of the last `readReports`. */
  others: readonly ReplicaReport[] = [];
  /** The same, by their ids. */
  reports: ReadonlyMap<string, ReplicaReport> = new Map();
  readonly #silences: Readonly<Record<"witnesses" | "helpers", Silence>>;
  readonly #parts: ComparerParts;
  #dryRun: { readonly hash: string | null; readonly doubt: Doubt | null; readonly ms: number } | null = null;
  #lastReadMs: number;

  /** @param ofWitnesses - outlasts this inquiry, so that a dead witness is awaited only once. */
  constructor(parts: ComparerParts, entry: StoredEntry, ofWitnesses: Silence) {
    this.#silences = { witnesses: ofWitnesses, helpers: new Silence() };
    this.#lastReadMs = parts.keys.log.connection.clock.nowMs();
    this.#parts = parts;
    this.entry = entry;
    this.engine = engineOf(entry)!;
  }

  get witnesses(): ReplicaReport[] {
    return this.#helpers.filter(({ engine }) => engine === this.engine);
  }

  /** The replicas that can save a snapshot with the entry, now or once they have applied it. */
  get suppliers(): ReplicaReport[] {
    return this.#helpers.filter(({ hasSnapshots }) => hasSnapshots);
  }

  get #helpers(): ReplicaReport[] {
    return this.others.filter(({ state, engine, index }) => {
      if (engine === undefined || state === "halted" || state === "outvoted" || state === "contested") return false;
      return index >= this.entry.index || engine === this.engine;
    });
  }

  async readReports(): Promise<void> {
    const reports = await listReports(this.#parts.keys);
    reports.delete(this.#parts.id);
    this.reports = reports;
    this.others = [...reports.values()];
    const nowMs = this.#parts.keys.log.connection.clock.nowMs();
    // A longer gap is an outage of the cluster, which keeps the others from reporting too.
    const elapsedMs = Math.min(nowMs - this.#lastReadMs, waitMs("reportGap"));
    this.#lastReadMs = nowMs;
    this.#silences.witnesses.note(this.witnesses, elapsedMs);
    this.#silences.helpers.note(this.#helpers, elapsedMs);
  }

  async findDoubt(): Promise<Doubt | null> {
    if (this.#dryRun?.hash === this.hash) return this.#dryRun.doubt;
    const { keys, store } = this.#parts;
    const beganMs = keys.log.connection.clock.nowMs();
    const doubt = await store.rehearse(this.entry, this.hash);
    this.#dryRun = { hash: this.hash, doubt, ms: keys.log.connection.clock.nowMs() - beganMs };
    return doubt;
  }

  async seemDead(who: "witnesses" | "helpers"): Promise<boolean> {
    const silence = this.#silences[who];
    const ms = silence.ms - (who === "witnesses" ? silence.excusedMs(this.witnesses) : 0);
    if (ms < waitMs("witness")) return false;
    await this.findDoubt();
    return ms >= waitMs("witness") + DRY_RUN_FACTOR * this.#dryRun!.ms;
  }
}
