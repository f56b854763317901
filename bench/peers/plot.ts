import { type Axis, drawPlot, logAxis } from "../plot.ts";
import type { SideRow } from "./turn-report.ts";

/** Returns a logarithmic axis of the whole decades that the values span. */
function axisOf(title: string, values: readonly number[]): Axis {
  const decadeOf = (value: number): number => 10 ** Math.floor(Math.log10(value));
  return logAxis(title, decadeOf(Math.min(...values)), 10 * decadeOf(Math.max(...values)));
}

/** Returns an SVG of median latency against throughput, with a line for each system. */
export function plotOf(rows: readonly SideRow[]): string {
  const pointOf = (row: SideRow): readonly [number, number] => [row.opsPerSecond, Number(row["p50Ms"])];
  const rates = rows.map((row) => pointOf(row)[0]);
  const latencies = rows.map((row) => pointOf(row)[1]);
  const curves = Map.groupBy(rows, ({ side }) => side);
  return drawPlot({
    x: axisOf("puts a second", rates),
    y: axisOf("median latency in ms", latencies),
    lines: new Map([...curves].map(([name, curve]) => [name, curve.map(pointOf)])),
  });
}
