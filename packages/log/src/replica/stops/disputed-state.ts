/** Decides whether a replica may hand out a state that is or was disputed, to an operator or for a backup. */
import { QuorateError } from "@quorate/base";
import { NO_KEEPER } from "@quorate/machine";
import { Claim } from "../../transport/fault-messages.ts";
import type { ReplicaContext } from "../context/replica-context.ts";
import type { EngineView } from "../engine/engine-view.ts";
import type { Doubts } from "./doubts.ts";

/** What these decisions need from their replica. */
interface DisputeParts {
  readonly view: EngineView;
  readonly doubts: Doubts;
}

/**
 * Returns the node that has the state with which a stopped machine would resume: this one if it can. Returns 0 if this
 * replica knows of none.
 */
export function findStateHolder(context: ReplicaContext, { view, doubts }: DisputeParts): number {
  const keeper = doubts.stops?.keeper ?? null;
  // Stop rule 8.
  if (keeper === NO_KEEPER) return view.leader;
  if (keeper !== null) return keeper;
  return doubts.claim === Claim.undoubted ? context.node : view.otherLeader;
}

/**
 * Returns why this replica gives no backup now; null if it does. A replica in doubt would take no checkpoint for it, and
 * in a dispute, any but the keeper may lack acknowledged results.
 */
export function findBackupRefusal({ group, node }: ReplicaContext, { doubts }: DisputeParts): QuorateError | null {
  const keeper = doubts.stops?.keeper ?? null;
  if (!doubts.isInDoubt && (keeper === null || keeper === node)) return null;
  // Without a refuted replica, the leader is only collecting the claims.
  if (keeper === NO_KEEPER && doubts.isRefuted) {
    const message = `group ${group} gives no backup, because a machine is stopped and no replica has its acknowledged state. Copy the data folders instead, and see: quorate status`;
    return new QuorateError("DIVERGED", message, { outcome: "not-applied", detail: { group, node } });
  }
  const message = `node ${node} gives no backup of group ${group} now, because its state of a machine may differ from the one that counts`;
  return new QuorateError("TOO_STALE", message, { outcome: "not-applied", detail: { group, node } });
}
