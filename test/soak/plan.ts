/** Turns the options of a soak into the work that each part must do, however slow the machine is. */
import { randomInt } from "node:crypto";
import { parseArgs } from "node:util";
import { durationMs } from "../../packages/base/src/text/parse-duration.ts";

/** Programs for each model in the small world. The other quotas follow from this number. */
const PROGRAMS = { byDefault: 200, withTime: 30 };
/** A program on a whole cluster costs about as much as so many in the small world. */
const CLUSTER_COST = 10;

export interface Plan {
  readonly firstSeed: number;
  readonly jobs: number;
  /** The soak goes on for this long, even if it has met its quotas. */
  readonly seconds: number;
  readonly quotas: {
    /** Turns for each folder. A fraction reaches that share of the folders. */
    readonly properties: number;
    readonly smallModels: number;
    readonly clusterModels: number;
    readonly simulator: number;
  };
  /** The options that go to the simulator as they are. */
  readonly simulatorWords: readonly string[];
}

/** Returns a message if an option is wrong. */
export function planSoak(words: readonly string[]): Plan | string {
  const options = {
    seed: { type: "string", default: String(randomInt(100_000_000, 2_000_000_000)) },
    programs: { type: "string" },
    for: { type: "string" },
    jobs: { type: "string", default: "1" },
  } as const;
  const { values, tokens } = parseArgs({ args: [...words], options, strict: false, tokens: true });
  const forText = String(values.for ?? "0s");
  // A bare number would count as milliseconds.
  const forMs = Number.isNaN(Number(forText)) ? durationMs(forText) : null;
  if (forMs === null) return "--for needs a time such as 90s, 30m or 2h";
  const programsText = String(values.programs ?? (values.for === undefined ? PROGRAMS.byDefault : PROGRAMS.withTime));
  if (!/^[1-9]\d*$/u.test(programsText)) return "--programs needs a whole number above 0";
  const programs = Number(programsText);
  const ownIndexes = tokens.flatMap((token) => {
    if (token.kind !== "option" || !["seed", "programs", "for"].includes(token.name)) return [];
    return token.inlineValue === true ? [token.index] : [token.index, token.index + 1];
  });
  return {
    firstSeed: Number(values.seed),
    jobs: Number(values.jobs),
    seconds: forMs / 1000,
    quotas: {
      properties: programs / PROGRAMS.byDefault,
      smallModels: programs,
      clusterModels: Math.ceil(programs / CLUSTER_COST),
      simulator: programs,
    },
    simulatorWords: words.filter((_, index) => !ownIndexes.includes(index)),
  };
}
