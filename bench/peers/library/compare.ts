/** Compares a reducer on embedded nodes with the same in another checkout, and with a state machine on hashicorp/raft. */
import { mkdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { THIS_CHECKOUT } from "../../checkout.ts";
import { median } from "../../median.ts";
import { rounded } from "../../rounded.ts";
import { buildGo } from "../build-go.ts";
import { readLocally, recoverFollowers, takeSnapshots } from "./events.ts";
import { type Figures, type Load, runLoad, type Side } from "./run.ts";

export interface LibraryOptions {
  /** The default is Quorate, the other checkout if there is one, and raft if it is among the peers. */
  readonly sides: readonly string[] | undefined;
  /** These replace the values of each load. */
  readonly entries: number | undefined;
  readonly seconds: number | undefined;
  readonly warmUpSeconds: number | undefined;
  /** The folder that gets CPU profiles of Quorate's members. */
  readonly profile: string | undefined;
}

const SMALL: Load = { machine: "counts", entries: 10_000, callers: 256, warmUpSeconds: 5, seconds: 5 };
const LARGE: Load = { ...SMALL, entries: 1_000_000, seconds: 10, event: takeSnapshots };

export const LIBRARY_CASES: Readonly<Record<string, Load>> = {
  "library-256": SMALL,
  "library-1": { ...SMALL, callers: 1, seconds: 3 },
  "library-million": LARGE,
  "library-bank": { ...LARGE, machine: "bank" },
  "library-bank-keys": { ...LARGE, machine: "bank-keys", machineOfOthers: "bank" },
  "library-records": { ...SMALL, machine: "records", entries: 1_000_000, warmUpSeconds: 1, event: recoverFollowers },
  "library-local": { ...SMALL, machine: "records", entries: 1_000_000, callers: 1, seconds: 3, event: readLocally },
};

/** Go's code is compiled before it runs. */
const RAFT_WARM_UP_SECONDS = 1;
/** A median would hide a single bad round. */
const SUMMED: readonly string[] = ["failed", "elections", "locksLost"];

const SIDES: readonly string[] = ["Quorate", "other", "raft"];

interface Comparison {
  readonly folder: string;
  readonly rounds: number;
  readonly peers: readonly string[];
  readonly against: string | undefined;
}

/** Returns those of the chosen sides that can run the load. */
function findSides(load: Load, names: readonly string[] | undefined, comparison: Comparison): Map<string, Side> {
  const { folder, peers, against } = comparison;
  const unknown = names?.find((name) => !SIDES.includes(name));
  if (unknown !== undefined) throw new Error(`--sides ${unknown}: the sides are ${SIDES.join(", ")}`);
  if (names?.includes("other") === true && against === undefined)
    throw new Error("--sides other: name the other checkout with --against");
  const chosen = names ?? ["Quorate", "other", ...peers];
  const here = (name: string): string => fileURLToPath(new URL(name, import.meta.url));
  const command = [process.execPath, here("quorate-member.mjs")];
  const sides = new Map<string, Side>();
  if (chosen.includes("Quorate")) sides.set("Quorate", { command, checkout: THIS_CHECKOUT });
  if (chosen.includes("other") && against !== undefined) sides.set("other", { command, checkout: resolve(against) });
  if (chosen.includes("raft") && load.machine !== "records") {
    const program = join(folder, "raft-member");
    const problem = buildGo(here("raft-member"), program);
    const packages = "golang-go, golang-github-hashicorp-raft-dev and golang-github-hashicorp-raft-boltdb-dev";
    if (problem === null) sides.set("raft", { command: [program], checkout: undefined });
    else
      process.stderr.write(
        `raft is left out, because it does not compile (${problem}): install Debian's ${packages}\n`,
      );
  }
  return sides;
}

export async function compareLibraries(
  name: string,
  options: LibraryOptions,
  comparison: Comparison,
): Promise<object[]> {
  const usual = LIBRARY_CASES[name]!;
  const { entries = usual.entries, seconds = usual.seconds, profile } = options;
  const sides = findSides(usual, options.sides, comparison);
  if (profile !== undefined) mkdirSync(profile, { recursive: true });
  const runs = new Map<string, Figures[]>();
  for (let round = 1; round <= comparison.rounds; round++) {
    for (const [sideName, side] of sides) {
      const warmUpSeconds = options.warmUpSeconds ?? (sideName === "raft" ? RAFT_WARM_UP_SECONDS : usual.warmUpSeconds);
      const isOwn = sideName === "Quorate";
      const machine = isOwn ? usual.machine : (usual.machineOfOthers ?? usual.machine);
      const prefix = isOwn && profile !== undefined ? resolve(profile, `${name}-round${round}`) : undefined;
      const figures = await runLoad(
        side,
        { ...usual, machine, entries, seconds, warmUpSeconds },
        comparison.folder,
        prefix,
      );
      runs.getOrInsert(sideName, []).push(figures);
      process.stderr.write(`round ${round}, ${name}, ${sideName}: ${JSON.stringify(summarize([figures]))}\n`);
    }
  }
  const rateOf = (side: string): number => median(runs.get(side)!.map((figures) => figures["opsPerSecond"]!));
  const others = [...runs.keys()].filter((side) => side !== "Quorate");
  const rateRatios = (): object =>
    Object.fromEntries(others.map((side) => [side, rounded(rateOf("Quorate") / rateOf(side))]));
  return [...runs].map(([side, results]) => ({
    load: name,
    side,
    entries,
    ...summarize(results),
    ...(side === "Quorate" && others.length > 0 && { rateRatios: rateRatios() }),
  }));
}

function summarize(results: readonly Figures[]): Figures {
  return Object.fromEntries(
    Object.keys(results[0]!).map((field) => {
      const values = results.map((figures) => figures[field]!);
      return [field, SUMMED.includes(field) ? values.reduce((sum, value) => sum + value) : rounded(median(values))];
    }),
  );
}
