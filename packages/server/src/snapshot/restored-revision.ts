import { QuorateError } from "@quorate/base";

/** More changes than one group can apply in a millisecond. */
const REVISIONS_PER_MS = 1000;
/**
 * Added to the revision of a snapshot that is above the present time. Then the clock is behind, or it
 * was ahead when the saved cluster was itself restored.
 */
export const REVISION_JUMP = 1_000_000_000;
/** A clock before this time was never set. */
const CLOCK_MIN_MS = Date.UTC(2026, 0, 1);
/** Until this time, restored clusters use less than half of the revisions, which end at 2^53. */
const CLOCK_MAX_MS = Date.UTC(2100, 0, 1);

/**
 * Returns the present time in milliseconds since 1970, for `restoredRevision`.
 *
 * @param failure - begins the message of the error.
 * @throws QuorateError `BAD_OPTION` if the clock is obviously wrong.
 */
export function readRestoreTime(failure: string = "the snapshot was not restored"): number {
  const nowMs = Date.now();
  if (nowMs >= CLOCK_MIN_MS && nowMs < CLOCK_MAX_MS) return nowMs;
  const at = new Date(nowMs).toISOString();
  throw new QuorateError(
    "BAD_OPTION",
    `${failure}: the clock of this machine says ${at}, and the new cluster would get wrong revisions from it. Set the clock, and try again`,
    { outcome: "not-applied", detail: { at } },
  );
}

/**
 * Returns the revision from which a group continues after a restore: the microseconds since 1970.
 *
 * Revisions serve as session ids and fencing tokens. So the group must not use those that an earlier
 * cluster has used after the snapshot. This can be the saved cluster, or one that was restored from
 * the same snapshot. Both began at an earlier time or at 0, and apply less than one change per
 * microsecond, so all their revisions are lower.
 *
 * @param savedRevision - revision of the group in the snapshot.
 */
export function restoredRevision(savedRevision: number, nowMs: number): number {
  const revision = nowMs * REVISIONS_PER_MS;
  return revision > savedRevision ? revision : savedRevision + REVISION_JUMP;
}
