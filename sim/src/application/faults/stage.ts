import type { VirtualCluster } from "../../world/virtual-cluster.ts";
import type { VirtualNode } from "../../world/virtual-node.ts";
import type { Story } from "../story/story.ts";
import type { Habits } from "./habits.ts";
import type { FaultLedger } from "./ledger.ts";
import type { RunPlan } from "./plan.ts";
import type { ShortHistory } from "./short-history.ts";
import type { FaultSource } from "./source.ts";
import type { StepWaits } from "./step-waits.ts";
import type { Ttls } from "./ttls.ts";

/** What the faults of one run share. */
export interface Stage {
  readonly cluster: VirtualCluster;
  readonly story: Story;
  readonly plan: RunPlan;
  readonly source: FaultSource;
  readonly ledger: FaultLedger;
  readonly habits: Habits;
  readonly waits: StepWaits;
  readonly history: ShortHistory;
  readonly ttls: Ttls;
  /** By client: the node at which its next life stays. */
  readonly nextNodes: Map<number, VirtualNode>;
  isLoaded(): boolean;
}
