/** What all loads of one comparison share, and the systems that can take part in it. */
import { findLockPeer } from "./lock-peers.ts";
import { findPostgres } from "./postgres.ts";
import { bare, bareGrpcOf, faceOf, findEtcd, type Load, quorateOf, type System } from "./systems.ts";
import type { TurnOptions } from "./turns.ts";

export const PEERS: readonly string[] = ["bare", "etcd", "Postgres", "Redlock", "raft"];

/** Each load has a default for a number that is undefined. */
export interface Comparison extends Omit<TurnOptions, "rounds"> {
  readonly folder: string;
  /** The built checkouts of Quorate by their names. This one is first. */
  readonly checkouts: ReadonlyMap<string, string>;
  readonly peers: readonly string[];
  readonly rounds: number | undefined;
  readonly keys: number | undefined;
  readonly valueBytes: number | undefined;
}

interface Rival {
  /** The name by which `--peers` selects it. */
  readonly peer: string;
  /** Returns the reason instead if it cannot run. */
  find(folder: string): System | string;
}

const map = (found: System | string, change: (system: System) => System): System | string =>
  typeof found === "string" ? found : change(found);

const RIVALS = {
  bare: { peer: "bare", find: () => bare },
  etcd: { peer: "etcd", find: findEtcd },
  etcd3: { peer: "etcd", find: () => findLockPeer("etcd") },
  "etcd HTTP": { peer: "etcd", find: () => findLockPeer("etcd", true) },
  "etcd txn": {
    peer: "etcd",
    find: () => map(findLockPeer("etcd", true), (etcd) => ({ ...etcd, lockClient: "etcd txn" })),
  },
  "bare gRPC": { peer: "etcd", find: (folder) => map(findEtcd(folder), bareGrpcOf) },
  Redlock: { peer: "Redlock", find: () => findLockPeer("Redlock") },
  Postgres: { peer: "Postgres", find: findPostgres },
} as const satisfies Record<string, Rival>;

export interface ServerCase extends Omit<Load, "keys" | "valueBytes"> {
  readonly rivals: readonly (keyof typeof RIVALS)[];
  /** Whether etcd's client calls Quorate, at its port for etcd's API. */
  readonly isFace?: boolean;
}

export function sizesOf({ keys = 10_000, valueBytes = 256 }: Comparison): Pick<Load, "keys" | "valueBytes"> {
  return { keys, valueBytes };
}

/** Returns the checkouts of Quorate, and those of the chosen rivals that can run. Returns nothing if Quorate cannot. */
export function findSystems(
  { rivals, isFace = false }: Pick<ServerCase, "rivals" | "isFace">,
  { folder, checkouts, peers }: Comparison,
): Map<string, System> {
  const systems = new Map<string, System>();
  const add = (name: string, found: System | string): void => {
    if (typeof found === "string") process.stderr.write(`${name} is left out, because ${found}\n`);
    else systems.set(name, found);
  };
  for (const [name, checkout] of checkouts)
    add(name, isFace ? map(findEtcd(folder), (etcd) => faceOf(checkout, etcd)) : quorateOf(checkout));
  if (systems.size === 0) return systems;
  for (const name of rivals) if (peers.includes(RIVALS[name].peer)) add(name, RIVALS[name].find(folder));
  return systems;
}
