import { nameNodes } from "@quorate/base";
import type { Host } from "@quorate/log";
import type { Duty } from "./runtime/duty.ts";
import type { NodeContext } from "./runtime/node-context.ts";

/** Milliseconds between two calls of `report` in `watchWaitReason`. */
const POLL_MS = 1_000;

/**
 * Calls `report` each second with the reason why the node does not serve yet, until the returned
 * duty is stopped. `isNew` says whether the reason has changed.
 */
export function watchWaitReason(
  node: NodeContext,
  reason: () => string,
  report: (what: string, isNew: boolean) => void,
): Duty {
  let lastReason = "";
  const round = (): number => {
    const what = reason();
    report(what, what !== lastReason);
    lastReason = what;
    return POLL_MS;
  };
  const duty = node.duty("start", { round, wakeMs: POLL_MS });
  duty.start();
  return duty;
}

/** Describes why the node does not serve yet. */
export function describeWaitReason(host: Host | null, joins: boolean): string {
  if (host === null) return "starts";
  if (host.status().state === "closed") return "stops";
  return findObstacle(host, joins) ?? "reads its log";
}

/** Describes what the node waits for; null if it gets on by itself. */
export function findObstacle(host: Host, joins: boolean): string | null {
  const { state, missing, fetching, shortage, awaitsInvitation } = host.status();
  if (shortage !== "") return `waits for what the system lacks: ${shortage}`;
  if (awaitsInvitation === true)
    return "was left behind by a failover, and waits until a node of the new primary says whether it may rejoin";
  if (state === "forming" && missing.length > 0) {
    if (joins) return "waits for an answer of the cluster that it joins: check the addresses in --peers";
    return `waits for ${nameNodes(missing)}: a cluster begins once all its initial nodes run`;
  }
  if (fetching.length > 0) return "waits for a snapshot from another node: its own cannot be read";
  return null;
}
