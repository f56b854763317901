import { type Axis, drawPlot, logAxis } from "../plot.ts";
import type { StepResult } from "./systems.ts";

/** Returns a logarithmic axis of the whole decades that the values span. */
function axisOf(title: string, values: readonly number[]): Axis {
  const decadeOf = (value: number): number => 10 ** Math.floor(Math.log10(value));
  return logAxis(title, decadeOf(Math.min(...values)), 10 * decadeOf(Math.max(...values)));
}

/** Returns an SVG of median latency against throughput, with a line for each system. */
export function plotOf(curves: ReadonlyMap<string, readonly StepResult[]>): string {
  const pointOf = ({ opsPerSecond, p50Ms }: StepResult): readonly [number, number] => [opsPerSecond, p50Ms];
  const all = [...curves.values()].flat();
  const rates = all.map(({ opsPerSecond }) => opsPerSecond);
  const latencies = all.map(({ p50Ms }) => p50Ms);
  return drawPlot({
    x: axisOf("puts a second", rates),
    y: axisOf("median latency in ms", latencies),
    lines: new Map([...curves].map(([name, curve]) => [name, curve.map(pointOf)])),
  });
}
