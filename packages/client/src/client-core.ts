/**
 * The part that every client has: its connections, its timer, and the caller of the main group. `client.ts` adds the
 * other groups and the requests to single nodes, which a page with only keys and locks does not load.
 *
 * A page that is left cannot wait for a reply, so the client does all of this at once:
 * 1. It ends its sessions locally. Locks are lost, and waits and open calls fail.
 * 2. It asks the log to close the sessions. If that request is lost, they expire.
 * 3. It closes its connections, which would keep the page out of the back/forward cache.
 *
 * Invariants:
 * - A session ends locally before its `close` is sent (rule 25).
 * - No call is sent from then on until the page returns. A retry loop would otherwise take a lock into the cache.
 */
import { argument, LeaseClock, LEASED_RUNS, LeasedRuns } from "@quorate/base";
import { type Caller, DRIFT_DEFAULT, LINEAGE } from "@quorate/machine";
import { CALLER_ARGUMENTS } from "./caller-arguments.ts";
import type { ClientOptions, FollowPage } from "./client-options.ts";
import type { EndpointRequests } from "./groups/endpoint-requests.ts";
import { Endpoints } from "./connections/endpoints.ts";
import { GroupClient, type GroupClientOptions } from "./groups/group-client.ts";
import { CLIENT_LIMITS, SESSION_TTL_MS } from "./limits.ts";
import { KnownOutcomes } from "./requests/settlement.ts";
import { LeaderSearch } from "./routing/leader-search.ts";
import { WakeUps } from "./wake-ups.ts";

/** Creates a client of the main group alone. */
export function createMainCaller(options: ClientOptions, followPage?: FollowPage): Caller & { close(): Promise<void> } {
  const core = new ClientCore(options, followPage);
  const caller = argument.withCheckedArguments("client", core.main as Caller, CALLER_ARGUMENTS, ["watch"]);
  const runs = new LeasedRuns();
  const close = (): Promise<void> => runs.close(options.clock, () => core.close());
  return Object.assign(caller, { close, [LEASED_RUNS]: runs, [LINEAGE]: core.main.lineage });
}

export class ClientCore {
  readonly endpoints: Endpoints;
  /** Other groups share most of them. */
  readonly mainOptions: GroupClientOptions;
  readonly main: GroupClient;
  /** Null in a client of the main group alone. */
  endpointRequests: EndpointRequests | null = null;
  isClosed = false;
  readonly #groups: GroupClient[] = [];
  readonly #wakeUps: WakeUps;
  readonly #stopFollowing: (() => void) | undefined;
  #closing: Promise<void> | null = null;

  constructor(options: ClientOptions, followPage?: FollowPage) {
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
    this.endpoints = endpoints;
    this.#wakeUps = new WakeUps(clock, (nowMs, lateMs) => this.#work(nowMs, lateMs));
    this.mainOptions = {
      group: 1,
      clock,
      seed,
      limits,
      drift,
      endpoints,
      staysAtOneNode,
      LeaderFinder: LeaderSearch,
      leaseClock: new LeaseClock(clock),
      ttlMs: sessionTtlMs,
      endsWithClient: true,
      outcomes: new KnownOutcomes(limits.outcomesMax),
      wakeAt,
    };
    this.main = this.addGroup(this.mainOptions);
    this.#stopFollowing = followPage?.({
      left: () => {
        for (const group of this.#groups) group.giveUpSession();
        endpoints.suspend();
      },
      returned: () => endpoints.resume(),
    });
  }

  addGroup(options: GroupClientOptions): GroupClient {
    const group = new GroupClient(options);
    this.#groups.push(group);
    return group;
  }

  /** Closes the sessions in all groups (see `GroupClient.close`), and then the connections. */
  close(): Promise<void> {
    this.isClosed = true;
    this.#closing ??= new Promise((resolve) => {
      let openCount = this.#groups.length;
      for (const group of this.#groups) {
        group.close(() => {
          openCount -= 1;
          if (openCount > 0) return;
          for (const each of this.#groups) each.failAll();
          this.#stopFollowing?.();
          this.endpoints.close();
          this.#wakeUps.stop();
          resolve();
        });
      }
    });
    return this.#closing;
  }

  /**
   * Runs everything that is due: pings, session renewals, deadlines, and sending waiting requests.
   * Returns the time at which this method must run again, in milliseconds of the clock; Infinity if
   * no run is planned.
   */
  #work(nowMs: number, lateMs: number): number {
    this.endpoints.checkConnections(nowMs, lateMs);
    this.endpointRequests?.sendOrDial();
    const nextMs = this.#advanceGroups(nowMs);
    if (this.#isWaiting && this.endpoints.allRefuseClient) {
      for (const group of this.#groups) group.failWaiting();
      this.endpointRequests?.failWaiting();
    }
    this.endpoints.keepConnected();
    this.endpoints.warnOfOutage(nowMs, this.#isWaiting);
    // Session renewals and calls that may have been applied still wait. So the client must dial again.
    return Math.min(nextMs, this.endpoints.nextWakeMs(nowMs, this.#isWaiting));
  }

  #advanceGroups(nowMs: number): number {
    const groups = [...this.#groups];
    // Without this order, a group with large calls could always fill the connection before others.
    if (this.endpoints.startTurns()) groups.sort((one, other) => one.sendingOrder(nowMs) - other.sendingOrder(nowMs));
    let nextMs = Infinity;
    for (const group of groups) nextMs = Math.min(nextMs, group.advance(nowMs));
    return nextMs;
  }

  /** Whether a request or a watch waits for a connection. */
  get #isWaiting(): boolean {
    return this.#groups.some((group) => group.isWaiting) || this.endpointRequests?.isWaiting === true;
  }
}
