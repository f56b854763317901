import type { Replica } from "@quorate/log";
import type { Clock } from "@quorate/machine";

/** A quarter of the least patience of an attempt, so that it still meets its deadline. */
const WAIT_MS_MAX = 500;
const POLL_MS = 10;

/**
 * Calls `proceed` once the standby has what this leader has applied, or has been too slow (standby rule
 * 12). Calls it at once if there is no standby.
 */
export function waitForStandby(clock: Clock, replica: Replica, proceed: () => void): void {
  const { appliedTo, standby: atStart } = replica.state();
  if (!atStart) return proceed();
  const deadlineMs = clock.nowMs() + WAIT_MS_MAX;
  const check = (): void => {
    const { standby } = replica.state();
    const isMissing = !!standby && standby.lagSlots > 0 && standby.standbyTo < appliedTo;
    if (isMissing && standby.lagMs <= WAIT_MS_MAX && clock.nowMs() < deadlineMs) clock.after(POLL_MS, check);
    else proceed();
  };
  check();
}
