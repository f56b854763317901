import { pause } from "../../packages/cli/src/tools/bench/load.ts";
import { measureActors } from "./actors.ts";
import type { Figure, FigureOptions } from "./figure.ts";
import { measureRegisters } from "./registers.ts";
import { measureStandby } from "./standby.ts";
import { watchThreeSites, type WatchedSites } from "./three-sites.ts";

/** Options of {@link measureSites}. */
export interface SitesOptions extends Omit<FigureOptions, "rttMs"> {
  readonly rttsMs: readonly number[];
  /** Elections are counted while the other parts run, but for at least this long. */
  readonly seconds: number;
  /** The names of the parts to run; all if it is empty. */
  readonly only: readonly string[];
}

type Part = (options: FigureOptions) => Promise<readonly Figure[]>;

const THREE_SITES = "three-sites";
const PARTS: Readonly<Record<string, Part>> = {
  standby: measureStandby,
  registers: measureRegisters,
  actors: measureActors,
};

/** Measures what distance costs in each layout, and compares it with the bounds that Quorate should keep. */
export async function measureSites({ rttsMs, seconds, only, ...options }: SitesOptions): Promise<object> {
  const unknown = only.find((name) => name !== THREE_SITES && !Object.hasOwn(PARTS, name));
  if (unknown !== undefined)
    throw new Error(`no part is called "${unknown}": try ${[THREE_SITES, ...Object.keys(PARTS)].join(", ")}`);
  const isChosen = (name: string): boolean => only.length === 0 || only.includes(name);
  const figures: Figure[] = [];
  const errors: string[] = [];
  const watched: WatchedSites[] = [];
  try {
    for (const rttMs of isChosen(THREE_SITES) ? rttsMs : []) watched.push(await watchThreeSites({ ...options, rttMs }));
    const watch = pause(watched.length === 0 ? 0 : seconds * 1_000);
    for (const [name, part] of Object.entries(PARTS)) {
      const rtts = name === "actors" ? [0, ...rttsMs] : rttsMs;
      for (const rttMs of isChosen(name) ? rtts : []) {
        // One part that fails must not cost the minutes of the others.
        await part({ ...options, rttMs }).then(
          (more) => figures.push(...more),
          (error: unknown) => errors.push(`${name} at ${rttMs} ms: ${String(error)}`),
        );
      }
    }
    await watch;
    for (const each of watched.toReversed()) figures.unshift(...(await each.finish()));
  } finally {
    for (const each of watched) await each[Symbol.asyncDispose]();
  }
  const result = { groups: options.groups, figures, missed: figures.filter(({ isMet }) => !isMet).length };
  if (errors.length === 0) return result;
  throw new Error([...errors, `The other parts gave: ${JSON.stringify(result)}`].join("\n"));
}
