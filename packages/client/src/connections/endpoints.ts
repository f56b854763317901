/**
 * The nodes that a client knows, and its links to them. All groups share them.
 *
 * 1. It begins with a link for each configured endpoint, and adds one for each address that a node reports.
 * 2. `routing/` chooses a link for each request, and calls `dialNext` if none is usable. Dials are hedged: an endpoint
 *    gets `hedgeMs` before the next one is dialled too. A balancer is dialled again instead (`SpareLinks`).
 * 3. `checkConnections` runs the failure detectors, and compares what the nodes report. Requests leave a node that is
 *    silent (`OverdueLinks`), belongs to another cluster (`ClusterChoice`), or is in an older timeline.
 *
 * Invariants:
 * - Each configured endpoint keeps a link, and so does `current`.
 * - Once a cluster is chosen, only its nodes change the known addresses.
 */
import type { Clock } from "@quorate/base";
import type { ClusterIdentity } from "@quorate/machine";
import { ClusterChoice } from "./cluster-choice.ts";
import type { Dial, NodeEndpoint } from "./dial.ts";
import { Distances } from "./distances.ts";
import { choosePauseMs, keyedFraction } from "../keyed-random.ts";
import { type ClientLimits, TRY_OTHERS_AFTER_MS } from "../limits.ts";
import { type EndpointStatus, Link } from "./link.ts";
import { OverdueLinks } from "./overdue-links.ts";
import { type NoAnswerReport, createReport, isDisconnected, NO_REFUSALS, NO_REPORT } from "./report.ts";
import { SpareLinks } from "./spare-links.ts";
import type { Refusals } from "./refusals.ts";
import type { Rollback } from "./succession.ts";

/** Minimum time between two attempts to get another node from a proxy, in milliseconds. */
const PROXY_RETRY_MS = 10_000;

/** `EndpointStatus.why` of a node in an older timeline. */
export const LEFT_BEHIND = "a failover has left it behind";

/** Options of `Endpoints`. */
export interface EndpointsOptions {
  /** Addresses of replicas, at least one, without duplicates. */
  readonly endpoints: readonly string[];
  readonly dial: Dial;
  readonly clock: Clock;
  readonly seed: number;
  readonly limits: ClientLimits;
  /** Whether the client connects to another replica only if the connected one fails. */
  readonly staysAtOneNode: boolean;
  /** Whether the client uses only `endpoints`, and no addresses that replicas report. */
  readonly staysAtEndpoints: boolean;
  /**
   * Called when a connection opened or closed, or when a replica has reported the leaders. Waiting
   * requests must then be tried again.
   */
  connectionsChanged(): void;
  /** Schedules a run of `checkConnections` at this time. */
  wakeAt(atMs: number): void;
  readonly onWarning?: ((message: string) => void) | undefined;
}

export class Endpoints {
  readonly distances: Distances;
  readonly #options: EndpointsOptions;
  /** The endpoints from the client's options. They are never removed. */
  readonly #configured: ReadonlySet<string>;
  readonly #links: Link[] = [];
  /** Addresses of the nodes, as last reported by a replica. */
  #addresses: ReadonlyMap<number, string> = new Map();
  readonly #overdue: OverdueLinks;
  readonly #cluster: ClusterChoice;
  readonly #spares: SpareLinks;
  /** Links whose addresses count only once their cluster is known to be the chosen one. */
  readonly #withNewAddresses = new Set<Link>();
  #nextLinkIndex = 0;
  readonly #closedListeners: ((link: Link) => void)[] = [];
  readonly #replacementListeners: (() => void)[] = [];
  readonly #rollbackListeners: (() => void)[] = [];
  /**
   * The link for calls to the main group; it may be closed. Other requests also use it if no other
   * link is better. Its connection stays open even if it is not used.
   */
  current: Link;
  /** Also true between `suspend` and `resume`. */
  isClosed = false;
  #wasConnected = false;
  /** Whether a connection has opened since the last warning of a refusal. */
  #mayWarnOfRefusal = false;
  /** The highest timeline that any node has reported, by `ServedTimeline.clusterId`. */
  readonly #newestTimelines = new Map<number, number>();
  /** Whether a link to an older timeline is still open (see `Link.leave`). */
  #hasOlderTimelines = false;
  /** The newest timeline that a warning has named. */
  #warnedTimeline = 0;
  /** The present wait without a connection: its start, how long it must last for the next warning, and the last warning. */
  #outage: { readonly sinceMs: number; warnAfterMs: number; words: string } | null = null;
  /** Cancels the timer of `keepConnected`; null if it is not set. */
  #cancelReconnect: (() => void) | null = null;

