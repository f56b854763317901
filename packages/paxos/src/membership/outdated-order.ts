import type { Core } from "../core.ts";
import type { OrderOptions, Refusal } from "../engine.ts";

/**
 * Returns a refusal if a request was planned on another membership than the one in force; otherwise
 * `null`.
 *
 * Such a request may be based on outdated information. For example, it may remove a voter that was
 * dead when the request was planned, but that works again now.
 */
export function refuseOutdated({ learner }: Core, { plannedAtSlot }: OrderOptions): Refusal | null {
  const { slot } = learner.membership;
  if (plannedAtSlot === undefined || plannedAtSlot === slot) return null;
  const why =
    `the members have changed: the request was planned on the membership of slot ${plannedAtSlot}, ` +
    `and that of slot ${slot} is in force. Plan it again`;
  return { why };
}
