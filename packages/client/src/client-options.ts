import type { Clock } from "@quorate/base";
import type { Dial } from "./connections/dial.ts";
import type { ClientLimits } from "./limits.ts";

/** Options of `createClient`. */
export interface ClientOptions {
  /**
   * Addresses of replicas, at least one, such as `ws://127.0.0.1:7001`. The first replica that
   * answers tells the client the addresses of all others.
   */
  readonly endpoints: readonly string[];
  readonly dial: Dial;
  readonly clock: Clock;
  /**
   * A random number, from which the client derives other random numbers. Must be different for
   * every client and every start of the process.
   *
   * The client derives the number of the request that opens its session from this seed. If two
   * clients had the same seed, both would send the same request number, and would get the same
   * session. The seed also spreads the retries of many clients over time.
   */
  readonly seed: number;
  /**
   * Time in milliseconds after which the session ends if the client does not renew it. The client
   * renews it automatically while it runs. When the session ends, the log releases the client's
   * locks and deletes its ephemeral keys. If the value is outside the limits of the cluster, the
   * nearest limit applies. The default is 10,000.
   */
  readonly sessionTtlMs?: number;
  /**
   * Maximum error in the speed of any clock, as a fraction. The default is 0.02: a clock may run up
   * to 2 % too fast or too slow. Must not be lower than the value that the cluster uses.
   */
  readonly drift?: number;
  /**
   * Whether the client sends all requests to one replica, which passes calls on to the leader. The
   * client uses another replica only if the first one does not serve it. Set this if the client may
   * be unable to reach some replicas. The default is false: the client then sends calls directly to
   * the leader, which is faster. In a cluster over several sites, stale reads may still go to a nearer one of `endpoints`.
   */
  readonly staysAtOneNode?: boolean;
  /**
   * Whether the client connects only to `endpoints`, and never to other addresses that replicas
   * report. Set this if `endpoints` are the addresses of a proxy. The default is false.
   */
  readonly staysAtEndpoints?: boolean;
  readonly limits?: Partial<ClientLimits>;
  /**
   * Called when the client waits in vain for a connection, meets a second cluster or a node that a failover has left
   * behind, or is no longer admitted.
   */
  readonly onWarning?: (message: string) => void;
}

/** Reports when the page of a client is left, and when it returns. Returns a function that ends the reports. */
export type FollowPage = (events: { left(): void; returned(): void }) => () => void;

/** What `connect` knows beyond the public options. */
export interface ClientHost {
  readonly followPage?: FollowPage | undefined;
  /** Returns the endpoint for an address that a user has given. By default, the address itself. */
  readonly endpointOf?: (address: string) => string;
}
