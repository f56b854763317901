/**
 * Whether a replica may answer from its store (log rules 26 to 29).
 *
 * | standing | the replica | leaves it when |
 * | --- | --- | --- |
 * | `trusted` | serves | it has a reason to compare itself, or a comparison goes against it |
 * | `unverified` | has not yet compared itself with the replicas that run | a comparison upholds it, or no other replica answers |
 * | `contested` | differs from another replica, and no majority says which is right | a second replica agrees, and they are the majority |
 * | `outvoted` | differs from the majority | its store is replaced |
 *
 * In every standing but `trusted`, the replica is **in doubt**. A load ends any doubt, because the snapshot's digest is checked.
 *
 * Invariants:
 * - A replica in doubt answers no call, barrier or read, and publishes neither a snapshot nor an outcome.
 * - A digest acquits a store only if it was taken after the entry that has raised the doubt.
 * - A digest from before a load has no effect after it.
 * - A comparison that is older than the replica never acquits its store.
 */
import type { Verdict } from "../shared/votes.ts";

export type StandingName = "trusted" | "unverified" | "contested" | "outvoted";

/**
 * `new`: the comparison was ordered while this replica ran. Otherwise its voters may be gone, and the store has begun
 * either empty (`replayed`), or with data, with which it may have voted there (`revisited`).
 */
export type ComparisonAge = "new" | "replayed" | "revisited";

/** One digest of this replica, while the votes on it are counted. */
export interface Trial {
  readonly index: number;
  /** Rises with each digest. */
  readonly number: number;
  readonly age: ComparisonAge;
}

const EXPLANATIONS = {
  unverified: "it could not verify its data, and first compares them with the other replicas. Try again shortly",
  contested:
    "its data differ from those of another replica, and no majority says which are right. " +
    "Start a further replica with an empty store, or seed from the right one with replace: true",
  outvoted: "most replicas have other data, and it awaits their snapshot. Use another replica, and keep two running",
} as const;

export class Standing {
  /** Counts the loads that have ended a doubt. What was computed before one may be wrong. */
  repairCount = 0;
  #name: StandingName;
  #isSuspect: boolean;
  /** A digest before this entry does not cover the reason for the doubt. */
  #doubtedAt = 0;
  #trialCount = 0;
  /** Earlier trials have hashed data that a load has replaced. */
  #firstTrialOfData = 0;
  /** Earlier trials precede the last reason for doubt, and so cannot acquit the store. */
  #firstValidTrial = 0;
  /** The count of an earlier trial may end later, but its tie is outdated. */
  #lastConfirmedTrial = 0;
  /** The trials whose votes so far are against this replica. */
  readonly #objections = new Set<Trial>();
  readonly #listeners: (() => void)[] = [];

  /** @param isSuspect - whether the store could not verify its data when it was opened. */
  constructor(isSuspect: boolean) {
    this.#isSuspect = isSuspect;
    this.#name = isSuspect ? "unverified" : "trusted";
  }

  get name(): StandingName {
    return this.#name;
  }

  get isInDoubt(): boolean {
    return this.#name !== "trusted" || this.#objections.size > 0;
  }

  get isOutvoted(): boolean {
    return this.#name === "outvoted";
  }

  /** Whether no second replica has confirmed the store since a reason for doubt. A lone replica serves nevertheless. */
  get isSuspect(): boolean {
    return this.#isSuspect;
  }

  /** Why the replica does not answer, and what to do; null if it answers. */
  get explanation(): string | null {
    if (this.#name !== "trusted") return EXPLANATIONS[this.#name];
    return this.#objections.size > 0 ? EXPLANATIONS.contested : null;
  }

  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** The store may be wrong from the entry `index` on. */
  suspect(index: number): void {
    this.#isSuspect = true;
    this.requireComparison(index);
  }

  /** Some replica is wrong, but nothing points to this one. */
  requireComparison(index: number): void {
    this.#doubtedAt = Math.max(this.#doubtedAt, index);
    this.#firstValidTrial = this.#trialCount + 1;
    this.#become(this.#name === "trusted" ? "unverified" : this.#name);
  }

  contest(): void {
    this.#isSuspect = true;
    this.#become(this.isOutvoted ? "outvoted" : "contested");
  }

  outvote(): void {
    this.#isSuspect = true;
    this.#become("outvoted");
  }

  /** No other replica runs, or this one has no means to ask them. */
  noteAlone(): void {
    if (this.#name === "unverified") this.#become("trusted");
  }

  noteLoaded(): void {
    if (this.isInDoubt) this.repairCount += 1;
    this.#firstTrialOfData = this.#trialCount + 1;
    this.#doubtedAt = 0;
    this.#objections.clear();
    this.#isSuspect = false;
    this.#become("trusted");
  }

  /** Must be called when the digest takes its turn. */
  beginTrial(index: number, age: ComparisonAge): Trial {
    return { index, number: ++this.#trialCount, age };
  }

  /** The votes that are still missing may change `verdict`. */
  notePending(trial: Trial, verdict: Verdict): void {
    const isAgainst = verdict === "tied" || verdict === "outvoted";
    if (trial.number < this.#firstTrialOfData || isAgainst === this.#objections.has(trial)) return;
    if (isAgainst) this.#objections.add(trial);
    else this.#objections.delete(trial);
    this.#become(this.#name);
  }

  abandon(trial: Trial): void {
    if (this.#objections.has(trial)) this.decide(trial, "tied");
  }

  decide(trial: Trial, verdict: Verdict): void {
    if (trial.number < this.#firstTrialOfData || this.isOutvoted) return;
    this.#objections.delete(trial);
    // The voters may have been replaced, together with a faulty `apply`.
    if (verdict === "outvoted" && trial.age !== "replayed") return this.outvote();
    if (trial.age !== "new") return this.#review(trial, verdict);
    if (verdict === "tied" && trial.number > this.#lastConfirmedTrial) {
      this.#firstValidTrial = Math.max(this.#firstValidTrial, trial.number);
      return this.contest();
    }
    const covers = trial.number >= this.#firstValidTrial && trial.index >= this.#doubtedAt;
    if (verdict === "confirmed") this.#lastConfirmedTrial = Math.max(this.#lastConfirmedTrial, trial.number);
    if (verdict === "confirmed" && covers) this.#isSuspect = false;
    const isAcquitted = covers && !this.#isSuspect && (verdict === "confirmed" || verdict === "preferred");
    this.#become(isAcquitted ? "trusted" : this.#name);
  }

  /** One of the votes may be that of this very store, so only a new comparison can decide. */
  #review({ index }: Trial, verdict: Verdict): void {
    if (verdict === "alone" || verdict === "confirmed") this.#become(this.#name);
    else this.requireComparison(index);
  }

  #become(name: StandingName): void {
    this.#name = name;
    for (const listener of this.#listeners) listener();
  }
}
