import type { LockClient } from "@quorate/lock";
import type { LockOperation } from "../facts/operations.ts";
import type { SimulatedClient } from "../model/simulated-client.ts";
import type { ModelCluster } from "../model/model-cluster.ts";
import type { FencedResource } from "./fenced-resource.ts";
import type { SharedLeases } from "./lease-operations.ts";

/** One operation of a lock client. */
export interface LockTurn {
  readonly world: ModelCluster;
  readonly client: SimulatedClient;
  readonly locks: LockClient;
  readonly leases: SharedLeases;
  readonly kind: LockOperation;
  /** Returns the external resource that a lock protects. */
  readonly resourceOf: (lock: string) => FencedResource;
  /**
   * Returns random bits for one decision of the client. `decision` is the number of this decision.
   * The bits of different decisions are independent.
   */
  readonly randomBits: (decision: number) => number;
}
