/** Compares a reducer on embedded nodes with a state machine on hashicorp/raft. */
import { mkdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { median } from "../../median.ts";
import { rounded } from "../../rounded.ts";
import { buildGo } from "../build-go.ts";
import { readLocally, recoverFollowers, takeSnapshots } from "./events.ts";
import { type Figures, type Load, runLoad } from "./run.ts";

export interface LibraryOptions {
  /** The default is both, unless `--peers` leaves out raft. */
  readonly sides: readonly string[] | undefined;
  /** These replace the values of each load. */
  readonly entries: number | undefined;
  readonly seconds: number | undefined;
  readonly warmUpSeconds: number | undefined;
  /** The folder that gets CPU profiles of Quorate's members. */
  readonly profile: string | undefined;
}

const SMALL: Load = { machine: "counts", entries: 10_000, callers: 256, warmUpSeconds: 5, seconds: 5 };

export const LIBRARY_CASES: Readonly<Record<string, Load>> = {
  "library-256": SMALL,
  "library-1": { ...SMALL, callers: 1, seconds: 3 },
  "library-million": { ...SMALL, entries: 1_000_000, seconds: 10, event: takeSnapshots },
  "library-bank": { ...SMALL, machine: "bank", entries: 1_000_000, seconds: 10, event: takeSnapshots },
  "library-records": { ...SMALL, machine: "records", entries: 1_000_000, warmUpSeconds: 1, event: recoverFollowers },
  "library-local": { ...SMALL, machine: "records", entries: 1_000_000, callers: 1, seconds: 3, event: readLocally },
};

/** Go's code is compiled before it runs. */
const RAFT_WARM_UP_SECONDS = 1;
/** A median would hide a single bad round. */
const SUMMED: readonly string[] = ["failed", "elections", "locksLost"];

/** Returns the command of a member for each side that can run. */
function findSides(names: readonly string[], folder: string): Map<string, readonly string[]> {
  const unknown = names.find((name) => name !== "Quorate" && name !== "raft");
  if (unknown !== undefined) throw new Error(`--sides ${unknown}: the sides are Quorate and raft`);
  const here = (name: string): string => fileURLToPath(new URL(name, import.meta.url));
  const sides = new Map<string, readonly string[]>();
  if (names.includes("Quorate")) sides.set("Quorate", [process.execPath, here("quorate-member.mjs")]);
  if (names.includes("raft")) {
    const program = join(folder, "raft-member");
    const problem = buildGo(here("raft-member"), program);
    const packages = "golang-go, golang-github-hashicorp-raft-dev and golang-github-hashicorp-raft-boltdb-dev";
    if (problem === null) sides.set("raft", [program]);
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
  { folder, rounds, peers }: { folder: string; rounds: number; peers: readonly string[] | undefined },
): Promise<object[]> {
  const usual = LIBRARY_CASES[name]!;
  const { entries = usual.entries, seconds = usual.seconds, profile } = options;
  const chosen = options.sides ?? (peers?.includes("raft") === false ? ["Quorate"] : ["Quorate", "raft"]);
  const sides = findSides(usual.machine === "records" ? chosen.filter((side) => side !== "raft") : chosen, folder);
  if (profile !== undefined) mkdirSync(profile, { recursive: true });
  const runs = new Map<string, Figures[]>();
  for (let round = 1; round <= rounds; round++) {
    for (const [side, command] of sides) {
      const isOwn = side === "Quorate";
      const warmUpSeconds = options.warmUpSeconds ?? (isOwn ? usual.warmUpSeconds : RAFT_WARM_UP_SECONDS);
      const prefix = isOwn && profile !== undefined ? resolve(profile, `${name}-round${round}`) : undefined;
      const figures = await runLoad(command, { ...usual, entries, seconds, warmUpSeconds }, folder, prefix);
      runs.set(side, [...(runs.get(side) ?? []), figures]);
      process.stderr.write(`round ${round}, ${name}, ${side}: ${JSON.stringify(summarize([figures]))}\n`);
    }
  }
  const rateOf = (side: string): number => median(runs.get(side)!.map((figures) => figures["opsPerSecond"]!));
  return [...runs].map(([side, results]) => ({
    load: name,
    side,
    entries,
    ...summarize(results),
    ...(side === "Quorate" && runs.has("raft") && { rateRatios: { raft: rounded(rateOf(side) / rateOf("raft")) } }),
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
