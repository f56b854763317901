/**
 * Opens further connections to an endpoint that may be a load balancer.
 *
 * A balancer needs seconds to notice that a machine has vanished, and meanwhile gives it a share of the new connections.
 * A client that tried one connection after the other, each up to its time limit, would lose its locks.
 *
 * 1. An endpoint is _stuck_ if none of its links answers, and one has been dialling or silent for `pingMs`.
 * 2. If no other endpoint can be dialled, a stuck one gets a further link every `hedgeMs`, a _spare_.
 * 3. The first to open ends the dials of the other spares. It is an ordinary link, to which requests move as to any node.
 * 4. A spare is dropped when its connection has ended, unless it gets the calls.
 *
 * An address that a node reports as its own leads only to that node, and gets no spares.
 */
import type { Clock } from "@quorate/base";
import type { ClientLimits } from "../limits.ts";
import type { Link } from "./link.ts";

/** With one of three nodes gone, all eight reach it with a probability of 1/6,561. */
const SPARES_MAX = 8;

/** What {@link SpareLinks} needs from `Endpoints`. */
export interface SpareLinksOptions {
  /** All links, including the spares. */
  readonly links: readonly Link[];
  readonly clock: Pick<Clock, "nowMs">;
  readonly limits: ClientLimits;
  /** Whether the endpoint is configured, and no node has reported it as its address. */
  mayBeBalancer(endpoint: string): boolean;
  add(endpoint: string): Link;
  remove(link: Link): void;
}

export class SpareLinks {
  readonly #options: SpareLinksOptions;
  readonly #spares = new Set<Link>();
  /** When the last spare was dialled. It may have failed and been dropped since. */
  #dialledAtMs = -Infinity;

  constructor(options: SpareLinksOptions) {
    this.#options = options;
  }

  /** Dials a spare if an endpoint is stuck. Returns whether it has. */
  dialIfStuck(): boolean {
    const { links, clock, limits, mayBeBalancer, add } = this.#options;
    const nowMs = clock.nowMs();
    if (nowMs < this.#dialledAtMs + limits.hedgeMs || this.#spares.size >= SPARES_MAX) return false;
    const isAnswering = (link: Link): boolean => link.isUsable && !link.isOverdue && !link.seemsCutOff;
    const stuck = links.find(
      (link) =>
        this.#isStuck(link, nowMs) &&
        mayBeBalancer(link.endpoint) &&
        !links.some((other) => other.endpoint === link.endpoint && isAnswering(other)),
    );
    if (stuck === undefined) return false;
    this.#dialledAtMs = nowMs;
    const spare = add(stuck.endpoint);
    this.#spares.add(spare);
    spare.dial();
    return true;
  }

  /** Returns the next time after `nowMs` at which a dial may call for a spare; Infinity if there is none. */
  nextDialMs(nowMs: number): number {
    const { links, limits, mayBeBalancer } = this.#options;
    let nextMs = Infinity;
    for (const { state, endpoint, dialledAtMs } of links) {
      if (state !== "dialling" || !mayBeBalancer(endpoint)) continue;
      const dueMs = Math.max(dialledAtMs + limits.pingMs, this.#dialledAtMs + limits.hedgeMs);
      if (dueMs > nowMs) nextMs = Math.min(nextMs, dueMs);
    }
    return nextMs;
  }

  handleOpened({ endpoint }: Link): void {
    for (const spare of this.#spares) if (spare.endpoint === endpoint && spare.state === "dialling") spare.close();
  }

  /** @param current - the link for calls, which must stay. */
  dropIdle(current: Link): void {
    for (const spare of this.#spares) {
      if (spare.state !== "idle" || spare === current) continue;
      this.#spares.delete(spare);
      this.#options.remove(spare);
    }
  }

  #isStuck(link: Link, nowMs: number): boolean {
    if (link.state === "dialling") return nowMs >= link.dialledAtMs + this.#options.limits.pingMs;
    // A cluster of one node has no other to offer.
    return link.seemsCutOff && link.addresses.length !== 1;
  }
}
