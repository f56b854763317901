import type { Clock } from "@quorate/base";
import { type AskNode, TOPICS } from "./read-cluster.ts";
import type { RoundTrip } from "../messages/round-trips.ts";

/** The first request may have to open a connection, and any may wait for a busy node. The fastest counts. */
const REQUESTS = 3;
/** Must be shorter than the time for which commands wait for the answer of a node. */
const LIMIT_MS = 1_200;

/**
 * Measures the round trips from this node to others. It sends nothing unless somebody asks, and callers
 * that ask at the same time share one measurement.
 */
export class RoundTripMeter {
  readonly #clock: Clock;
  readonly #ask: AskNode;
  readonly #running = new Map<number, Promise<number>>();

  constructor(clock: Clock, ask: AskNode) {
    this.#clock = clock;
    this.#ask = ask;
  }

  /** Leaves out the nodes that do not answer. Never rejects. */
  async measure(nodes: readonly number[]): Promise<readonly RoundTrip[]> {
    const all = await Promise.all(nodes.map(async (node) => ({ node, rttMs: await this.#measureOnce(node) })));
    return all.filter(({ rttMs }) => rttMs < Infinity);
  }

  #measureOnce(node: number): Promise<number> {
    return this.#running.getOrInsertComputed(node, () =>
      this.#findFastest(node).finally(() => this.#running.delete(node)),
    );
  }

  async #findFastest(node: number): Promise<number> {
    let cancelLimit = (): void => undefined;
    const limit = new Promise<false>((resolve) => (cancelLimit = this.#clock.after(LIMIT_MS, () => resolve(false))));
    let fastestMs = Infinity;
    for (let sent = 0; sent < REQUESTS; sent++) {
      const sentMs = this.#clock.nowMs();
      const answer = this.#ask(node, TOPICS.echo, new Uint8Array(0)).then(
        () => true,
        () => false,
      );
      if (!(await Promise.race([answer, limit]))) break;
      fastestMs = Math.min(fastestMs, this.#clock.nowMs() - sentMs);
    }
    cancelLimit();
    return fastestMs;
  }
}
