/** What a replica knows while it stands before one foreign entry: who can help, for how long they are silent, and its own doubt. */
import type { StoredEntry } from "../../logs/entries.ts";
import { KEY } from "../shared/key-names.ts";
import { listReports, type ReplicaReport } from "../shared/roster.ts";
import { type Doubt, engineOf } from "../shared/store-versions.ts";
import { waitMs } from "../shared/waits.ts";
import type { ComparerParts } from "../snapshots/comparer.ts";

/** A witness runs the command twice, once with triggers, and cannot report meanwhile. */
const DRY_RUN_FACTOR = 5;

export class Inquiry {
  readonly entry: StoredEntry;
  readonly engine: string;
  /** The published hash of the entry's changes. */
  hash: string | null = null;
  /** The reports of the other replicas, as of the last `readReports`. */
  others: readonly ReplicaReport[] = [];
  /** Only pauses count, because an outage of the cluster keeps the others from reporting too. */
  #silentMs = 0;
  readonly #parts: ComparerParts;
  #dryRun: { readonly hash: string | null; readonly doubt: Doubt | null; readonly ms: number } | null = null;
  #progress = "";

  constructor(parts: ComparerParts, entry: StoredEntry) {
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

  get hasOnlyOldWitnesses(): boolean {
    return this.witnesses.length > 0 && !this.witnesses.some(({ publishesOutcomes }) => publishesOutcomes);
  }

  get #helpers(): ReplicaReport[] {
    return this.others.filter(({ state, engine, index }) => {
      if (engine === undefined || state === "halted" || state === "outvoted") return false;
      return index >= this.entry.index || engine === this.engine;
    });
  }

  async readReports(): Promise<void> {
    const reports = await listReports(this.#parts.keys);
    reports.delete(this.#parts.id);
    this.others = [...reports.values()];
    const progress = this.#helpers.map(({ state, index }) => `${state} ${index}`).join();
    if (progress !== this.#progress) this.#silentMs = 0;
    this.#progress = progress;
  }

  async pause(ms: number): Promise<void> {
    await this.#parts.keys.pause(ms);
    this.#silentMs += ms;
  }

  async findDoubt(): Promise<Doubt | null> {
    if (this.#dryRun?.hash === this.hash) return this.#dryRun.doubt;
    const { keys, store } = this.#parts;
    const beganMs = keys.log.connection.clock.nowMs();
    const doubt = await store.rehearse(this.entry, this.hash);
    this.#dryRun = { hash: this.hash, doubt, ms: keys.log.connection.clock.nowMs() - beganMs };
    return doubt;
  }

  /** Whether the others seem dead, and nothing speaks against applying the entry. */
  async mayGiveUp(): Promise<boolean> {
    if (this.#silentMs < waitMs("witness") || (await this.findDoubt()) !== null) return false;
    if ((await this.#parts.keys.readText(KEY.saving)) !== null) this.#silentMs = 0;
    return this.#silentMs >= waitMs("witness") + DRY_RUN_FACTOR * this.#dryRun!.ms;
  }
}
