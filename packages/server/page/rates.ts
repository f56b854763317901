import { byId, setText } from "./dom.ts";
import type { ObservedCluster } from "./observed.ts";
import type { Plot } from "./plot.ts";

/** A failover raises the revision by at least this much, without any write. */
const REVISION_JUMP = 1e9;

/** Plots the writes per second, and how long a write takes until it is chosen. */
export class Rates {
  readonly #rate: Plot;
  readonly #latency: Plot;
  #revision = 0;
  #readMs = 0;
  /** The latency plot includes all slots up to this one. */
  #plottedTo = 0;

  constructor(rate: Plot, latency: Plot) {
    this.#rate = rate;
    this.#latency = latency;
  }

  add(cluster: ObservedCluster): void {
    const nowMs = performance.now();
    const revision = Math.max(0, ...[...cluster.nodes.values()].map(({ report }) => Number(report?.revision ?? 0)));
    if (revision === 0) return;
    const writes = Math.max(0, revision - this.#revision);
    const rate = this.#revision === 0 || writes >= REVISION_JUMP ? null : (1000 * writes) / (nowMs - this.#readMs);
    this.#revision = Math.max(revision, this.#revision);
    this.#readMs = nowMs;

    const slots = [...(cluster.leader?.slots.values() ?? [])].filter((slot) => slot.slot > this.#plottedTo);
    const latenciesMs = slots.flatMap(({ chosenAfterMs }) => (chosenAfterMs > 0 ? [chosenAfterMs] : []));
    latenciesMs.sort((one, other) => one - other);
    this.#plottedTo = Math.max(this.#plottedTo, ...slots.map(({ slot }) => slot));
    const [median = null, slowest = null] = [latenciesMs[latenciesMs.length >> 1], latenciesMs.at(-1)];

    this.#rate.add(rate);
    this.#latency.add(median, slowest);
    setText(byId("rate"), rate === null ? "" : Math.round(rate).toLocaleString("en"));
    if (median !== null) setText(byId("latency"), `${median.toFixed(1)} ms · slowest ${slowest!.toFixed(1)} ms`);
  }
}
