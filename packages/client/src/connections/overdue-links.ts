import type { Link } from "./link.ts";

/** Options of {@link OverdueLinks}. */
export interface OverdueLinksOptions {
  readonly links: readonly Link[];
  /** Milliseconds between two questions to the other nodes. */
  readonly overdueMs: number;
  /** Dials one more endpoint, unless one is being dialled. */
  dialNext(): void;
}

/**
 * Moves requests away from a node that has fallen silent without closing its connections.
 *
 * Silence alone is no reason to move: the network may be slow, or the leader busy, and sending
 * everything again would only add load. So the client pings other nodes, which report the leaders.
 * It bypasses the silent node once another node answers, and names it as the leader of no group.
 *
 * If the others still hear the node after a second of silence, only the path from this client is
 * broken. The client then bypasses it too, and the others relay its calls.
 */
export class OverdueLinks {
  readonly #options: OverdueLinksOptions;
  #askedMs = -Infinity;
  /** Whether other nodes were pinged at the last check, and none has answered. */
  #isUnanswered = false;

  constructor(options: OverdueLinksOptions) {
    this.#options = options;
  }

  check(nowMs: number): void {
    const { links, overdueMs, dialNext } = this.#options;
    for (const link of links) link.checkOverdue(nowMs);
    if (!links.some(isUndecided)) return void (this.#isUnanswered = false);
    if (nowMs < this.#askedMs + overdueMs) return;
    this.#askedMs = nowMs;
    const others = links.filter((link) => link.isOpen && !link.isOverdue);
    if (others.length === 0 || this.#isUnanswered) dialNext();
    for (const other of others) other.ping();
    this.#isUnanswered = others.length > 0;
  }

  /** Returns when `check` must run again; Infinity if no reply is due. */
  nextCheckMs(nowMs: number): number {
    const { links, overdueMs } = this.#options;
    // A bypassed link may answer at any time, and waiting requests must then use it again.
    const times = links.map((link) => (link.isOverdue ? nowMs + overdueMs : link.overdueCheckMs));
    return Math.min(...times, links.some(isUndecided) ? this.#askedMs + overdueMs : Infinity);
  }

  /** Must be called when a node has answered a ping, or has reported the leaders. */
  handleAnswer({ leaders }: Link): void {
    this.#isUnanswered = false;
    if (leaders === null) return;
    for (const link of this.#options.links)
      if (isUndecided(link) && (link.seemsCutOff || ![...leaders.values()].includes(link.node))) link.bypass();
  }
}

function isUndecided({ isOverdue, isBypassed }: Link): boolean {
  return isOverdue && !isBypassed;
}
