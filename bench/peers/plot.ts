import type { StepResult } from "./systems.ts";

const COLORS = ["#0b62d6", "#777777", "#c2410c", "#15803d"];
const AREA = { left: 70, right: 690, top: 40, bottom: 370 };

/** Returns the position of a value on a logarithmic axis, and the powers of ten that the axis spans. */
function axisOf(values: readonly number[], from: number, to: number): { at(value: number): number; ticks: number[] } {
  const low = Math.floor(Math.log10(Math.min(...values)));
  const decades = Math.floor(Math.log10(Math.max(...values))) + 1 - low;
  return {
    at: (value) => Math.round(from + ((to - from) * (Math.log10(value) - low)) / decades),
    ticks: Array.from({ length: decades + 1 }, (_, index) => 10 ** (low + index)),
  };
}

/** Returns an SVG of median latency against throughput, with a line for each system. */
export function plotOf(curves: ReadonlyMap<string, readonly StepResult[]>): string {
  const { left, right, top, bottom } = AREA;
  const all = [...curves.values()].flat();
  const x = axisOf(
    all.map(({ opsPerSecond }) => opsPerSecond),
    left,
    right,
  );
  const y = axisOf(
    all.map(({ p50Ms }) => p50Ms),
    bottom,
    top,
  );
  const text = (atX: number, atY: number, anchor: string, words: string, color = "#222"): string =>
    `<text x="${atX}" y="${atY}" text-anchor="${anchor}" fill="${color}">${words}</text>`;
  const grid = (path: string): string => `<path d="${path}" stroke="#ddd"/>`;
  const lines = [...curves].flatMap(([name, curve], index) => {
    const points = curve.map(({ opsPerSecond, p50Ms }) => [x.at(opsPerSecond), y.at(p50Ms)]);
    const color = COLORS[index]!;
    return [
      `<polyline points="${points.join(" ")}" fill="none" stroke="${color}" stroke-width="2"/>`,
      ...points.map(([atX, atY]) => `<circle cx="${atX}" cy="${atY}" r="3" fill="${color}"/>`),
      text(left + 12, top + 20 * (index + 1), "start", name, color),
    ];
  });
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 730 420" font-family="sans-serif" font-size="14">`,
    `<rect width="730" height="420" fill="#fff"/>`,
    ...x.ticks.map(
      (tick) =>
        grid(`M${x.at(tick)} ${top}V${bottom}`) + text(x.at(tick), bottom + 20, "middle", tick.toLocaleString("en")),
    ),
    ...y.ticks.map(
      (tick) =>
        grid(`M${left} ${y.at(tick)}H${right}`) + text(left - 8, y.at(tick) + 5, "end", tick.toLocaleString("en")),
    ),
    text(left, top - 15, "start", "median latency in ms"),
    text((left + right) / 2, bottom + 42, "middle", "puts a second"),
    ...lines,
    "</svg>\n",
  ].join("\n");
}
