import type { HostStep } from "./host-step.ts";
import type { ClientStep } from "./client-step.ts";
import type { AimedFault } from "../options.ts";
import type { RunPlan } from "./run-plan.ts";
import type { VirtualCluster } from "../../world/virtual-cluster.ts";
import type { VirtualNode } from "../../world/virtual-node.ts";
import type { Story } from "../story/story.ts";
import type { Habits } from "./habits.ts";
import type { Ledger } from "../../faults/ledger.ts";
import type { AimedHits } from "./aimed-hits.ts";
import type { Load } from "./load.ts";
import type { ShortHistory } from "./short-history.ts";
import type { StepWaits } from "./step-waits.ts";
import type { Ttls } from "./ttls.ts";

/** What the faults of one run share. */
export interface Stage {
  readonly cluster: VirtualCluster;
  readonly story: Story;
  readonly plan: RunPlan;
  readonly source: FaultSource;
  readonly ledger: Ledger;
  readonly load: Load;
  readonly hits: AimedHits;
  readonly habits: Habits;
  readonly waits: StepWaits;
  readonly history: ShortHistory;
  readonly ttls: Ttls;
  /** By client: the node at which its next life stays. */
  readonly nextNodes: Map<number, VirtualNode>;
  /** Tells whether a request of a client is sent. Null unless the run has a database, because only then may shrinking leave any out. */
  readonly keepsRequest: ((id: string) => boolean) | null;
  isLoaded(): boolean;
}

/** The caller adds a fault to `Stage.hits` once it has hit something. */
export interface FaultSource {
  atClient(step: ClientStep): AimedFault | undefined;
  atProcess(step: HostStep): AimedFault | undefined;
  /** Returns the skip of time for a tick of the load. `drawSkipMs` returns 0 for none. */
  atTick(count: number, drawSkipMs: () => number): AimedFault | undefined;
  /** Learns of time in which the clients could do nothing. */
  noteWait(ms: number): void;
  /** Learns that a step of another client has ended a pause `savedMs` before its limit. */
  noteEarlyEnd(fault: AimedFault, savedMs: number): void;
}
