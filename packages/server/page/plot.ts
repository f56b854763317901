import uPlot from "uplot";
import { byId } from "./dom.ts";

/** The time axis covers at least this many seconds, even if all values are newer. */
const SECONDS_MIN = 20;
/** Values older than this many seconds are dropped. */
const SECONDS_MAX = 120;

/** A plot of the last two minutes. */
export class Plot {
  readonly #container: HTMLElement;
  readonly #plot: uPlot;
  readonly #times: number[] = [];
  readonly #values: (number | null)[][];

  /**
   * @param colours - for each line, the CSS variable with its colour. The area under the first line
   * is filled.
   */
  constructor(id: string, unit: string, colours: readonly string[]) {
    this.#container = byId(id);
    this.#values = colours.map(() => []);
    const colour = (name: string) => (): string => getComputedStyle(document.body).getPropertyValue(name);
    const faintColour = (name: string) => (): string => `color-mix(in srgb, ${colour(name)()} 14%, transparent)`;
    const axis = { stroke: colour("--soft"), font: "12px system-ui", ticks: { show: false } };
    this.#plot = new uPlot(
      {
        width: this.#container.clientWidth,
        height: this.#container.clientHeight,
        legend: { show: false },
        cursor: { y: false, points: { size: 6 } },
        padding: [8, 26, 0, 0], // Space for half of the last time label.
        scales: { y: { range: (_plot, _min, max) => [0, Math.max(1, (max || 0) * 1.15)] } },
        axes: [
          { ...axis, grid: { show: false }, values: (_plot, ticks) => ticks.map(formatTime), size: 24, space: 90 },
          {
            ...axis,
            grid: { stroke: colour("--line"), width: 1 },
            values: (_plot, ticks) => ticks.map((tick) => `${tick}${unit}`),
            size: 52,
            space: 34,
          },
        ],
        series: [
          {},
          ...colours.map((name, index) => ({
            stroke: colour(name),
            width: 1.75,
            points: { show: false, size: 4, fill: colour(name), filter: findIsolatedPoints },
            ...(index === 0 ? { fill: faintColour(name) } : { dash: [4, 4] }),
          })),
        ],
      },
      [[], ...this.#values] as uPlot.AlignedData,
      this.#container,
    );
    this.#showTime();
    new ResizeObserver(() => this.#fit()).observe(this.#container);
    matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => this.#plot.redraw(false, true));
  }

  /** Adds one value per line; `null` leaves a gap. */
  add(...values: readonly (number | null)[]): void {
    const now = Date.now() / 1000;
    this.#times.push(now);
    for (const [index, line] of this.#values.entries()) line.push(values[index] ?? null);
    while (this.#times[0]! < now - SECONDS_MAX) {
      this.#times.shift();
      for (const line of this.#values) line.shift();
    }
    this.#plot.setData([this.#times, ...this.#values] as uPlot.AlignedData, false);
    this.#showTime();
  }

  #showTime(): void {
    const now = Date.now() / 1000;
    this.#plot.setScale("x", { min: Math.min(this.#times[0] ?? now, now - SECONDS_MIN), max: now });
  }

  #fit(): void {
    this.#plot.setSize({ width: this.#container.clientWidth, height: this.#container.clientHeight });
  }
}

/**
 * Returns the indexes of values that have a gap on both sides. No line connects such a value to
 * another one, so the plot shows it as a point.
 */
function findIsolatedPoints({ data }: uPlot, series: number): number[] {
  const values = data[series]!;
  const isGap = (index: number): boolean => (values[index] ?? null) === null;
  return [...values.keys()].filter((index) => !isGap(index) && isGap(index - 1) && isGap(index + 1));
}

function formatTime(tick: number): string {
  return new Date(tick * 1000).toLocaleTimeString("en-GB", { hour: "2-digit", minute: "2-digit", second: "2-digit" });
}
