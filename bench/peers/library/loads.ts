/** Compares a reducer on embedded nodes with the same in other checkouts, and with a state machine on hashicorp/raft. */
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { buildGo } from "../build-go.ts";
import type { Comparison } from "../comparison.ts";
import type { Report } from "../turn-report.ts";
import { compareInTurns, type Side } from "../turns.ts";
import { readLocally, recoverFollowers, takeSnapshots } from "./events.ts";
import { type Load, startLibraryRun } from "./run.ts";

interface LibraryCase extends Load {
  /** What hashicorp/raft runs; null if it has no counterpart. */
  readonly machineOfRaft: Load["machine"] | null;
  readonly callers: number;
  readonly warmUpSeconds: number;
  readonly seconds: number;
}

const SMALL: LibraryCase = {
  machine: "counts",
  machineOfRaft: "counts",
  entries: 10_000,
  callers: 256,
  warmUpSeconds: 5,
  seconds: 10,
};
const MILLION: LibraryCase = { ...SMALL, entries: 1_000_000, event: takeSnapshots };
const RECORDS: LibraryCase = { ...MILLION, machine: "records", machineOfRaft: null, seconds: 3 };
const REMOTE: LibraryCase = { ...SMALL, machineOfRaft: null, isRemote: true };

/** The loads that keep both Quorate and hashicorp/raft busy. */
export const BUSY_CASES: Readonly<Record<string, LibraryCase>> = {
  "library-256": SMALL,
  "library-million": MILLION,
  "library-bank-keys": { ...MILLION, machine: "bank-keys", machineOfRaft: "bank" },
  "library-bank": { ...MILLION, machine: "bank", machineOfRaft: "bank" },
  "library-large": { ...SMALL, machine: "large", machineOfRaft: "large", entries: 1, callers: 16 },
};

export const LIBRARY_CASES: Readonly<Record<string, LibraryCase>> = {
  ...BUSY_CASES,
  "library-1": { ...SMALL, callers: 1, seconds: 5 },
  "library-records": { ...RECORDS, warmUpSeconds: 1, event: recoverFollowers },
  "library-local": { ...RECORDS, callers: 1, event: readLocally },
  "remote-16": { ...REMOTE, callers: 16 },
  "remote-4096": { ...REMOTE, callers: 4_096 },
};

const LARGE_COMMAND_BYTES = 100_000;
/** Go's code is compiled before it runs. */
const RAFT_WARM_UP_SECONDS = 1;

const here = (name: string): string => fileURLToPath(new URL(name, import.meta.url));

/** Returns null, and says why, if the member does not compile. */
function buildRaft(folder: string): string | null {
  const program = join(folder, "raft-member");
  const problem = buildGo(here("raft-member"), program);
  if (problem === null) return program;
  const packages = "golang-go, golang-github-hashicorp-raft-dev and golang-github-hashicorp-raft-boltdb-dev";
  process.stderr.write(`raft is left out, because it does not compile (${problem}): install Debian's ${packages}\n`);
  return null;
}

export function compareLibraries(name: string, comparison: Comparison): Promise<Report> {
  const { folder, checkouts, peers, keys, valueBytes = LARGE_COMMAND_BYTES, rounds = 1 } = comparison;
  const { machineOfRaft, callers, warmUpSeconds, seconds, ...usual } = LIBRARY_CASES[name]!;
  const load =
    usual.machine === "large" ? { ...usual, commandBytes: valueBytes } : { ...usual, entries: keys ?? usual.entries };
  const sides = new Map<string, Side>();
  const command = [process.execPath, here("quorate-member.mjs")];
  for (const [side, checkout] of checkouts)
    sides.set(side, { start: () => startLibraryRun({ command, checkout }, load, folder) });
  const raft = machineOfRaft !== null && peers.includes("raft") ? buildRaft(folder) : null;
  if (raft !== null) {
    const program = { command: [raft], checkout: undefined };
    const start: Side["start"] = () => startLibraryRun(program, { ...load, machine: machineOfRaft! }, folder);
    sides.set("raft", { warmUpSecondsMax: RAFT_WARM_UP_SECONDS, start });
  }
  const phases = [
    { callers, seconds: warmUpSeconds },
    { name: "measured", callers, seconds },
  ];
  return compareInTurns(name, sides, phases, { ...comparison, rounds });
}
