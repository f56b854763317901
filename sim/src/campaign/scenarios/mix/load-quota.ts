/**
 * Deals CPU time to the load of a run. It counts events, because a seed must determine its run.
 *
 * A call costs several times as much with data on disk or under most low limits, so those runs get a small quota, and
 * the others a large one. The quota does not depend on the faults, because that would favour the mild ones.
 */
import { nameWork } from "../../../world/facts/coverage.ts";
import { hasDataOnDisk } from "../../../world/facts/data-limits.ts";
import { ALL_LOW_VALUES } from "../../../world/facts/low-limits.ts";
import { IgnoringObserver } from "../../../world/facts/observer.ts";
import type { ScenarioRun } from "../scenario.ts";

/** No scenario has faults for longer. */
export const FAULT_SECONDS: number = 10;
/** A run takes further rounds, up to the large quota, until each workload has completed so many calls under faults. */
export const CALLS_UNDER_FAULTS_MIN: number = 5;

const QUOTA_EVENTS = { small: 30_000, large: 100_000 };
/** A round costs about this much even without a crowd. */
const ROUND_EVENTS = 15_000;

export class LoadQuota extends IgnoringObserver {
  readonly isLarge: boolean;
  readonly #run: Pick<ScenarioRun, "plan" | "world">;
  readonly #eventsMax: number;
  /** The events of the rounds that have ended. */
  #spentEvents = 0;
  /** Null between rounds. */
  #round: { readonly firstEvent: number; hasMetFault: boolean } | null = null;

  constructor(run: Pick<ScenarioRun, "plan" | "world">) {
    super();
    const { lowLimits } = run.world;
    const isCostly = hasDataOnDisk(lowLimits) || Object.keys(lowLimits).length > ALL_LOW_VALUES.size / 2;
    this.#run = run;
    this.isLarge = !isCostly;
    this.#eventsMax = isCostly ? QUOTA_EVENTS.small : QUOTA_EVENTS.large;
  }

  get allowsRound(): boolean {
    const { plan, world } = this.#run;
    const isStarved = (name: string): boolean =>
      world.coverage.count(nameWork("calls under faults", name)) < CALLS_UNDER_FAULTS_MIN;
    return this.#spentEvents + ROUND_EVENTS <= (plan.workloads.some(isStarved) ? QUOTA_EVENTS.large : this.#eventsMax);
  }

  /** The crowd waits for the first fault of a round. Otherwise it might spend the quota on a healthy cluster. */
  get allowsCrowd(): boolean {
    const { areFaultsActive, time } = this.#run.world;
    if (!areFaultsActive || this.#round?.hasMetFault !== true) return false;
    return this.#spentEvents + time.eventsRun - this.#round.firstEvent < this.#eventsMax;
  }

  /** Runs one round of load, and deducts its events. */
  async spendOn(load: () => Promise<unknown>): Promise<void> {
    const { time } = this.#run.world;
    const round = (this.#round = { firstEvent: time.eventsRun, hasMetFault: false });
    await load();
    this.#spentEvents += time.eventsRun - round.firstEvent;
    if (this.#round === round) this.#round = null;
  }

  override faultStruck(): void {
    if (this.#round !== null) this.#round.hasMetFault = true;
  }
}
