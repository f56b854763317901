import { argument, type Clock, QuorateError, type RequestId } from "@quorate/base";
import {
  type CallOptions,
  DRIFT_DEFAULT,
  type ReadOptions,
  type Reply,
  type SessionLease,
  type Settled,
} from "@quorate/machine";
import { CLIENT_ARGUMENTS, CREATE_CLIENT_ARGUMENTS } from "./arguments.ts";
import type { Dial, MemberChange } from "./connections/dial.ts";
import type { Client } from "./client-interface.ts";
import { EndpointRequests, type SnapshotPart, type SnapshotPlace } from "./connections/endpoint-requests.ts";
import { Endpoints } from "./connections/endpoints.ts";
import { closedError } from "./groups/group-client.ts";
import { GroupClients } from "./groups/group-clients.ts";
import { CLIENT_LIMITS, type ClientLimits, SESSION_TTL_MS } from "./limits.ts";
import type { EndpointStatus } from "./connections/link.ts";
import type { ReplicaReport } from "./connections/replica-report.ts";
import { WakeUps } from "./wake-ups.ts";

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
   * the leader, which is faster.
   */
  readonly staysAtOneNode?: boolean;
  /**
   * Whether the client connects only to `endpoints`, and never to other addresses that replicas
   * report. Set this if `endpoints` are the addresses of a proxy. The default is false.
   */
  readonly staysAtEndpoints?: boolean;
  readonly limits?: Partial<ClientLimits>;
  /** Called when the client meets a second cluster, or a node that a failover has left behind. */
  readonly onWarning?: (message: string) => void;
}

/**
 * Creates a client. It connects when it is first used. Throws `BAD_OPTION` if `endpoints` is empty.
 */
export function createClient(options: ClientOptions): Client {
  argument.checkArguments("createClient", CREATE_CLIENT_ARGUMENTS, [options]);
  if (options.endpoints.length === 0) {
    throw new QuorateError(
      "BAD_OPTION",
      "not-applied",
      "A client needs one endpoint at least, for example ws://127.0.0.1:7001.",
    );
  }
  const client = new EndpointClient(options);
  const checked = argument.withCheckedArguments("client", client as Omit<Client, "groups">, CLIENT_ARGUMENTS, [
    "watch",
  ]);
  return { ...checked, groups: client.groups };
}

class EndpointClient implements Client {
  readonly groups: GroupClients;
  readonly #endpoints: Endpoints;
  readonly #endpointRequests: EndpointRequests;
  readonly #wakeUps: WakeUps;
  #closed: Promise<void> | null = null;

  constructor(options: ClientOptions) {
    const { clock, dial, seed, sessionTtlMs = SESSION_TTL_MS, drift = DRIFT_DEFAULT } = options;
    const { staysAtOneNode = false, staysAtEndpoints = false } = options;
    const limits = { ...CLIENT_LIMITS, ...options.limits };
    const wakeAt = (atMs: number): void => this.#wakeUps.scheduleAt(atMs);
    const endpoints = new Endpoints({
      endpoints: [...new Set(options.endpoints)],
      dial,
      clock,
      seed,
      limits,
      staysAtOneNode,
      staysAtEndpoints,
      connectionsChanged: () => wakeAt(0),
      onWarning: options.onWarning,
      wakeAt,
    });
    this.#endpoints = endpoints;
    this.#wakeUps = new WakeUps(clock, (nowMs, lateMs) => this.#work(nowMs, lateMs));
    this.groups = new GroupClients({
      clock,
      seed,
      limits,
      drift,
      endpoints,
      staysAtOneNode,
      sessionTtlMs,
      askForMap: (callOptions) => this.#endpointRequests.askForMap(callOptions),
      askToLocate: (request, callOptions) =>
        this.#closed === null
          ? this.#endpointRequests.askToLocate(request, callOptions)
          : Promise.reject(closedError("To find a key")),
      wakeAt,
    });
    this.#endpointRequests = new EndpointRequests({
      clock,
      seed,
      limits,
      endpoints,
      listLinks: () => this.groups.main.links.calls.listOpen(),
      wakeAt,
    });
  }

  call(machine: string, command: Uint8Array, options?: CallOptions): Promise<Reply> {
    return this.groups.main.call(machine, command, options);
  }

  read(machine: string, query: Uint8Array, options?: ReadOptions): Promise<Reply> {
    return this.groups.main.read(machine, query, options);
  }

  watch(machine: string, request: (afterRevision: number) => Uint8Array, options?: CallOptions): AsyncIterable<Reply> {
    return this.groups.main.watch(machine, request, options);
  }

  settle(request: RequestId, options?: CallOptions): Promise<Settled> {
    return this.groups.settle(request, options);
  }

  session(options?: CallOptions): Promise<SessionLease> {
    return this.groups.main.session(options);
  }

  status(endpoint: string, options: CallOptions = {}): Promise<ReplicaReport> {
    if (this.#closed !== null) return Promise.reject(closedError(`To ask ${endpoint} for its status`));
    return this.#endpointRequests.status(endpoint, options);
  }

  changeMembers(endpoint: string, change: MemberChange, options: CallOptions = {}): Promise<void> {
    if (this.#closed !== null) return Promise.reject(closedError(`To ask ${endpoint} for a change of members`));
    return this.#endpointRequests.changeMembers(endpoint, change, options);
  }

  activateVersions(endpoint: string, force: boolean, options: CallOptions = {}): Promise<void> {
    if (this.#closed !== null) return Promise.reject(closedError(`To ask ${endpoint} for an upgrade`));
    return this.#endpointRequests.activateVersions(endpoint, force, options);
  }

  snapshotPart(endpoint: string, place: SnapshotPlace, options: CallOptions = {}): Promise<SnapshotPart> {
    if (this.#closed !== null) return Promise.reject(closedError(`To ask ${endpoint} for a snapshot`));
    return this.#endpointRequests.snapshotPart(endpoint, place, options);
  }

  askNode(endpoint: string | null, topic: string, content: Uint8Array, options: CallOptions = {}): Promise<Uint8Array> {
    if (this.#closed !== null) return Promise.reject(closedError(`To ask a node about "${topic}"`));
    return this.#endpointRequests.askNode(endpoint, topic, content, options);
  }

  endpoints(): readonly EndpointStatus[] {
    return this.#endpoints.status(this.groups.main.links.refusals);
  }

  close(): Promise<void> {
    this.#closed ??= new Promise((resolve) => {
      this.#endpointRequests.close();
      this.groups.close(() => {
        this.#endpoints.close();
        this.#wakeUps.stop();
        resolve();
      });
    });
    return this.#closed;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /**
   * Runs everything that is due: pings, session renewals, deadlines, and sending waiting requests.
   * Returns the time at which this method must run again, in milliseconds of the clock; Infinity if
   * no run is planned.
   */
  #work(nowMs: number, lateMs: number): number {
    this.#endpoints.checkConnections(nowMs, lateMs);
    this.#endpointRequests.sendOrDial();
    const nextMs = this.groups.advance(nowMs);
    if (this.#isWaiting && this.#endpoints.allRefuseClient) {
      this.groups.failWaiting();
      this.#endpointRequests.failWaiting();
    }
    this.#endpoints.keepConnected();
    // Session renewals and calls that may have been applied still wait. So the client must dial again.
    return Math.min(nextMs, this.#endpoints.nextWakeMs(nowMs, this.#isWaiting));
  }

  /** Whether a request or a watch waits for a connection. */
  get #isWaiting(): boolean {
    return this.groups.isWaiting || this.#endpointRequests.isWaiting;
  }
}
