import { type Code, QuorateError } from "@quorate/base";
import type { CallOptions, Composite } from "@quorate/machine";
import { KEYSPACE_MACHINE, routingKeyOfRoom, tenantPrefix } from "@quorate/ranges";
import type { NodeOptions } from "../../../world/node-options.ts";
import { KILLED_AGAIN } from "../../../world/runners.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { Random } from "../../../world/facts/random.ts";
import type { FaultWishes, ScenarioRun, Strikes } from "../scenario.ts";

/** The ordered keyspace in which ranges are cut. */
export const ORDERS = "orders";

/** Errors that no fault excuses. */
const MISTAKES: ReadonlySet<Code> = new Set<Code>([
  "ASSERTION",
  "BAD_COMMAND",
  "BAD_OPTION",
  "DENIED",
  "LOG_CHANGED",
  "MACHINE_FAULT",
  "NOT_ACTIVE",
  "TOO_LARGE",
  "TRIMMED",
  "UNKNOWN_MACHINE",
]);

/** A routing key of a machine. */
export interface Target {
  readonly machine: string;
  readonly key: string;
}

/** What a restored cluster must have. */
export interface Copy {
  /** Whether all groups were saved from a running cluster, and not from disks. */
  readonly isBackup: boolean;
  /** If no group has lost entries: all that was acknowledged before this time, and no half transaction. */
  readonly wholeAtMs: number | null;
  /** The states of the groups before the repair. Empty unless each is certainly a past state of its group. */
  readonly survivors: readonly Composite[];
}

/** Moves the smallest span with `target`, by default to any other group. Returns both groups; null if it has not moved. */
export type MoveTarget = (
  target: Target,
  to?: number,
) => Promise<{ readonly from: number; readonly to: number } | null>;

/** A workload that a run can draw. To add one, list it in `index.ts`. */
export interface WorkloadKind extends FaultWishes {
  /** The machines that the nodes need for it. */
  readonly machines: readonly unknown[];
  readonly options?: NodeOptions;
  /** For how long it must run under faults, at least. */
  readonly loadMs?: number;
  /** How many callers of a crowd take its steps. If the steps conflict, further callers only cause retries. */
  readonly crowdSize?: number;
  /** @param connect - starts a client that ends with the workload. */
  create(run: ScenarioRun, cluster: VirtualCluster, connect: VirtualCluster["connect"]): Workload;
}

/** Runs one operation, and returns whether it has succeeded. It never ends if the client dies. */
export type Step = (client: VirtualClient, random: Random, options: CallOptions) => Promise<boolean>;
/** A step, and the name under which its calls count. */
export type NamedStep = readonly [name: string, step: Step];

/** Operations on some keys, with their checks. */
export interface Workload {
  /** The keys at which moves aim. */
  readonly targets: readonly Target[];
  /** Runs before the faults, on a client that they hit but never kill. */
  prepare?(client: VirtualClient): Promise<void>;
  /** Makes moves whose order or timing chance seldom produces. Nothing else moves meanwhile. */
  stageMoves?(client: VirtualClient, move: MoveTarget): Promise<void>;
  readonly step: Step;
  /** Whether only the dense phase takes its steps, because `work` has better clients for faults. */
  readonly worksAlone?: boolean;
  /** Runs clients of its own until `endMs`, and counts their calls. A scenario may call it several times. */
  work?(endMs: number): Promise<void>;
  /** Its own faults, for the kind `workload`. */
  readonly strikes?: Strikes;
  /** Runs after healing, once all clients of `step` have ended. */
  verify(client: VirtualClient): Promise<void>;
  verifyCopy?(client: VirtualClient, copy: Copy, cluster: VirtualCluster): Promise<void>;
  /** Runs in place of `verify` after a failover that may have lost acknowledged writes. All other clients are dead. */
  verifyLoss?(client: VirtualClient): Promise<void>;
}

export type Tried<T> =
  | { readonly outcome: "ok"; readonly value: T }
  | { readonly outcome: "not-applied" | "unknown"; readonly value?: never };

/** Nodes refuse a whole client only in a run with `client-denied`. Its token always allows each of its requests. */
export function isClientDenied(error: unknown): boolean {
  return error instanceof QuorateError && error.code === "DENIED" && error.detail["refused"] === "client";
}

export async function attempt<T>(call: () => Promise<T>): Promise<Tried<T>> {
  try {
    return { outcome: "ok", value: await call() };
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    if (MISTAKES.has(error.code) && !isClientDenied(error) && !error.message.includes(KILLED_AGAIN)) throw error;
    return { outcome: error.outcome === "not-applied" ? "not-applied" : "unknown" };
  }
}

export async function succeeds(call: () => Promise<unknown>): Promise<boolean> {
  return (await attempt(call)).outcome === "ok";
}

export function roomTarget(machine: string, room: string): Target {
  return { machine, key: routingKeyOfRoom(room) };
}

export function keyTarget(key: string, keyspace: string = ORDERS, tenant: string = ""): Target {
  return { machine: KEYSPACE_MACHINE, key: tenantPrefix(keyspace, tenant) + key };
}

/** Returns names that differ from seed to seed, and so are in other groups. */
export function drawNames(random: Random, count: number): string[] {
  return Array.from({ length: count }, (_, index) => `${index}-${random.below(1000)}`);
}

/** Picks `count` different choices. */
export function sample<T>(random: Random, choices: readonly T[], count: number): T[] {
  const left = [...choices];
  return Array.from({ length: count }, () => left.splice(random.below(left.length), 1)).flat();
}

export function startsWith<T>(list: readonly T[], start: readonly T[]): boolean {
  return start.every((item, index) => list[index] === item);
}
