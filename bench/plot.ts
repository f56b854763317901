/** Draws the line plots of the page on performance. */

const COLORS = ["#0b62d6", "#777777", "#c2410c", "#15803d"];
const AREA = { left: 70, right: 690, top: 40, bottom: 370 };

export interface Axis {
  readonly title: string;
  readonly ticks: readonly number[];
  /** Returns the position of a value, from 0 to 1. */
  place(value: number): number;
}

export interface Plot {
  readonly x: Axis;
  readonly y: Axis;
  /** The points of each line, by its name. */
  readonly lines: ReadonlyMap<string, readonly (readonly [x: number, y: number])[]>;
}

/** Its ticks are the powers of ten from `low` on. */
export function logAxis(title: string, low: number, high: number): Axis {
  const decades = Math.log10(high / low);
  return {
    title,
    ticks: Array.from({ length: Math.round(decades) + 1 }, (_, index) => low * 10 ** index),
    place: (value) => Math.log10(value / low) / decades,
  };
}

/** It begins at 0, and ends at the first tick from `high` on. */
export function linearAxis(title: string, high: number, step: number): Axis {
  const steps = Math.ceil(high / step);
  return {
    title,
    ticks: Array.from({ length: steps + 1 }, (_, index) => index * step),
    place: (value) => value / (steps * step),
  };
}

/** Returns an SVG. */
export function drawPlot({ x, y, lines }: Plot): string {
  const { left, right, top, bottom } = AREA;
  const xOf = (value: number): number => Math.round(left + (right - left) * x.place(value));
  const yOf = (value: number): number => Math.round(bottom + (top - bottom) * y.place(value));
  const text = (atX: number, atY: number, anchor: string, words: string, color = "#222"): string =>
    `<text x="${atX}" y="${atY}" text-anchor="${anchor}" fill="${color}">${words}</text>`;
  const grid = (path: string): string => `<path d="${path}" stroke="#ddd"/>`;
  const drawn = [...lines].flatMap(([name, line], index) => {
    const points = line.map(([atX, atY]) => [xOf(atX), yOf(atY)]);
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
        grid(`M${xOf(tick)} ${top}V${bottom}`) + text(xOf(tick), bottom + 20, "middle", tick.toLocaleString("en")),
    ),
    ...y.ticks.map(
      (tick) =>
        grid(`M${left} ${yOf(tick)}H${right}`) + text(left - 8, yOf(tick) + 5, "end", tick.toLocaleString("en")),
    ),
    text(left, top - 15, "start", y.title),
    text((left + right) / 2, bottom + 42, "middle", x.title),
    ...drawn,
    "</svg>\n",
  ].join("\n");
}
