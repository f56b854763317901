import type { Clock } from "@quorate/base";
import type { CallLinks } from "./call-links.ts";
import type { ErrorFrame } from "../connections/dial.ts";
import type { Endpoints } from "../connections/endpoints.ts";
import { TRY_OTHERS_AFTER_MS } from "../limits.ts";
import type { Link } from "../connections/link.ts";
import { describeRefusal, type Refusals } from "../connections/refusals.ts";

/** New calls wait for the relayed ones at most `msMax`. If that is not enough, the relay serves for `retryMs` more. */
const DRAIN = { pollMs: 5, msMax: 1_000, retryMs: 4_000 };

/** Options of a {@link LeaderSearch}. */
export interface LeaderSearchOptions {
  readonly clock: Clock;
  readonly endpoints: Endpoints;
  readonly refusals: Refusals;
  /** If a dialled endpoint has not answered within this time, others are tried. */
  readonly hedgeMs: number;
  /** Whether all requests go to one replica, which passes them on to the leader if necessary. */
  readonly staysAtOneNode: boolean;
}

/**
 * Finds the leader of the main group by trying replicas. A replica that does not lead refuses the
 * call, and usually names the leader. If it names none, the client tries the next replica after a
 * pause, which grows with each refusal.
 *
 * While the client cannot reach the leader that a replica reports, that replica relays the calls, and
 * the client dials the leader in the background. Once that succeeds, new calls wait for the relayed
 * ones, which they would otherwise overtake, and then go to the leader.
 */
export class LeaderSearch implements CallLinks {
  readonly #options: LeaderSearchOptions;
  /**
   * Replicas that refused a call or were named as the leader in this round. In a round, the client
   * tries one replica after the other. The round ends when all were tried, or when one has replied.
   */
  readonly #tried = new Set<Link>();
  /** The replica that relays the calls, and since when it is no longer needed. */
  #relay: { readonly link: Link; needlessSinceMs: number } | null = null;

  constructor(options: LeaderSearchOptions) {
    this.#options = options;
    options.endpoints.onClosed((link) => this.#handleClosed(link));
  }

  choose(): Link | null {
    const { endpoints, refusals, hedgeMs } = this.#options;
    if (endpoints.isClosed || refusals.isPaused) return null;
    const { current } = endpoints;
    if (current.isUsable) return this.#options.staysAtOneNode ? current : this.#chooseFrom(current);
    current.dialIfDue();
    // Give this replica a moment to answer before trying others.
    if (current.isDialledWithin(hedgeMs)) return null;
    const untried = this.#findUntriedLink();
    if (untried !== null) return (endpoints.current = untried);
    // All open links were tried in this round. The connected replicas may never learn which node
    // leads, for example because they were removed from the cluster. So dial another endpoint. If
    // none can be dialled, start a new round after a pause.
    if (!endpoints.dialNext() && this.#tried.size > 0) {
      this.#tried.clear();
      refusals.pause();
    }
    return null;
  }

  listOpen(): readonly Link[] {
    const { current, links } = this.#options.endpoints;
    return [current, ...links].filter((link) => link.isUsable);
  }

  passesOn(link: Link): boolean {
    if (link.leaders === null) return false;
    if (this.#options.staysAtOneNode || link === this.#relay?.link) return true;
    const leader = otherLeaderOf(link);
    return leader !== 0 && this.#isUnreachable(leader);
  }

  #isUnreachable(leader: number): boolean {
    const { endpoints } = this.#options;
    const leaderLink = endpoints.findLinkOfNode(leader);
    if (leaderLink !== null) return leaderLink.isUnreachable;
    // Without its address, the leader can only be at an endpoint that has never answered.
    return endpoints.links.every((other) => other.node !== 0 || other.isUnreachable);
  }

  /** Begins and ends the use of `current` as a relay. Returns null while its calls drain. */
  #chooseFrom(current: Link): Link | null {
    const { clock, endpoints, refusals } = this.#options;
    const leader = otherLeaderOf(current);
    if (leader === 0) this.#relay = null;
    else if (this.#isUnreachable(leader)) this.#relay = { link: current, needlessSinceMs: Infinity };
    else if (this.#relay?.link !== current) this.#relay = null;
    const relay = this.#relay;
    if (relay === null) return current;
    const leaderLink = endpoints.linkToNode(leader);
    if (leaderLink?.isUsable !== true) return current;
    if (!current.hasRelayedMainCalls) {
      this.#relay = null;
      endpoints.current = leaderLink;
      return leaderLink;
    }
    const nowMs = clock.nowMs();
    relay.needlessSinceMs = Math.min(relay.needlessSinceMs, nowMs);
    const drainedMs = (nowMs - relay.needlessSinceMs) % (DRAIN.msMax + DRAIN.retryMs);
    if (drainedMs >= DRAIN.msMax) return current;
    refusals.pausedToMs = nowMs + DRAIN.pollMs;
    return null;
  }

  handleRefusal(link: Link, refusal: ErrorFrame): void {
    const { endpoints, refusals } = this.#options;
    const mayBeElection = refusals.lastedMs < TRY_OTHERS_AFTER_MS;
    const staysHere = this.#options.staysAtOneNode && this.passesOn(link);
    if (link === endpoints.current && staysHere && mayBeElection) return refusals.pauseAt(link, refusal);
    const { leader } = refusal;
    refusals.setReason(link, describeRefusal(refusal));
    if (link !== endpoints.current) return;
    const namedLeader = leader > 0 && leader !== link.node ? endpoints.findLinkOfNode(leader) : null;
    // Go to a named leader only once per round: replicas that were removed from the cluster may
    // name each other as the leader forever.
    const untriedLeader = namedLeader?.isBypassed === false && !this.#tried.has(namedLeader) ? namedLeader : null;
    // During a pause, ignore refusals, unless they name a leader that was not tried yet. For
    // example, an overloaded follower may refuse one call with `OVERLOADED`, which starts a pause.
    // It may refuse the next call with the id of the leader. If the client ignored this id, it
    // might keep sending calls to the follower.
    if (untriedLeader === null && refusals.isPausedAfterFailure) return;
    refusals.add(refusal);
    this.#tried.add(link);
    if (untriedLeader !== null) {
      this.#tried.add(untriedLeader);
      endpoints.current = untriedLeader;
      return;
    }
    if (!mayBeElection) endpoints.leaveIfBehindProxy(link);
    endpoints.current = endpoints.nextLinkAfter(link, this.#tried);
    if (this.#tried.has(endpoints.current)) this.#tried.clear();
    refusals.pause();
  }

  handleReply(link: Link): void {
    const { refusals } = this.#options;
    if (refusals.count === 0) return;
    refusals.end(link);
    this.#tried.clear();
  }

  #handleClosed(link: Link): void {
    const { endpoints } = this.#options;
    if (link === endpoints.current)
      endpoints.current = this.#findUntriedLink() ?? endpoints.nextLinkAfter(link, this.#tried);
  }

  /**
   * Returns an open link whose replica has not refused a call in this round; null if there is none.
   */
  #findUntriedLink(): Link | null {
    return this.#options.endpoints.links.find((link) => link.isUsable && !this.#tried.has(link)) ?? null;
  }
}

/** Returns the leader of the main group that the node at `link` reports; 0 if it reports none, or itself. */
function otherLeaderOf({ leaders, node }: Link): number {
  const leader = leaders?.get(1) ?? 0;
  return leader === node ? 0 : leader;
}
