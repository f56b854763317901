/**
 * Publishes the outcomes of the calls that have this replica's engine (docs/internals/protocol-sqlite-versions.md).
 *
 * 1. Before an entry, it decides whether the store hashes the changes: always while engines are mixed, and otherwise
 *    for a sample of this replica's own calls.
 * 2. After the entry, it adds the outcome to its page.
 * 3. It writes the pages before each report, and at once while engines are mixed.
 *
 * Invariant: applying an entry never waits for a write of this class.
 */
import type { StoredEntry } from "../../logs/entries.ts";
import type { StoreLineage } from "../local/store-lineage.ts";
import { KEY, outcomesOf } from "../shared/key-names.ts";
import { readProgress } from "../shared/progress.ts";
import { findRefusal, listReports, type Reporter } from "../shared/roster.ts";
import type { StoreKeys } from "../shared/store-keys.ts";
import { type ApplyPlan, engineOf, type StoreVersions } from "../shared/store-versions.ts";
import { waitMs } from "../shared/waits.ts";
import type { ComparerParts } from "../snapshots/comparer.ts";
import { nameEntry, type OutcomePage } from "./outcomes.ts";

/** A token bucket. The minimum cost also bounds the stored hashes, to five a second. */
const SAMPLES = { shareOfTime: 0.01, burstMs: 200, costMsMin: 2, callMsMax: 50 };

export class Witness {
  readonly #parts: ComparerParts;
  readonly #versions: StoreVersions;
  readonly #lineage: StoreLineage;
  readonly #reporter: Reporter;
  #isMixed = false;
  /** The index that some replica had reached when this one started. Entries up to it are a replay, and publish no outcomes. */
  #replaysTo = 0;
  #current = { key: "", page: {} as OutcomePage };
  readonly #unpublished = new Map<string, OutcomePage>();
  #lastPublication: Promise<void> = Promise.resolve();
  #bucketFullAtMs = -Infinity;
  #sampleBeganMs: number | null = null;

  constructor(parts: ComparerParts, lineage: StoreLineage, reporter: Reporter) {
    this.#parts = parts;
    this.#versions = parts.store.versions!;
    this.#lineage = lineage;
    this.#reporter = reporter;
    let repairCount = 0;
    parts.standing.onChange(() => {
      if (this.#isRefuted || repairCount !== parts.standing.repairCount) this.#dropOutcomes();
      repairCount = parts.standing.repairCount;
    });
  }

  /** Must follow the first report, so that of two replicas that start together, one sees the other. */
  async start(): Promise<void> {
    [this.#replaysTo] = await Promise.all([readProgress(this.#parts.keys), this.#announceMix()]);
  }

  /** Resolves when the replica has ended. */
  async run(): Promise<void> {
    const { keys } = this.#parts;
    for (;;) {
      await keys.pause(waitMs("reportRenewal"));
      if (keys.signal.aborted) return;
      await this.#announceMix();
    }
  }

  hear(isMixed: boolean): void {
    if (isMixed && !this.#isMixed) this.#reporter.hurry();
    this.#isMixed = isMixed;
  }

  plan(entry: StoredEntry, isOwnCall: boolean): ApplyPlan | null {
    // An own call ends the replay. On an empty store, the first call may be sent before `start` reads the others' progress.
    if (isOwnCall) this.#replaysTo = 0;
    if (!this.#isWitnessOf(entry)) return null;
    if (this.#isMixed) return { kind: "hash" };
    const beganMs = this.#nowMs;
    if (!isOwnCall || (this.#bucketFullAtMs - beganMs) * SAMPLES.shareOfTime > SAMPLES.burstMs) return null;
    const isAffordable = (): boolean => {
      if (this.#nowMs - beganMs > SAMPLES.callMsMax) return false;
      this.#sampleBeganMs = this.#nowMs;
      return true;
    };
    return { kind: "sample", isAffordable };
  }

  noteApplied(entry: StoredEntry): void {
    this.#chargeSample();
    const outcome = this.#versions.lastOutcome();
    if (outcome === null || !this.#isWitnessOf(entry)) return;
    const key = outcomesOf(entry.index) + this.#parts.id;
    const earlier = key === this.#current.key ? this.#current.page : {};
    this.#current = { key, page: { ...earlier, [nameEntry(entry, this.#lineage)]: outcome } };
    this.#unpublished.set(key, this.#current.page);
    if (this.#isMixed) void this.publish();
  }

  /** Writes the unpublished outcomes, and never rejects. Outcomes that the cluster refuses are dropped. */
  publish(keys: StoreKeys = this.#parts.keys): Promise<void> {
    this.#lastPublication = this.#lastPublication.then(async () => {
      // They are kept for the acquittal, because no other replica may have them.
      if (this.#parts.standing.isInDoubt) return;
      await Promise.all([...this.#unpublished].map(([key, page]) => this.#write(keys, key, page)));
    });
    return this.#lastPublication;
  }

  async #write(keys: StoreKeys, key: string, page: OutcomePage): Promise<void> {
    try {
      await keys.write(key, page);
    } catch (error) {
      // Keep the page, because a replica that is closing publishes once more.
      if (keys.signal.aborted) return;
      if (this.#isMixed) this.#parts.warnOfWrite("could not publish outcomes for replicas with another engine", error);
    }
    if (this.#unpublished.get(key) === page) this.#unpublished.delete(key);
  }

  async #announceMix(): Promise<void> {
    const { keys } = this.#parts;
    if (this.#reporter.refusal !== null) return;
    const own = this.#versions.engine;
    const reports = [...(await listReports(keys)).values()];
    if (!reports.some(({ state, engine = own }) => state !== "halted" && engine !== own)) return;
    if ((await findRefusal(keys.write(KEY.observeOrder, {}, waitMs("observeLifetime")))) === null) this.hear(true);
  }

  #isWitnessOf(entry: StoredEntry): boolean {
    if (this.#isRefuted || !this.#reporter.hasJoined) return false;
    return entry.index > this.#replaysTo && engineOf(entry) === this.#versions.engine;
  }

  get #isRefuted(): boolean {
    const { name } = this.#parts.standing;
    return name === "contested" || name === "outvoted";
  }

  #dropOutcomes(): void {
    this.#unpublished.clear();
    this.#current = { key: "", page: {} };
  }

  #chargeSample(): void {
    if (this.#sampleBeganMs === null) return;
    const costMs = Math.max(SAMPLES.costMsMin, this.#nowMs - this.#sampleBeganMs);
    this.#bucketFullAtMs = Math.max(this.#bucketFullAtMs, this.#nowMs) + costMs / SAMPLES.shareOfTime;
    this.#sampleBeganMs = null;
  }

  get #nowMs(): number {
    return this.#parts.keys.log.connection.clock.nowMs();
  }
}
