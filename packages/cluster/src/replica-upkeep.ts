import type { Clock, QuorateError } from "@quorate/base";
import type { Replica } from "@quorate/log";
import { repeat } from "./runtime/timers.ts";

/** Milliseconds between two checks of the replica's state. */
const POLL_MS = 1_000;

/**
 * Checks the cluster's lease length regularly while this node leads, and changes it to `leaseMs` if
 * it differs. The length is stored in the log with the set of members, so that all replicas agree
 * on it. Returns the function that stops the checks.
 */
export function adjustLease(clock: Clock, replica: Replica, leaseMs: number): () => void {
  return repeat(clock, POLL_MS, () => {
    const { role, membership } = replica.state();
    if (role !== "leader" || membership.members.leaseMs === leaseMs) return;
    clock.reached?.("lease-adjusted");
    // Ignore the result. If the change is refused, for example because another one is in progress,
    // the next check tries again.
    const options = { plannedAtSlot: membership.slot };
    replica.changeMembers({ ...membership.members, leaseMs }, () => undefined, options);
  });
}

/**
 * Calls `report` if the replica cannot write a checkpoint, that is, a snapshot on its disk. Of
 * several failures in a row, only the first is reported. Returns the function that stops the
 * reporting.
 */
export function reportCheckpointErrors(
  clock: Clock,
  replica: Replica,
  report: (error: QuorateError) => void,
): () => void {
  let lastError: QuorateError | null = null;
  return repeat(clock, POLL_MS, () => {
    const { checkpointError } = replica.state();
    if (checkpointError !== null && lastError === null) report(checkpointError);
    lastError = checkpointError;
  });
}
