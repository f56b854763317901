import { PlanDraft } from "./plan-draft.ts";
import { balanceBytes } from "./rules/bytes.ts";
import { finishMoves } from "./rules/finish-moves.ts";
import { balanceLeaders, moveLeadersAway } from "./rules/leaders.ts";
import { emptyLeavingNodes } from "./rules/leaving.ts";
import { repair } from "./rules/repair.ts";
import { moveLeadersToSites, spreadOverSites } from "./rules/sites.ts";
import { addMissingVoters, removeSurplusVoters } from "./rules/voter-count.ts";
import { spreadOverZones } from "./rules/zones.ts";
import { planWithStandby } from "./standby/with-standby.ts";
import type { Plan, View } from "./view.ts";

/**
 * Returns the next steps to repair the groups, and to spread replicas and leaders evenly over the
 * nodes. The controller sends these steps to the leaders, and soon calls this function again with
 * new reports. When nothing has to move, the plan has no steps.
 *
 * The plan depends only on the view, not on earlier plans. For example, a replica moves in two
 * steps: first the new node joins the group as a non-voter, later it replaces a voter. Each step
 * leaves the group in a valid state. So if the controller stops, another one can continue.
 */
export function plan(view: View): Plan {
  return planWithStandby(view, planVoters);
}

/**
 * The calls below are in the order of their priority. Each group gets at most one step, from the
 * first function that has a step for it.
 */
function planVoters(view: View): Plan {
  const draft = new PlanDraft(view);
  finishMoves(draft);
  if (draft.outage === null) {
    removeSurplusVoters(draft);
    repair(draft);
    emptyLeavingNodes(draft);
    addMissingVoters(draft);
    spreadOverSites(draft);
    spreadOverZones(draft);
  } else {
    draft.notes.add(
      `No replicas are made, because ${draft.outage}. The network or the power may have failed. Remove the nodes that will not return.`,
    );
  }
  moveLeadersAway(draft);
  moveLeadersToSites(draft);
  balanceLeaders(draft);
  // Copies that only balance the load must not delay more important ones.
  if (draft.outage === null && !draft.isQueueing) balanceBytes(draft);
  return draft.plan;
}
