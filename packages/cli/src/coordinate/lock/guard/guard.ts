/**
 * The guard is a process that accompanies each command under a lock. It kills the command when the
 * runner (`lock run` or `elect`) cannot: because the runner has died, or hangs until the lock ends.
 */
import { once } from "node:events";
import { createInterface } from "node:readline";

import { type Family, ProcessFamily } from "./process-family.ts";

/** One line of JSON on the guard's standard input. Each replaces the one before. */
export interface GuardOrder {
  readonly family: Family;
  /** When the lock ends, by {@link machineTimeMs}. */
  readonly deadlineMs: number;
}

/** A monotonic clock that is the same in all processes, unlike `performance.now()`. */
export function machineTimeMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

/** The main function of the guard. If the command ends in time, the runner kills the guard. */
export async function runGuard(): Promise<void> {
  // `killall node` must not end the runner and its guard together.
  process.title = "quorate-guard";
  for (const signal of ["SIGHUP", "SIGINT", "SIGQUIT", "SIGTERM", "SIGUSR2"]) process.on(signal, () => undefined);
  let order: GuardOrder | undefined;
  let timer: NodeJS.Timeout | undefined;
  const lines = createInterface({ input: process.stdin });
  // `setImmediate` lets a guard that was slow read the orders that have arrived meanwhile.
  const checkDeadline = (): void => {
    const leftMs = order!.deadlineMs - machineTimeMs();
    clearTimeout(timer);
    if (leftMs > 0) timer = setTimeout(() => setImmediate(checkDeadline), leftMs).unref();
    else lines.close();
  };
  lines.on("line", (line) => {
    // The runner may have died in the middle of a line. Only a whole order ends with this field.
    if (!/"deadlineMs":[\d.]+\}$/.test(line)) return;
    order = JSON.parse(line) as GuardOrder;
    setImmediate(checkDeadline);
  });
  await once(lines, "close");
  if (order !== undefined) await new ProcessFamily(order.family, () => undefined).kill();
  process.exit(0);
}
