/** Compares Quorate with other checkouts, the bare program, etcd, Postgres, Redlock and hashicorp/raft, under the chosen loads. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { nameCheckouts } from "../checkout.ts";
import { type Comparison, PEERS } from "./comparison.ts";
import { BUSY_CASES, compareLibraries, LIBRARY_CASES } from "./library/loads.ts";
import { plotOf } from "./plot.ts";
import { compareServers, SERVER_CASES } from "./server-loads.ts";
import { compareSolo, SOLO_CASES } from "./solo-loads.ts";
import { compareTails, TAIL_CASES } from "./tail.ts";

export interface PeersOptions extends Omit<Comparison, "checkouts" | "peers"> {
  /** Names of loads, or of `LOAD_GROUPS`; all loads if empty. */
  readonly only: readonly string[];
  /** Names of the peers to run. The default is all, or none if there is another checkout. */
  readonly peers: readonly string[] | undefined;
  /** Other built checkouts of Quorate. */
  readonly against: readonly string[];
  /** The SVG file that gets latency against throughput. */
  readonly plot: string | undefined;
}

interface Result {
  readonly rows: readonly object[];
  readonly ratios: readonly object[];
}

const LOADS = Object.keys({ ...SERVER_CASES, ...SOLO_CASES, ...TAIL_CASES, ...LIBRARY_CASES });
const LOAD_GROUPS: ReadonlyMap<string, readonly string[]> = new Map([
  ["library", LOADS.filter((name) => name.startsWith("library-"))],
  ["library-busy", Object.keys(BUSY_CASES)],
]);
const PLOTTED_LOAD = "put-curve";

export async function comparePeers(options: PeersOptions): Promise<Result> {
  const { against, plot } = options;
  const peers = (options.peers ?? (against.length === 0 ? PEERS : [])).filter((name) => name !== "none");
  const unknownPeer = peers.find((name) => !PEERS.includes(name));
  if (unknownPeer !== undefined) throw new Error(`--peers ${unknownPeer}: the peers are ${PEERS.join(", ")}`);
  const only = options.only.flatMap((name) => LOAD_GROUPS.get(name) ?? name);
  const unknown = only.find((name) => !LOADS.includes(name));
  if (unknown !== undefined) throw new Error(`--only ${unknown}: the loads are ${LOADS.join(", ")}`);
  const chosen = new Set(only.length === 0 ? LOADS : only);
  if (plot !== undefined) chosen.add(PLOTTED_LOAD);

  const folder = mkdtempSync(join(resolve(options.folder), "quorate-test-peers-"));
  const comparison = { ...options, folder, peers, checkouts: nameCheckouts(against) };
  try {
    const results: Result[] = [];
    for (const name of chosen) results.push(await compare(name, comparison, plot));
    return { rows: results.flatMap(({ rows }) => rows), ratios: results.flatMap(({ ratios }) => ratios) };
  } finally {
    rmSync(folder, { recursive: true });
  }
}

async function compare(name: string, comparison: Comparison, plot: string | undefined): Promise<Result> {
  if (name in LIBRARY_CASES) return compareLibraries(name, comparison);
  if (name in SOLO_CASES) return compareSolo(name, comparison);
  if (name in TAIL_CASES) return { rows: await compareTails(name, comparison), ratios: [] };
  const report = await compareServers(name, comparison);
  if (plot !== undefined && name === PLOTTED_LOAD) writeFileSync(plot, plotOf(report.rows));
  return report;
}