  constructor(options: EndpointsOptions) {
    this.#options = options;
    this.distances = new Distances(options.clock);
    this.#configured = new Set(options.endpoints);
    const { overdueMs } = options.limits;
    this.#overdue = new OverdueLinks({ links: this.#links, overdueMs, dialNext: () => this.dialNext() });
    this.#cluster = new ClusterChoice({
      ...options,
      links: this.#links,
      configured: this.#configured,
      hasStandby: () => this.hasStandby,
      decided: () => {
        this.#adoptAddresses();
        options.connectionsChanged();
      },
      replaced: () => {
        for (const listener of this.#replacementListeners) listener();
      },
      warn: (message) => this.#warn(message),
    });
    this.#spares = new SpareLinks({
      ...options,
      links: this.#links,
      mayBeBalancer: (endpoint) => this.#configured.has(endpoint) && ![...this.#addresses.values()].includes(endpoint),
      add: (endpoint) => this.#add(endpoint, 0),
      remove: (link) => void this.#links.splice(this.#links.indexOf(link), 1),
    });
    for (const endpoint of this.#configured) this.#add(endpoint, 0);
    // Choose the first replica at random: clients that start together must not all begin with the
    // same one.
    const first = Math.floor(keyedFraction(options.seed, 0) * this.#links.length);
    this.current = this.#links[first]!;
  }

  get links(): readonly Link[] {
    return this.#links;
  }

  /** See `ClusterChoice.identity`. */
  get cluster(): ClusterIdentity | null {
    return this.#cluster.identity;
  }

  get lastContact(): number {
    return this.#cluster.lastContact;
  }

  /** See `ClusterChoice.refusal`. */
  get clusterRefusal(): string {
    return this.#cluster.refusal;
  }

  /** See `ClusterChoice.reconsider`. */
  reconsiderCluster(): void {
    this.#cluster.reconsider();
  }

  /** See `Succession.track`. */
  trackRevisions(group: number, seenRevision: () => number): void {
    this.#cluster.succession.track(group, seenRevision);
  }

  /** Makes the client refuse its own cluster, until that has a successor. */
  handleRollback(rollback: Rollback): void {
    this.#cluster.handleRollback(rollback);
    for (const listener of this.#rollbackListeners) listener();
    this.#options.connectionsChanged();
  }

  onRollback(rolledBack: () => void): void {
    this.#rollbackListeners.push(rolledBack);
  }

  /** Whether the cluster has a standby site, or has had a failover. */
  get hasStandby(): boolean {
    return this.#newestTimelines.has(this.#cluster.id);
  }

  /** Whether a request must wait, because the node at `link` may belong to another cluster than the chosen one. */
  awaitsCluster(link: Link, mayChange: boolean): boolean {
    return (
      link.isHeld || ((mayChange || this.#cluster.id !== 0) && link.clusterId === null && !link.requireIntroduction())
    );
  }

  /** Calls `closed` after each connection that has ended. */
  onClosed(closed: (link: Link) => void): void {
    this.#closedListeners.push(closed);
  }

  /** Calls `replaced` when the client gives up its cluster for a new one, before any request is sent there. */
  onClusterReplaced(replaced: () => void): void {
    this.#replacementListeners.push(replaced);
  }

  /** Returns the open link to `node`. If there is none now, starts to dial and returns null. */
  linkToNode(node: number): Link | null {
    const nowMs = this.#options.clock.nowMs();
    const link = this.findLinkOfNode(node);
    if (link !== null) {
      if (link.isOpen) return link.isLeft || link.isHeld ? null : link;
      if (nowMs >= link.dialFromMs) link.dial();
      return null;
    }
    // The endpoint of `node` is unknown. Dial all endpoints whose node id is unknown. One of them
    // may belong to `node`. Each replica also reports the addresses of all nodes.
    for (const other of this.#links) if (other.node === 0 && nowMs >= other.dialFromMs) other.dial();
    return null;
  }

  /**
   * Returns the ids of all known nodes if `node` is not one of them. Returns null if `node` is
   * known, or if no replica has answered yet.
   */
  listNodesUnlessIncludes(node: number): readonly number[] | null {
    if (this.#addresses.size === 0 || this.findLinkOfNode(node) !== null) return null;
    return [...this.#addresses.keys()].sort((one, other) => one - other);
  }

  /** Returns a link to an endpoint, preferably a usable one. Creates it if necessary. */
  linkToEndpoint(endpoint: string): Link {
    const links = this.#links.filter((link) => link.endpoint === endpoint);
    return links.find((link) => link.isUsable) ?? links[0] ?? this.#add(endpoint, 0);
  }

  /**
   * Pings silent connections, and closes dead and unused ones.
   *
   * @param lateMs - how many milliseconds late this check runs because the process was busy. After
   * a long delay, answers may already wait in the socket. So this method restarts the time limits of
   * dialled endpoints and of suspected replicas. Otherwise, the client would dial more endpoints,
   * which would only add load.
   */
  checkConnections(nowMs: number, lateMs: number): void {
    const { limits, staysAtEndpoints } = this.#options;
    const { hedgeMs } = limits;
    for (const link of [...this.#links]) {
      if (lateMs > hedgeMs / 10) {
        if (link.state === "dialling") link.dialledAtMs = nowMs;
        link.restartSuspicion(nowMs);
      }
      if (link !== this.current) link.closeIfUnused(nowMs);
      link.checkSilence(nowMs);
      // A node that knows no leader is probably cut off from the others. The client has no address
      // of another node. But if it connects again, the proxy may choose another one.
      if (staysAtEndpoints && link.isOpen && nowMs - link.leaderlessSinceMs >= TRY_OTHERS_AFTER_MS)
        link.fail("knows no leader");
    }
    this.#spares.dropIdle(this.current);
    if (this.#hasOlderTimelines) this.#leaveOlderTimelines();
    this.#cluster.check(nowMs, lateMs);
    this.#overdue.check(nowMs);
    const open = this.#links.filter((link) => link.isOpen);
    if (!open.some((link) => link.isSilent)) return;
    for (const link of open) this.#suspectFailed(link);
    // The machines of all connected nodes may have failed. So connect to another node, which reports
    // the present leaders.
    if (open.every((link) => link.isSilent)) this.dialAnother();
  }

  /**
   * Lets requests use the connections again for which they had to wait. Returns whether any request
   * had to wait. The groups must then send in a fair order.
   */
  startTurns(): boolean {
    let wasAwaited = false;
    for (const link of this.#links) {
      if (link.isAwaited) wasAwaited = true;
      link.isAwaited = false;
    }
    return wasAwaited;
  }

  /**
   * Connects again after a pause if this client has lost all its connections. Without a connection,
   * it would not learn the new addresses of the nodes, and might never find them again.
   *
   * A waiting request dials much sooner. If no request waits, the timer does not keep the process
   * alive.
   */
  keepConnected(): void {
    const { clock, seed, limits } = this.#options;
    const isIdle = this.#links.every((link) => link.state === "idle");
    if (this.isClosed || !this.#wasConnected || !isIdle || this.#cancelReconnect !== null) return;
    const pauseMs = choosePauseMs(limits.redialMsMax, limits.redialMsMax, 0, seed, 5);
    const reconnect = (): void => {
      this.#cancelReconnect = null;
      if (this.#links.every((link) => link.state === "idle")) this.dialNext();
      this.keepConnected();
    };
    this.#cancelReconnect = clock.after(pauseMs, reconnect, true);
  }

  /**
   * Returns the next time at which the time limit of a dial ends, an endpoint can be dialled, or a
   * connection must be checked.
   *
   * @param isRequestWaiting - whether a request waits to be sent.
   */
  nextWakeMs(nowMs: number, isRequestWaiting: boolean): number {
    const { pingMs, silenceMs, hedgeMs } = this.#options.limits;
    const times = [this.#overdue.nextCheckMs(nowMs), this.#cluster.nextCheckMs];
    if (isRequestWaiting) times.push(this.#spares.nextDialMs(nowMs));
    for (const link of this.#links) {
      if (link.isOpen)
        times.push(nowMs + (link.isBusy ? pingMs : silenceMs), link.silentFromMs, link.suspectedAtMs + hedgeMs);
      else if (isRequestWaiting) times.push(link.state === "dialling" ? link.dialledAtMs + hedgeMs : link.dialFromMs);
    }
    return Math.min(...times.filter((atMs) => atMs > nowMs));
  }

  /** Whether every endpoint has just refused this client, with `WRONG_CLUSTER` or `DENIED`, or the client all of them. */
  get allRefuseClient(): boolean {
    return this.#links.every((link) => link.refusesClient) || this.#cluster.isUndecidable || this.#cluster.isDisplaced;
  }

  /** Describes why requests to a group get no answer, as far as this client knows. */
  report(refusals: Refusals, group: number = 1): NoAnswerReport {
    const relevant = refusals.areOfPastElection(this.#links, group) ? NO_REFUSALS : refusals;
    const report = createReport(this.#links, relevant, this.#configured, this.#cluster.refusal);
    const isLaterRefusal =
      "refused" in report.detail
        ? this.#wasConnected && report.code === "DENIED"
        : this.#cluster.id !== 0 && report.code === "WRONG_CLUSTER";
    return isLaterRefusal ? { ...report, detail: { ...report.detail, served: "earlier" } } : report;
  }

  /** Describes why no connection is open, for a wait that ends for another reason. Empty while one is open. */
  reportOutage(): NoAnswerReport {
    return isDisconnected(this.#links) ? createReport(this.#links, NO_REFUSALS) : NO_REPORT;
  }

  /**
   * Warns if requests or watches wait in vain for a connection, because one without a time limit never gets an error.
   * Warns again, with exponential backoff, if the errors change. It needs no timer: the end of each dial wakes the client.
   */
  warnOfOutage(nowMs: number, isWaiting: boolean): void {
    if (!isWaiting || this.isClosed || !isDisconnected(this.#links)) {
      this.#outage = null;
      return;
    }
    const outage = (this.#outage ??= { sinceMs: nowMs, warnAfterMs: this.#options.limits.outageWarningMs, words: "" });
    if (nowMs - outage.sinceMs < outage.warnAfterMs || this.#links.every((link) => link.hasDialWarned)) return;
    const { code, words } = this.reportOutage();
    // `#warnIfRefused` reports a refusal of this client.
    if (code !== "NO_REPLICA" || words === outage.words) return;
    outage.words = words;
    outage.warnAfterMs = 2 * (nowMs - outage.sinceMs);
    this.#warn(`still waiting for a connection. ${words}`);
  }

  /** @param refusals - the refused requests to the main group. */
  status(refusals: Refusals): readonly EndpointStatus[] {
    // An endpoint may have spare links.
    return [...new Set(this.#links.map(({ endpoint }) => endpoint))].map((endpoint) => {
      const link = this.linkToEndpoint(endpoint);
      const { node, state } = link;
      return { endpoint, node, state, why: link.why || refusals.reasonOf(link) };
    });
  }

  /** Sends what is buffered, and closes the connections. Requests and watches wait for `resume`. */
  suspend(): void {
    this.isClosed = true;
    for (const link of this.#links) if (link.state !== "idle") link.fail("the page was left");
  }

  resume(): void {
    this.isClosed = false;
    this.#options.connectionsChanged();
  }

  close(): void {
    this.isClosed = true;
    this.#cancelReconnect?.();
    for (const link of this.#links) link.close();
  }

  /**
   * Returns the link of a node, preferably an open one; null if no address of the node is known.
   */
  findLinkOfNode(node: number): Link | null {
    const links = this.#links.filter((link) => link.node === node && !link.isForeign);
    const address = this.#addresses.get(node);
    return links.find((link) => link.isOpen) ?? links.find((link) => link.endpoint === address) ?? links[0] ?? null;
  }

  /** Returns the next usable link after `link`. Prefers links that are not in `tried`. */
  nextLinkAfter(link: Link, tried: ReadonlySet<Link>): Link {
    const index = this.#links.indexOf(link) + 1;
    const usableLinks = [...this.#links.slice(index), ...this.#links.slice(0, index)].filter(
      ({ refusesClient, isBypassed }) => !refusesClient && !isBypassed,
    );
    return usableLinks.find((each) => !tried.has(each)) ?? usableLinks[0] ?? link;
  }

  /**
   * Dials the least recently dialled endpoint, so that every endpoint gets its turn. Dials none if
   * an endpoint was dialled less than `hedgeMs` ago and may still answer. Returns false if no
   * endpoint can be dialled now.
   */
  dialNext(): boolean {
    const { hedgeMs } = this.#options.limits;
    if (this.#links.some((link) => link.isDialledWithin(hedgeMs))) return true;
    const index = this.#links.indexOf(this.current);
    let next: Link | null = null;
    for (const link of [...this.#links.slice(index), ...this.#links.slice(0, index)]) {
      if (link.canBeDialled && (next === null || link.dialledAtMs < next.dialledAtMs)) next = link;
    }
    if (next === null) return this.#spares.dialIfStuck();
    if (this.current.state === "idle") this.current = next;
    next.dial();
    return true;
  }

  /** Whether the client may use a link that it does not need. One that stays at one node may reach only its configured endpoints. */
  mayExplore(link: Link): boolean {
    return !this.#options.staysAtOneNode || this.#configured.has(link.endpoint);
  }

  /** Dials another endpoint beside the connected ones, unless the client stays at one node. */
  dialAnother(): void {
    if (!this.#options.staysAtOneNode) this.dialNext();
  }

  /**
   * Must be called if the replica at `link` has refused the calls to a group for longer than an
   * election lasts. It may be cut off from the leader. Behind a proxy, the client has no address of
   * another node, so this method closes the connection. The proxy may then choose another node.
   *
   * Does nothing if the connection is new: a group without a leader must not constantly interrupt
   * the requests to all other groups.
   */
  leaveIfBehindProxy(link: Link): void {
    const { clock, staysAtEndpoints } = this.#options;
    if (staysAtEndpoints && link.isOpen && clock.nowMs() - link.openedMs >= PROXY_RETRY_MS)
      link.fail("refuses the calls to a group");
  }

  /**
   * An old primary that is only cut off from the new one may still answer, but its writes are lost.
   *
   * @param isNewConnection - if not, the client witnesses a failover, whose nodes open one after the other.
   */
  #leaveOlderTimelines(isNewConnection: boolean = false): void {
    const newest = this.#newestTimelines;
    const reporting = this.#links.flatMap((link) =>
      link.isOpen && link.timeline !== null ? [{ link, ...link.timeline }] : [],
    );
    for (const { clusterId, number } of reporting) newest.set(clusterId, Math.max(number, newest.get(clusterId) ?? 0));
    const older = reporting.filter(({ clusterId, number }) => number < newest.get(clusterId)!);
    for (const { link, clusterId, number } of older) {
      const leads = [...(link.leaders?.values() ?? [])].includes(link.node);
      if ((isNewConnection || leads) && this.#warnedTimeline !== newest.get(clusterId)) {
        this.#warnedTimeline = newest.get(clusterId)!;
        this.#warn(
          `node ${link.node} at ${link.endpoint} is in timeline ${number}, but a failover has begun timeline ` +
            `${this.#warnedTimeline}, which this client uses. Stop the nodes that the failover has left behind`,
        );
      }
      if (link.isOpen) link.leave(LEFT_BEHIND);
    }
    this.#hasOlderTimelines = older.some(({ link }) => link.isOpen);
  }

  /** Only a refused dial counts: a node also ends an open connection in an orderly change of the token. */
  #warnIfRefused({ clientRefusal, openedMs, dialledAtMs, why }: Link): void {
    if (!this.#mayWarnOfRefusal || clientRefusal !== "DENIED" || openedMs >= dialledAtMs) return;
    if (this.#links.some((link) => link.isOpen || link.why === "")) return;
    this.#mayWarnOfRefusal = false;
    this.#warn(`the nodes now refuse this client, so its calls fail, and its watches and workers wait: ${why}`);
  }

  /** The user's function runs later, so that an exception cannot interrupt the client. */
  #warn(message: string): void {
    const { clock, onWarning } = this.#options;
    if (onWarning !== undefined) clock.endOfTurn(() => onWarning(message));
  }

  #add(endpoint: string, node: number): Link {
    const { dial, clock, seed, limits, connectionsChanged, wakeAt } = this.#options;
    const link: Link = new Link({
      endpoint,
      node,
      index: this.#nextLinkIndex++,
      dial,
      clock,
      seed,
      limits,
      opened: (opened) => {
        this.#wasConnected = true;
        this.#mayWarnOfRefusal = true;
        this.#spares.handleOpened(opened);
        this.#noteAddresses(opened);
        this.#cluster.handleOpened(opened);
        // If the replica for calls is neither connected nor being dialled, send calls to the
        // replica that has just connected. If it does not lead, it usually names the leader.
        if (!this.current.isOpen && this.current.state !== "dialling") this.current = opened;
        connectionsChanged();
      },
      endpointsReported: (_, reporting) => this.#noteAddresses(reporting),
      leadersReported: (reporting) => {
        this.#handleAnswer(reporting);
        this.#suspectFailed(reporting);
      },
      timelineReported: (isFirst) => this.#leaveOlderTimelines(isFirst),
      ponged: (answering) => this.#handleAnswer(answering),
      requestSent: () => wakeAt(clock.nowMs() + limits.overdueMs),
      closed: (closed) => {
        this.#cluster.handleEnd(closed);
        this.#warnIfRefused(closed);
        for (const listener of this.#closedListeners) listener(closed);
        connectionsChanged();
      },
    });
    this.#links.push(link);
    return link;
  }

  #handleAnswer(link: Link): void {
    this.#cluster.handleAnswer(link);
    this.#adoptAddresses();
    if (!link.isHeld) this.#overdue.handleAnswer(link);
    this.#options.connectionsChanged();
  }

  /** The addresses of another cluster must not displace those at which the chosen one may answer. */
  #noteAddresses(link: Link): void {
    const { id } = this.#cluster;
    if (id === 0 || id === link.clusterId) this.#updateAddresses(link.addresses);
    if (id !== link.clusterId) this.#withNewAddresses.add(link);
  }

  #adoptAddresses(): void {
    for (const link of this.#withNewAddresses) {
      if (link.isOpen && (link.leaders === null || (link.clusterId ?? this.#cluster.id) !== this.#cluster.id)) continue;
      this.#withNewAddresses.delete(link);
      if (link.isOpen) this.#updateAddresses(link.addresses);
    }
  }

  /**
   * Suspects the nodes that lead groups by their own last report, if another node reports other
   * leaders. Such a node may have failed without closing its connections, for example because its
   * machine has lost power.
   *
   * A report leaves out groups whose leader is silent. This alone does not make a node suspicious,
   * unless the client does not hear from it either. Otherwise, a call would wait until the group has
   * a new leader and until that leader is reported.
   */
  #suspectFailed(reporting: Link): void {
    if (reporting.isHeld) return;
    for (const link of this.#links) {
      for (const [group, leader] of link.leaders ?? []) {
        const reportedLeader = reporting.leaders?.get(group) ?? 0;
        if (leader !== link.node || reportedLeader === leader) continue;
        if (reportedLeader !== 0 || link.isSilent) link.suspect();
      }
    }
  }

  /**
   * Processes the node addresses that a replica reported. Adds links for new nodes, and removes
   * unused links to addresses that no node has any more.
   */
  #updateAddresses(reported: readonly NodeEndpoint[]): void {
    const endpoints = this.#options.staysAtEndpoints ? [] : reported;
    this.#addresses = new Map(endpoints.map(({ node, endpoint }) => [node, endpoint]));
    for (const { node, endpoint } of endpoints) {
      const existingLink = this.#links.find((link) => link.endpoint === endpoint);
      if (existingLink !== undefined) {
        if (!existingLink.isOpen) existingLink.node = node;
      } else if (!this.#links.some((link) => link.isOpen && link.node === node)) this.#add(endpoint, node);
    }
    const currentAddresses = new Set(this.#addresses.values());
    const isKept = (link: Link): boolean =>
      this.#configured.has(link.endpoint) ||
      currentAddresses.has(link.endpoint) ||
      link.state !== "idle" ||
      link === this.current;
    const keptLinks = this.#links.filter(isKept);
    if (keptLinks.length < this.#links.length) this.#links.splice(0, Infinity, ...keptLinks);
  }
}
