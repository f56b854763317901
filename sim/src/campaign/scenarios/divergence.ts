import type { InvariantId } from "../../world/facts/catalogue.ts";
import type { VirtualCluster } from "../../world/virtual-cluster.ts";
import type { ScenarioRun } from "./scenario.ts";

/** A replica that differs repairs itself from a peer or stops the machine, so a later comparison of the states would miss the bug. */
export function checkNoneDiverged(run: ScenarioRun, { nodes }: VirtualCluster, invariant: InvariantId): void {
  const error = nodes
    .flatMap(({ errors }) => errors)
    .find(({ code }) => code === "DIVERGED" || code === "MACHINE_STOPPED");
  if (error !== undefined) run.fail(invariant, error.message);
}
