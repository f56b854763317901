/**
 * Finds a better replica for the stale reads of one group than the _usual_ one, which `ReplicaChoice` names.
 *
 * 1. Each node of a cluster over several sites reports the sites, and the groups in which it is up to date.
 * 2. While stale reads go on, the client measures the round trip to a node of each site. In the nearest site, it
 *    connects to further nodes until one is up to date in this group.
 * 3. A read takes a _shortcut_ to the nearest such node. If that fails, or the answer is too old, it goes the usual way.
 *
 * Invariants:
 * - A read never waits for a dial or a measurement, and takes at most one shortcut.
 * - A client without stale reads, or of a cluster in one site, neither dials nor pings because of this file.
 */
import type { Clock } from "@quorate/base";
import type { Endpoints } from "../connections/endpoints.ts";
import type { Link } from "../connections/link.ts";
import { keyedFraction } from "../keyed-random.ts";

/** Smaller differences between round trips are noise. */
const GAIN_MS_MIN = 2;
const SURVEY_MS = 100;
const REDIAL_MS = 10_000;
const DIAL_WAIT_MS = 1_000;
const AVOID_MS = 2_000;
/** An answer is too old if it lacks a revision that this client has known for so long. */
const LAG_MS_MAX = 1_000;

interface NearestReplicaOptions {
  readonly group: number;
  readonly clock: Clock;
  readonly seed: number;
  readonly endpoints: Endpoints;
}

export class NearestReplica {
  readonly #options: NearestReplicaOptions;
  readonly #avoidedUntilMs = new WeakMap<Link, number>();
  /** Reads stay at one replica, because each change may show them an older state. */
  #chosen: Link | null = null;
  #surveyedMs = -Infinity;
  #seen = { revision: 0, atMs: -Infinity };
  #dueRevision = 0;

  constructor(options: NearestReplicaOptions) {
    this.#options = options;
  }

  /** Returns `usual`, or the link for a shortcut. */
  choose(usual: Link): Link {
    const sites = usual.sites?.nodes;
    if (sites === undefined) return usual;
    const { group, endpoints } = this.#options;
    const { distances } = endpoints;
    const leader = usual.leaders?.get(group) ?? 0;
    // A node without a replica relays the read to the leader.
    const isUsualGood =
      this.#isUpToDate(usual) || sites.some((nodes) => nodes.includes(usual.node) && nodes.includes(leader));
    if (isUsualGood && distances.roundTripMs(usual) <= GAIN_MS_MIN) return usual;
    this.#survey(sites, isUsualGood ? -Infinity : usual.reportedMs);
    let best = isUsualGood ? usual : null;
    for (const link of [this.#chosen ?? usual, ...endpoints.links]) {
      if (!this.#canServe(link) || link.clusterId !== usual.clusterId) continue;
      // If the usual node is cut off from the other sites, this client may be too. An old answer is better than none.
      if (!this.#isNearer(link, usual) && !distances.hasAnsweredSince(link, usual.reportedMs)) continue;
      if (best === null || this.#isNearer(link, best)) best = link;
    }
    this.#chosen = best;
    best?.keepOpen();
    return best ?? usual;
  }

  /**
   * Returns the revision that the answer to a shortcut must have. Behind a slow link, a replica cannot tell how far it lags.
   *
   * @param seenRevision - the highest that the client has seen.
   */
  findDueRevision(seenRevision: number): number {
    const nowMs = this.#options.clock.nowMs();
    if (nowMs - this.#seen.atMs >= LAG_MS_MAX) {
      this.#dueRevision = this.#seen.revision;
      this.#seen = { revision: seenRevision, atMs: nowMs };
    }
    // In a new cluster, revisions begin again.
    return Math.min(this.#dueRevision, seenRevision);
  }

  avoid(link: Link): void {
    this.#avoidedUntilMs.set(link, this.#options.clock.nowMs() + AVOID_MS);
  }

  #isUpToDate(link: Link): boolean {
    return link.sites?.upToDate.includes(this.#options.group) === true;
  }

  #canServe(link: Link): boolean {
    const { clock, endpoints } = this.#options;
    if (!link.isUsable || link.isOverdue || link.isFull || !endpoints.mayExplore(link)) return false;
    return this.#isUpToDate(link) && clock.nowMs() >= (this.#avoidedUntilMs.get(link) ?? 0);
  }

  #isNearer(link: Link, other: Link): boolean {
    const { distances } = this.#options.endpoints;
    return 1.5 * distances.roundTripMs(link) + GAIN_MS_MIN < distances.roundTripMs(other);
  }

  /** @param sinceMs - older measurements are repeated. */
  #survey(sites: readonly (readonly number[])[], sinceMs: number): void {
    const { clock, endpoints } = this.#options;
    if (clock.nowMs() - this.#surveyedMs < SURVEY_MS) return;
    this.#surveyedMs = clock.nowMs();
    const links = endpoints.links.filter((link) => endpoints.mayExplore(link));
    const serving = links.filter((link) => this.#canServe(link));
    for (const link of endpoints.links) if (link.isUsable) endpoints.distances.measure(link, sinceMs);
    for (const nodes of sites) {
      const inSite = links.filter(({ node }) => nodes.includes(node));
      const probe = inSite.find((link) => link.isUsable);
      probe?.keepOpen();
      if (probe === undefined || serving.every((link) => this.#isNearer(probe, link))) this.#dialOneOf(inSite);
    }
    // The nodes may know a configured endpoint by another address.
    this.#dialOneOf(links.filter(({ node }) => node === 0));
  }

  #dialOneOf(links: readonly Link[]): void {
    const { clock, seed } = this.#options;
    if (links.some((link) => link.isDialledWithin(DIAL_WAIT_MS))) return;
    const due = links.filter((link) => link.canBeDialled && clock.nowMs() - link.dialledAtMs >= REDIAL_MS);
    // At random, to spread the clients of a site over its nodes.
    due[Math.floor(keyedFraction(seed, 6, Math.floor(clock.nowMs())) * due.length)]?.dial();
  }
}
