import type { ReplicaReport } from "@quorate/sdk/browser";

/** A node has this long to apply a chosen slot. It covers a heartbeat, and the age of an answer that pages share. */
const GRACE_MS = 1_000;
/** Longer than the grace and the slowest answer together. */
const HISTORY_MS = 10_000;

type Progress = Pick<ReplicaReport, "node" | "chosen" | "applied" | "timeline">;

/**
 * Tells how far a node lags behind the cluster.
 *
 * The nodes answer at different moments, so under load the difference of two answers says nothing. A node lags only if
 * it lacks a slot that was known to be chosen well before the page asked it. Any node's word counts for that, even if
 * the node has failed since.
 */
export class LagMeter {
  /** The last report of each node. */
  readonly #reports = new Map<number, Progress>();
  /** The highest chosen slot after each answer, oldest first. */
  #history: readonly { readonly atMs: number; readonly chosen: number }[] = [];

  /** Notes an answer. Returns by how many slots its node lags; null if the page cannot tell yet. */
  measure(report: Progress, askedMs: number, nowMs: number): number | null {
    this.#reports.set(report.node, report);
    // After a failover, the slots of the old primary do not count.
    const reports = [...this.#reports.values()];
    const newest = Math.max(...reports.map(({ timeline = 0 }) => timeline));
    const chosen = Math.max(...reports.map((each) => ((each.timeline ?? 0) === newest ? (each.chosen ?? 0) : 0)));
    const due = this.#history.findLast(({ atMs }) => atMs <= askedMs - GRACE_MS);
    this.#history = [...this.#history.filter(({ atMs }) => atMs > nowMs - HISTORY_MS), { atMs: nowMs, chosen }];
    if (due === undefined || report.applied === undefined) return null;
    return report.applied >= Math.min(due.chosen, chosen) ? 0 : chosen - report.applied;
  }
}
