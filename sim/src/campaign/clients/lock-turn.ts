import type { LeaseOptions, Want } from "@quorate/lock";
import type { LockOperation } from "../facts/operations.ts";
import type { LeaseBelief } from "../ghost/lease-belief.ts";
import type { RequestRecord } from "../ghost/request-record.ts";
import type { SimulatedClient } from "../model/simulated-client.ts";
import type { ModelCluster } from "../model/model-cluster.ts";
import type { FencedResource } from "./fenced-resource.ts";
import type { LeaseClient } from "./lease-client.ts";

/** The arguments of a call of `lease`. */
export interface LeaseRequest {
  readonly wants: readonly Want[];
  readonly options: LeaseOptions;
}

/** A request with a `requestId`, and who makes it. */
export interface RepeatableRequest extends LeaseRequest {
  readonly requestId: string;
  /** Null if its first copies have no requester, so that lock rules 12 to 14 may not apply. */
  readonly record: RequestRecord | null;
  /** The token of the HTTP caller for whom the client acts. A node replaces it if the client has a token itself. */
  readonly tokenName: string;
  readonly owner: string | undefined;
}

/** What the lock clients of a run tell each other. */
export interface SharedLeases {
  /** By id, oldest first. */
  readonly beliefs: Map<string, LeaseBelief>;
  /** Oldest first. */
  readonly requests: RepeatableRequest[];
  /** See `createLeaseClient`. */
  readonly oldSecrets: Set<string>;
}

/** One operation of a lock client. */
export interface LockTurn extends LeaseClient {
  readonly world: ModelCluster;
  readonly client: SimulatedClient;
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
