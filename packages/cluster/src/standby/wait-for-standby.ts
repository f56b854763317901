import type { Clock } from "@quorate/base";
import type { Replica } from "@quorate/log";

/** A quarter of the least patience of an attempt, so that it still meets its deadline. */
const WAIT_MS_MAX = 500;
const POLL_MS = 10;

/** Whether a standby is set for the group. It may have no replicas there yet. */
export function hasStandby(replica: Replica | null | undefined): boolean {
  return replica?.state().membership.members.standby !== undefined;
}

/**
 * Calls `proceed` once the standby has what this leader has applied, or has been too slow (standby rule
 * 12). Calls it at once, with false, if there is no standby or this node does not lead.
 */
export function waitForStandby(
  clock: Clock,
  replica: Replica,
  proceed: (isStored: boolean) => void,
  waitMsMax: number = WAIT_MS_MAX,
): void {
  const { appliedTo, standby: atStart } = replica.state();
  if (!atStart) return proceed(false);
  const deadlineMs = clock.nowMs() + waitMsMax;
  const check = (): void => {
    const { standby } = replica.state();
    if (!standby) return proceed(false);
    if (standby.lagSlots === 0 || standby.standbyTo >= appliedTo) return proceed(true);
    if (standby.lagMs <= waitMsMax && clock.nowMs() < deadlineMs) clock.after(POLL_MS, check);
    else proceed(false);
  };
  check();
}
