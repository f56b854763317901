import type { LeaseOptions, LockClient, Want } from "@quorate/lock";
import type { LockOperation } from "../facts/operations.ts";
import type { LeaseBelief } from "../ghost/lease-belief.ts";
import type { SimulatedClient } from "../model/simulated-client.ts";
import type { ModelCluster } from "../model/model-cluster.ts";
import type { FencedResource } from "./fenced-resource.ts";

/** The arguments of a call of `lease`. */
export interface LeaseRequest {
  readonly wants: readonly Want[];
  readonly options: LeaseOptions;
}

/** What the lock clients of a run tell each other. */
export interface SharedLeases {
  /** By id, oldest first. */
  readonly beliefs: Map<string, LeaseBelief>;
  /** Those with a `requestId`, oldest first. */
  readonly requests: LeaseRequest[];
}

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
