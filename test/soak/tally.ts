/** Adds up what the turns of a soak have reported about each model. */
import { showTable } from "../../packages/base/src/text/show-table.ts";
import type { Report } from "../model/harness/report.ts";

interface Total {
  programs: number;
  readonly conditions: Record<string, number>;
}

export class Tally {
  readonly #totals = new Map<string, Total>();

  add({ name, programs, conditions }: Report): void {
    const total = this.#totals.get(name) ?? { programs: 0, conditions: {} };
    this.#totals.set(name, total);
    total.programs += programs;
    for (const [condition, count] of Object.entries(conditions))
      total.conditions[condition] = (total.conditions[condition] ?? 0) + count;
  }

  describe(): string[] {
    return [...this.#totals].map(([name, { programs, conditions }]) => {
      const rows = Object.entries(conditions).map(([condition, count]) => ["", count || "MISSED", condition]);
      return `${name}: ${programs} programs\n${showTable(rows, ["l", "r"])}`.trimEnd();
    });
  }
}
