import { applyDeploy, type Bundle, type DeployOptions, type DeployPlan, planDeploy } from "@quorate/cluster";
import { QuorateError } from "@quorate/base";
import { createNodeClock } from "@quorate/log/node/clock";
import type { Quorate } from "@quorate/sdk";

export interface DeployBundleOptions extends DeployOptions {
  /** Called once the checks have passed. If it returns false, nothing is deployed. */
  readonly onPlan?: (plan: DeployPlan) => boolean;
}

/**
 * Checks a bundle, and brings it into force. Returns the id of the deploy that is then in force.
 *
 * @throws QuorateError `DEADLINE`, with the outcome `applied`, if a group has not switched in time.
 */
export async function deployBundle(quorate: Quorate, bundle: Bundle, options: DeployBundleOptions): Promise<number> {
  const clock = createNodeClock();
  const plan = await planDeploy(quorate, clock, bundle, options);
  if (options.onPlan?.(plan) === false) return plan.after;
  const { id, behind } = await applyDeploy(quorate, clock, bundle, plan, options);
  if (behind.length === 0) return id;
  const groups = behind.map(({ group }) => group).join(", ");
  const why = behind.find(({ problem }) => problem !== "")?.problem ?? "";
  const message = `Deploy ${id} is stored, but not yet in force in group ${groups}, which will switch by itself. See: quorate deploy status. ${why}`;
  throw new QuorateError("DEADLINE", message.trim(), { outcome: "applied", detail: { deploy: id, groups } });
}
