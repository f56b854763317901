import { QuorateError } from "@quorate/base";
import type { MemberChange } from "@quorate/client";
import { type ChangeClient, membersIn, newestReport, type Report, reportsOf } from "./member-reports.ts";
import { adviseRepeat, deadlineOf, type MemberTask, throwIfAborted, untilNextPoll } from "./member-task.ts";

/** During a transfer, the leader accepts no writes. So one that has failed is not repeated sooner. */
const TRANSFER_AGAIN_MS = 5_000;

/**
 * Requests a change, and waits until it is complete. Returns the status of all nodes afterwards.
 *
 * Only the leader that began a change of the members knows what was requested. If another node
 * becomes the leader, the rest of the change is forgotten. So this function repeats the request.
 *
 * @throws QuorateError `ABORTED` if somebody removes the node that this change adds.
 */
export async function completeChange(
  client: ChangeClient,
  change: MemberChange,
  task: MemberTask,
): Promise<ReadonlyMap<number, Report>> {
  const endMs = deadlineOf(task);
  const isTransfer = change.action === "transfer";
  let why = "";
  let reports = await reportsOf(client, task);
  // If the node already leads, there is nothing to transfer, and the leader would refuse the request.
  let hasBegun = isTransfer && isDone(change, reports);
  let askAtMs = 0;
  // The applied slot of the last report that names the node as a member.
  let memberAt = Infinity;
  while (!hasBegun || !isDone(change, reports)) {
    throwIfAborted(task);
    const { applied = 0 } = newestReport(reports);
    if (membersIn(reports).includes(change.node)) memberAt = applied;
    else if (change.action === "add" && applied > memberAt) throw removedError(change.node, task);
    if (task.clock.nowMs() > endMs) throw timeoutError(change, hasBegun, why, task);
    if (task.clock.nowMs() >= askAtMs) {
      const refusals = await Promise.all(
        client.endpoints().map(({ endpoint }) => requestChange(client, endpoint, change, hasBegun)),
      );
      // A busy leader may carry out a request whose answer has not come in time.
      const leader = [...reports.values()].find(({ role }) => role === "leader")?.endpoint;
      const isAccepted = refusals.some(
        (refusal) => refusal === null || (refusal.outcome === "unknown" && refusal.detail["endpoint"] === leader),
      );
      hasBegun ||= isAccepted;
      if (isTransfer && isAccepted) askAtMs = task.clock.nowMs() + TRANSFER_AGAIN_MS;
      // Report the leader's reason, which says more than the `NO_LEADER` of the other nodes.
      const leadersRefusal =
        refusals.find((refusal) => leader !== undefined && refusal?.detail["endpoint"] === leader) ??
        refusals.find((refusal) => refusal !== null && refusal.code !== "NO_LEADER");
      why = leadersRefusal?.message ?? "";
      task.onWaiting?.(why || (isAccepted ? "the leader has begun the change" : "no leader answers"));
    }
    await untilNextPoll(task);
    reports = await reportsOf(client, task);
  }
  return reports;
}

/**
 * Asks the node at `endpoint` to begin the change. Returns null if the change has begun, or the
 * error if another attempt may succeed. Throws errors that are final.
 *
 * @param hasBegun - whether the change has begun before. If so, a refusal is not final: the leader
 * also refuses a change that is already complete.
 */
async function requestChange(
  client: ChangeClient,
  endpoint: string,
  change: MemberChange,
  hasBegun: boolean,
): Promise<QuorateError | null> {
  try {
    await client.changeMembers(endpoint, change, { timeoutMs: 2_000 });
    return null;
  } catch (error) {
    if (!(error instanceof QuorateError) || error.code === "DENIED") throw error;
    if (error.code === "BAD_OPTION" && !hasBegun) throw error;
    return error;
  }
}

export function isDone({ action, node }: MemberChange, reports: ReadonlyMap<number, Report>): boolean {
  if (action === "remove") {
    const members = membersIn(reports);
    return members.length > 0 && !members.includes(node);
  }
  const role = reports.get(node)?.role;
  return role === "leader" || (action === "add" && role === "follower");
}

function removedError(node: number, task: MemberTask): QuorateError {
  const message = `node ${node} was removed from the main group before it could vote. To add it again, ${adviseRepeat(task)}`;
  return new QuorateError("ABORTED", message, { outcome: "unknown" });
}

function timeoutError({ action, node }: MemberChange, hasBegun: boolean, why: string, task: MemberTask): QuorateError {
  const reason = why === "" ? "" : ` ${why}.`;
  const message = hasBegun
    ? `the change (${action} ${node}) has begun, but is not complete.${reason} To continue, ${adviseRepeat(task)}`
    : `the change (${action} ${node}) could not begin. ${why === "" ? "There is no leader: see quorate status" : why}`;
  return new QuorateError("DEADLINE", message, { outcome: hasBegun ? "unknown" : "not-applied" });
}
