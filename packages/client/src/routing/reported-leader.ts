import type { Clock } from "@quorate/base";
import type { CallLinks } from "./call-links.ts";
import type { ErrorFrame } from "../connections/dial.ts";
import type { Endpoints } from "../connections/endpoints.ts";
import { REPORT_DELAY_MS, TRY_OTHERS_AFTER_MS } from "../limits.ts";
import type { Link } from "../connections/link.ts";
import { describeRefusal, type Refusals } from "../connections/refusals.ts";

/** Options of a {@link ReportedLeader}. */
export interface ReportedLeaderOptions {
  readonly group: number;
  readonly clock: Clock;
  readonly endpoints: Endpoints;
  readonly refusals: Refusals;
  /** If a node does not report the leaders within this time, another one is dialled. */
  readonly hedgeMs: number;
  /** Whether all requests go to one replica, which passes them on to the leader if necessary. */
  readonly staysAtOneNode: boolean;
}

/**
 * Finds the leader of a keyed group from the reports of the nodes. If the client is connected to
 * the leader, calls go there. Otherwise, they go to any node, which passes them on to the leader.
 * Meanwhile, the client connects to the leader in the background.
 */
export class ReportedLeader implements CallLinks {
  readonly #options: ReportedLeaderOptions;
  /** Replicas that have refused a call in this round. The round ends when all were tried. */
  readonly #tried = new Set<Link>();
  /** When each replica last refused a call. */
  readonly #refusedMs = new WeakMap<Link, number>();
  /** The connection to the node that passes calls on to the leader; null if none was chosen. */
  #passingLink: Link | null = null;
  /** The node that a former leader has named. It gets the calls although it may refuse some while it campaigns. */
  #successor: { readonly link: Link; readonly untilMs: number } | null = null;

  constructor(options: ReportedLeaderOptions) {
    this.#options = options;
  }

  choose(): Link | null {
    const { endpoints, refusals, staysAtOneNode } = this.#options;
    if (endpoints.isClosed || refusals.isPaused) return null;
    const leaderLink = this.#findLeaderLink();
    if (leaderLink !== null) return leaderLink;
    const passingLink = this.#choosePassingLink();
    if (passingLink === null) {
      if (!this.#isReportPending()) endpoints.dialNext();
    } else if (!staysAtOneNode) {
      const leader = passingLink.leaders?.get(this.#options.group) ?? passingLink.node;
      if (leader !== passingLink.node) endpoints.findLinkOfNode(leader)?.dialIfDue();
    }
    return passingLink;
  }

  listOpen(): readonly Link[] {
    const { current, links } = this.#options.endpoints;
    return [this.#findLeaderLink(), this.#passingLink, current, ...links].filter(
      (link) => link !== null && link.leaders !== null && !link.isBypassed,
    ) as readonly Link[];
  }

  passesOn(link: Link): boolean {
    return link.leaders !== null;
  }

  handleRefusal(link: Link, refusal: ErrorFrame): void {
    const { endpoints, refusals, clock, staysAtOneNode } = this.#options;
    refusals.setReason(link, describeRefusal(refusal));
    this.#refusedMs.set(link, clock.nowMs());
    this.#noteSuccessor(link, refusal);
    if (refusals.isPausedAfterFailure) return;
    refusals.add(refusal);
    refusals.pause();
    if (refusals.lastedMs < TRY_OTHERS_AFTER_MS) {
      if (staysAtOneNode) return;
    } else {
      // The connected nodes may be cut off from the leader. So connect to others, too.
      endpoints.leaveIfBehindProxy(link);
      endpoints.dialNext();
    }
    this.#tried.add(link);
  }

  handleReply(link: Link): void {
    const { refusals } = this.#options;
    if (refusals.count === 0) return;
    refusals.end(link);
    this.#tried.clear();
  }

  /**
   * Returns the connection to a node that reports that it leads the group; null if there is none.
   */
  #findLeaderLink(): Link | null {
    const { group, endpoints, staysAtOneNode, clock } = this.#options;
    if (staysAtOneNode) return null;
    for (const link of endpoints.links) {
      if (link.leaders?.get(group) !== link.node || link.isBypassed) continue;
      const refusedMs = this.#refusedMs.get(link);
      if (refusedMs === undefined || clock.nowMs() - refusedMs >= REPORT_DELAY_MS) return link;
    }
    return null;
  }

  /** The next report may take a second, and each call through a node of another site takes a round trip more. */
  #noteSuccessor(link: Link, { leader }: ErrorFrame): void {
    const { group, endpoints, clock, staysAtOneNode } = this.#options;
    if (staysAtOneNode || leader === 0 || leader === link.node) return;
    const named = endpoints.findLinkOfNode(leader);
    // A node that hears the leader, but cannot reach it, names it only in refusals, and those take seconds.
    named?.dialIfDue();
    if (link.leaders?.get(group) !== link.node) return;
    this.#successor = named === null ? null : { link: named, untilMs: clock.nowMs() + TRY_OTHERS_AFTER_MS };
  }

  #choosePassingLink(): Link | null {
    const { clock, endpoints } = this.#options;
    const { current, links } = endpoints;
    if (this.#successor !== null && clock.nowMs() >= this.#successor.untilMs) this.#successor = null;
    const successor = this.#successor?.link;
    if (successor?.isUsable === true && successor.leaders !== null) return (this.#passingLink = successor);
    const canPass = (link: Link | null): boolean =>
      link !== null && link.leaders !== null && !link.isBypassed && !this.#tried.has(link);
    if (canPass(this.#passingLink)) return this.#passingLink;
    const findLink = (): Link | null => [current, ...links].find(canPass) ?? null;
    this.#passingLink = findLink();
    if (this.#passingLink === null && this.#tried.size > 0) {
      this.#tried.clear();
      this.#passingLink = findLink();
    }
    return this.#passingLink;
  }

  /** Returns whether a node has just been connected, and has not reported the leaders yet. */
  #isReportPending(): boolean {
    const { endpoints, clock, hedgeMs } = this.#options;
    return endpoints.links.some(
      (link) => link.isOpen && link.leaders === null && clock.nowMs() - link.openedMs < hedgeMs,
    );
  }
}
