import type { NodeContext } from "../runtime/node-context.ts";

const NAMED_MAX = 10;

/** Logs an eviction after the step, because a listener of the node's events must not run inside one. */
export function reportEviction({ clock, warn }: NodeContext, group: number, sessions: readonly number[]): void {
  const more = sessions.length > NAMED_MAX ? ` and ${sessions.length - NAMED_MAX} more` : "";
  const what =
    `group ${group} has evicted sessions with too many unreleased results: ${sessions.slice(0, NAMED_MAX).join(", ")}${more}. ` +
    "Their clients will lose their locks. Keep the results of writes small, and fetch large values with reads";
  clock.endOfTurn(() => warn("sessions-evicted", what));
}
