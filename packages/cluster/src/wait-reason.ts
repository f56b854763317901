import { type Clock, nameNodes } from "@quorate/base";
import type { Host } from "@quorate/log";
import { repeat } from "./runtime/timers.ts";

/** Milliseconds between two calls of `report` in `watchWaitReason`. */
const POLL_MS = 1_000;

/**
 * Calls `report` each second with the reason why the node does not serve yet, until the returned
 * function is called. `isNew` says whether the reason has changed.
 */
export function watchWaitReason(
  clock: Clock,
  reason: () => string,
  report: (what: string, isNew: boolean) => void,
): () => void {
  let lastReason = "";
  return repeat(clock, POLL_MS, () => {
    const what = reason();
    report(what, what !== lastReason);
    lastReason = what;
  });
}

/** Describes why the node does not serve yet. */
export function describeWaitReason(host: Host | null, joins: boolean): string {
  if (host === null) return "starts";
  const { state, missing, fetching, shortage } = host.status();
  if (state === "closed") return "stops";
  if (shortage !== "") return `waits for what the system lacks: ${shortage}`;
  if (state === "forming" && missing.length > 0) {
    if (joins) return "waits for an answer of the cluster that it joins: check the addresses in --peers";
    return `waits for ${nameNodes(missing)}: a cluster begins once all its initial nodes run`;
  }
  if (fetching.length > 0) return "waits for a snapshot from another node: its own cannot be read";
  return "reads its log";
}
