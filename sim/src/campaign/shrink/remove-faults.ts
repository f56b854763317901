import type { Fault } from "../../world/facts/fault.ts";
import { keepFaults } from "../../faults/schedule.ts";
import { reduceList } from "../../search/delta-debugging.ts";
import type { Attempts } from "./attempts.ts";

/**
 * Halves the load phase as long as the case still fails.
 *
 * This is for violations that are found only after the load phase, because it is unknown how much
 * of the load they need. If a violation is found earlier, `Attempts` shortens the run to end there.
 */
export async function halveSeconds(attempts: Attempts): Promise<void> {
  let halved = true;
  while (halved && attempts.best.config.seconds > 1) {
    const { config } = attempts.best;
    halved = await attempts.try({ ...attempts.best, config: { ...config, seconds: Math.ceil(config.seconds / 2) } });
  }
}

/** Removes the faults of a scenario that have not struck, and then each workload that the failure does not need. */
export async function reducePlan(attempts: Attempts): Promise<void> {
  await attempts.try({ ...attempts.best, schedule: keepFaults(attempts.best.schedule, attempts.best.struck) });
  for (const name of attempts.best.config.plan!.workloads) {
    const { config } = attempts.best;
    const workloads = config.plan!.workloads.filter((other) => other !== name);
    await attempts.try({ ...attempts.best, config: { ...config, plan: { ...config.plan!, workloads } } });
  }
}

/** Removes groups of faults that the failure does not need, down to pairs. `makeOneMinimal` tries the single ones. */
export function removeFaults(attempts: Attempts, order: "last to first" | "first to last"): Promise<void> {
  return reduceList({
    list: () => attempts.best.schedule,
    tryWithout: (from, count) =>
      attempts.try({ ...attempts.best, schedule: withoutFaults(attempts.best.schedule, from, count) }),
    isOver: () => attempts.isOver,
    lastSize: 2,
    order,
  });
}

/** Returns the schedule without some faults. The others strike at the same times as before. */
export function withoutFaults(schedule: readonly Fault[], from: number, count: number): readonly Fault[] {
  const numbers = schedule.map((_, index) => index + 1);
  return keepFaults(schedule, numbers.toSpliced(from, count));
}
