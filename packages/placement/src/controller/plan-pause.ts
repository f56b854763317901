import type { CatalogState } from "@quorate/catalog";
import { REPAIR_AFTER_MS } from "../limits.ts";
import type { View } from "../view.ts";

/** Length of a pause for each replica in the cluster. A round needs about 0.1 ms for each. */
const PAUSE_MS_PER_REPLICA = 10;
/** A pause may delay a repair by this part of `View.repairAfterMs`. */
const REPAIR_DELAY_MAX = 0.1;

/**
 * Lets the controller of a large cluster skip rounds while nothing has to move. In each round,
 * all nodes report all their replicas. That is almost the only work that idle groups cause.
 */
export class PlanPause {
  #endMs = -Infinity;
  #lastStepMs = -Infinity;
  /** The catalog when the last plan was made (see `textOf`). */
  #catalog = "";

  /** Must be called after each plan. Begins a pause, unless a step was planned recently. */
  afterPlan(nowMs: number, catalog: CatalogState, view: View, hasSteps: boolean): void {
    const replicas = view.nodes.reduce((sum, { report }) => sum + (report?.groups.length ?? 0), 0);
    const pauseMs = Math.min(
      replicas * PAUSE_MS_PER_REPLICA,
      (view.repairAfterMs ?? REPAIR_AFTER_MS) * REPAIR_DELAY_MAX,
    );
    if (hasSteps) this.#lastStepMs = nowMs;
    this.#endMs = nowMs - this.#lastStepMs > pauseMs ? nowMs + pauseMs : nowMs;
    this.#catalog = textOf(catalog);
  }

  /**
   * Returns whether the pause continues. It ends early if the catalog changes: a node has joined or
   * restarted, or an operator drains or removes one, or changes a setting.
   *
   * @param readCatalog - returns the present catalog, with or without its groups.
   */
  async lasts(nowMs: number, readCatalog: () => Promise<CatalogState>): Promise<boolean> {
    return nowMs < this.#endMs && textOf(await readCatalog()) === this.#catalog;
  }
}

function textOf(catalog: CatalogState): string {
  return JSON.stringify({ ...catalog, groups: [] });
}
