/** Computes the figures of each side from its turns, and the ratios between sides from the pairs of turns. */
import { median } from "../median.ts";
import { rounded } from "../rounded.ts";
import { spreadPercentOf } from "../spread.ts";
import { sum } from "../sum.ts";

export type Figures = Readonly<Record<string, number>>;

export interface Turn {
  /** Those that have succeeded. */
  readonly calls: number;
  readonly seconds: number;
  /** By process. */
  readonly cpuMicros: readonly number[];
  /** The part of the CPU time that was used after the last answer. */
  readonly lateCpuMicros: number;
}

/** What one side did in one phase of one round. */
export interface Tally {
  readonly turns: readonly Turn[];
  /** The servers, the busiest first, and then the client. */
  readonly processes: readonly {
    readonly cpuMicros: number;
    readonly peakMiB: number;
    readonly fullCollections: number | null;
  }[];
  readonly figures: Figures;
}

export interface SideRow {
  readonly load: string;
  readonly phase: string;
  readonly side: string;
  readonly opsPerSecond: number;
  readonly [figure: string]: unknown;
}

export interface Report {
  readonly rows: readonly SideRow[];
  readonly ratios: readonly object[];
}

/** A median would hide a single bad round. */
const SUMMED: readonly string[] = ["failed", "elections", "locksLost"];

const callsOf = (turns: readonly Turn[]): number => sum(turns.map(({ calls }) => calls));
const cpuMicrosOf = (turns: readonly Turn[]): number => sum(turns.flatMap(({ cpuMicros }) => cpuMicros));
const rateOf = (turns: readonly Turn[]): number => callsOf(turns) / sum(turns.map(({ seconds }) => seconds));
const costOf = (turns: readonly Turn[]): number => cpuMicrosOf(turns) / callsOf(turns);

/** Each round has the tally of each side. The first side is compared with all others. */
export function reportOf(load: string, phase: string, rounds: readonly ReadonlyMap<string, Tally>[]): Report {
  const sides = [...rounds[0]!.keys()];
  const talliesOf = (side: string): Tally[] => rounds.map((round) => round.get(side)!);
  const [subject, ...others] = sides as [string, ...string[]];
  return {
    rows: sides.map((side) => ({ load, phase, side, ...summarize(talliesOf(side)) })),
    ratios: others.map((other) => {
      const [rate, rateSpreadPercent] = divide(talliesOf(subject), talliesOf(other), rateOf);
      const [cpu, cpuSpreadPercent] = divide(talliesOf(subject), talliesOf(other), costOf);
      return { load, phase, sides: `${subject} / ${other}`, rate, rateSpreadPercent, cpu, cpuSpreadPercent };
    }),
  };
}

/** The ratio is that of the totals, so a stall counts in full. */
function divide(
  own: readonly Tally[],
  other: readonly Tally[],
  figureOf: (turns: readonly Turn[]) => number,
): [ratio: number, spreadPercent: number] {
  const ofPairs = own.flatMap(({ turns }, round) => {
    const partners = other[round]!.turns;
    return turns.slice(0, partners.length).map((turn, pass) => figureOf([turn]) / figureOf([partners[pass]!]));
  });
  const totalOf = (tallies: readonly Tally[]): number => figureOf(tallies.flatMap(({ turns }) => turns));
  return [rounded(totalOf(own) / totalOf(other)), spreadPercentOf(ofPairs)];
}

function summarize(tallies: readonly Tally[]): Pick<SideRow, "opsPerSecond"> & Record<string, unknown> {
  const turns = tallies.flatMap((tally) => tally.turns);
  const byProcess = tallies[0]!.processes.map((_, index) => tallies.map(({ processes }) => processes[index]!));
  const figures = Object.keys(tallies[0]!.figures).map((field) => {
    const values = tallies.map((tally) => tally.figures[field]!);
    return [field, SUMMED.includes(field) ? sum(values) : rounded(median(values))] as const;
  });
  return {
    opsPerSecond: rounded(rateOf(turns)),
    cpuMicrosPerOp: rounded(costOf(turns)),
    cpuMicrosByProcess: byProcess.map((rounds) =>
      rounded(sum(rounds.map(({ cpuMicros }) => cpuMicros)) / callsOf(turns)),
    ),
    lateCpuPercent: Math.round((100 * sum(turns.map(({ lateCpuMicros }) => lateCpuMicros))) / cpuMicrosOf(turns)),
    fullCollections: byProcess.map((rounds) =>
      rounds[0]!.fullCollections === null ? null : sum(rounds.map(({ fullCollections }) => fullCollections!)),
    ),
    peakMiB: byProcess.map((rounds) => Math.max(...rounds.map(({ peakMiB }) => peakMiB))),
    ...Object.fromEntries(figures),
  };
}
