import type { Clock } from "@quorate/base";
import { type CatalogState, nodesBySite } from "@quorate/catalog";
import type { SitesReport } from "@quorate/client";
import type { Replica } from "@quorate/log";

/** The least time between two samples, and the most at which they are compared. The client port asks each second. */
const SAMPLE_MS = { min: 500, max: 2_000 };

interface SiteReporterContext {
  readonly clock: Pick<Clock, "nowMs">;
  catalog(): CatalogState | null;
  replicas(): readonly Replica[];
}

/**
 * Tells clients what they need to find a near replica for stale reads. A replica is _up to date_ if it hears from a leader,
 * and has applied all that it knew to be chosen at the previous sample.
 */
export class SiteReporter {
  readonly #context: SiteReporterContext;
  #report: SitesReport | null = null;
  #sampledMs = -Infinity;
  /** The last slot that was known to be chosen, by group. */
  #targets = new Map<number, number>();

  constructor(context: SiteReporterContext) {
    this.#context = context;
  }

  /** Returns the same object while nothing has changed; null unless the cluster has several sites. */
  report(leaders: ReadonlyMap<number, number>): SitesReport | null {
    const { clock, catalog } = this.#context;
    const ageMs = clock.nowMs() - this.#sampledMs;
    if (ageMs < SAMPLE_MS.min) return this.#report;
    if (ageMs > SAMPLE_MS.max) this.#targets.clear();
    this.#sampledMs = clock.nowMs();
    const sites = nodesBySite(catalog()?.nodes.filter(({ state }) => state !== "removed") ?? []);
    const nodes = [...sites.values()].map((inSite) => inSite.map(({ node }) => node));
    const report = sites.size < 2 ? null : { nodes, upToDate: this.#sample(leaders) };
    if (JSON.stringify(report) !== JSON.stringify(this.#report)) this.#report = report;
    return this.#report;
  }

  #sample(leaders: ReadonlyMap<number, number>): number[] {
    const earlier = this.#targets;
    this.#targets = new Map();
    const upToDate: number[] = [];
    for (const replica of this.#context.replicas()) {
      const { group, role, leader, chosenTo, missingTo = 0, appliedTo, halt = null, error } = replica.state();
      const target = Math.max(chosenTo, missingTo);
      this.#targets.set(group, target);
      const follows = role !== "removed" && leader !== 0 && leaders.has(group) && halt === null && error === null;
      if (follows && appliedTo >= (earlier.get(group) ?? target)) upToDate.push(group);
    }
    return upToDate;
  }
}
