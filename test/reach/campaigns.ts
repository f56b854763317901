import { parseArgs } from "node:util";

/** How many of 1,000 seeds each scenario gets. The default run gets the rest. */
export const SCENARIO_SEEDS = {
  service: 48,
  standby: 40,
  ranges: 40,
  halts: 24,
  "old-logs": 12,
  losses: 12,
  effects: 10,
  sites: 4,
  actors: 4,
  registers: 3,
  counters: 3,
};

const text = { type: "string" } as const;
const MIXED_FLAGS = { seed: text, seeds: text, jobs: text, shrink: text, out: text };

/**
 * Returns the options of `npm run sim` for each campaign. With `--seeds` and no other options than `MIXED_FLAGS`, the
 * default run and the scenarios share the seeds. Other command lines stay as they are, and `+` separates several.
 */
export function campaignsOf(words: readonly string[]): string[][] {
  const { values, positionals } = parseArgs({ args: [...words], options: MIXED_FLAGS, strict: false });
  const [first, seeds] = [Number(values.seed ?? 1), Number(values.seeds)];
  if (positionals.length > 0 || Object.keys(values).some((name) => !(name in MIXED_FLAGS)) || !(first + seeds > 0))
    return splitAtPlus(words);
  const flags = (...names: string[]): string[] =>
    names.flatMap((name) => (name in values ? [`--${name}`, String(values[name])] : []));
  let next = first + seeds;
  const scenarios = Object.entries(SCENARIO_SEEDS).flatMap(([name, share]) => {
    const own = Math.floor((seeds * share) / 1000);
    next -= own;
    return own === 0
      ? []
      : [["--scenario", name, "--seed", `${next}`, "--seeds", `${own}`, ...flags("jobs", "shrink")]];
  });
  return [["--seed", `${first}`, "--seeds", `${next - first}`, ...flags("jobs", "shrink", "out")], ...scenarios];
}

function splitAtPlus(words: readonly string[]): string[][] {
  const campaigns: string[][] = [[]];
  for (const word of words) {
    if (word === "+") campaigns.push([]);
    else campaigns.at(-1)!.push(word);
  }
  return campaigns;
}
