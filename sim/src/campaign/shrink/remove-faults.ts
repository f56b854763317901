import type { Fault } from "../../world/facts/fault.ts";
import { keepFaults } from "../../faults/schedule.ts";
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

/**
 * Removes faults that the failure does not need. It first tries to remove all faults at once, then
 * half of the schedule at a time, then a quarter, and so on down to pairs. This is delta debugging
 * (A. Zeller, R. Hildebrandt, *Simplifying and Isolating Failure-Inducing Input*, 2002).
 */
export async function removeFaults(attempts: Attempts, order: "last to first" | "first to last"): Promise<void> {
  let size = attempts.best.schedule.length;
  while (size >= 2 && !attempts.isOver) {
    // Number of faults that were tried and must stay. If `order` is "first to last", they are the
    // first faults of the schedule. Otherwise they are the last ones.
    let keptFaults = 0;
    while (keptFaults < attempts.best.schedule.length && !attempts.isOver) {
      const { schedule } = attempts.best;
      const count = Math.min(size, schedule.length - keptFaults);
      const from = order === "first to last" ? keptFaults : schedule.length - keptFaults - count;
      if (!(await attempts.try({ ...attempts.best, schedule: withoutFaults(schedule, from, count) })))
        keptFaults += count;
    }
    if (size === 2) return;
    size = Math.min(Math.ceil(size / 2), attempts.best.schedule.length);
  }
}

/** Returns the schedule without some faults. The others strike at the same times as before. */
export function withoutFaults(schedule: readonly Fault[], from: number, count: number): readonly Fault[] {
  const numbers = schedule.map((_, index) => index + 1);
  return keepFaults(schedule, numbers.toSpliced(from, count));
}
