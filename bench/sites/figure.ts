/** A measured figure, and the bound that it should keep. */
export interface Figure {
  readonly what: string;
  /** 0 if the figure does not depend on it. */
  readonly rttMs: number;
  readonly measured: number;
  readonly bound: string;
  readonly isMet: boolean;
}

/** What all parts of the benchmark `sites` get. */
export interface FigureOptions {
  readonly folder: string;
  readonly groups: number;
  readonly rttMs: number;
  /** The number of calls of which a latency is the median. */
  readonly calls: number;
  /** How long a rate is measured. The warm-up takes twice as long. */
  readonly loadSeconds: number;
}

export function atMost(what: string, rttMs: number, measured: number, bound: number): Figure {
  return { what, rttMs, measured: rounded(measured), bound: `at most ${rounded(bound)}`, isMet: measured <= bound };
}

export function atLeast(what: string, rttMs: number, measured: number, bound: number): Figure {
  return { what, rttMs, measured: rounded(measured), bound: `at least ${rounded(bound)}`, isMet: measured >= bound };
}

function rounded(value: number): number {
  return Number(value.toFixed(Math.abs(value) < 10 ? 2 : 0));
}
