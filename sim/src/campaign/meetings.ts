/** The table of how often each step of a protocol has met each kind of fault. */
import type { Plan } from "../facts/config.ts";
import { MEETING_PREFIX, nameMeeting } from "../facts/coverage.ts";
import { FAULT_FAMILIES, type FaultKind } from "../facts/fault.ts";
import { hashText, keyedFraction, Purpose } from "../facts/keyed-random.ts";
import { STEPS } from "../facts/steps.ts";
import { choicesOf, type Meeting } from "../scenarios/draw.ts";

type Counts = Readonly<Record<string, number>>;

const FAMILIES = Object.entries(FAULT_FAMILIES);
/** Each steered run aims at this many meetings. */
const AIMS_PER_RUN = 3;
/** After this many runs, a step has met a family often enough, and only its kinds count. */
const FAMILY_RUNS_MAX = 3;

function countMeetings(coverage: Counts, step: string, kinds: readonly FaultKind[]): number {
  return kinds.reduce((sum, kind) => sum + (coverage[nameMeeting(step, kind)] ?? 0), 0);
}

/** Names the steps and families of faults that have never met. */
export function findUnmetFamilies(coverage: Counts): readonly string[] {
  return STEPS.flatMap((step) =>
    FAMILIES.filter(([, kinds]) => countMeetings(coverage, step, kinds) === 0).map(([name]) => nameMeeting(step, name)),
  );
}

/** Returns one line for each step, with its meetings by family, and the kinds that it has never met. */
export function describeMeetings(coverage: Counts): readonly string[] {
  const row = (step: string, cells: readonly (string | number)[], rest: string): string =>
    `  ${step.padEnd(20)}${cells.map((cell) => String(cell).padStart(9)).join("")}  ${rest}`;
  const kinds = FAMILIES.flatMap(([, family]) => family);
  return [
    row(
      "",
      FAMILIES.map(([name]) => name),
      "never met",
    ),
    ...STEPS.map((step) => {
      const unmet = kinds.filter((kind) => countMeetings(coverage, step, [kind]) === 0);
      const counts = FAMILIES.map(([, family]) => countMeetings(coverage, step, family));
      return row(
        step,
        counts,
        2 * unmet.length > kinds.length ? `${unmet.length} of ${kinds.length} kinds` : unmet.join(" "),
      );
    }),
  ];
}

/** Chooses the meetings at which the next run of a scenario aims: those that the fewest runs have had or tried. */
export class MeetingScores {
  /** By the name of a meeting. Runs that have had it count twice, and runs that have aimed at it once. */
  readonly #scores: Record<string, number> = {};

  add(aimed: readonly Meeting[], reached: readonly string[]): void {
    for (const name of aimed.map((meeting) => nameMeeting(...meeting)))
      this.#scores[name] = (this.#scores[name] ?? 0) + 1;
    for (const name of reached) if (name.startsWith(MEETING_PREFIX)) this.#scores[name] = (this.#scores[name] ?? 0) + 2;
  }

  choose(seed: number, plan: Plan): readonly Meeting[] {
    const { steps, kinds } = choicesOf(plan);
    const bestOfSteps = [...new Set(steps)].flatMap((step) => {
      const scored = FAMILIES.flatMap(([, family]) => {
        const ofFamily = Math.min(2 * FAMILY_RUNS_MAX, countMeetings(this.#scores, step, family));
        return family
          .filter((kind) => kinds.includes(kind))
          .map((kind) => {
            const name = nameMeeting(step, kind);
            const luck = keyedFraction(seed, Purpose.swarm, hashText(name));
            return { meeting: [step, kind] as const, score: ofFamily + (this.#scores[name] ?? 0) + luck };
          });
      });
      return scored.sort(byScore).slice(0, 1);
    });
    return bestOfSteps
      .sort(byScore)
      .slice(0, AIMS_PER_RUN)
      .map(({ meeting }) => meeting);
  }
}

function byScore(one: { readonly score: number }, other: { readonly score: number }): number {
  return one.score - other.score;
}
