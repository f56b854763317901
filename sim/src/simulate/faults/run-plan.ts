import type { FaultKind } from "../../world/facts/fault.ts";
import type { AimedFault, ApplicationFault } from "../options.ts";

/**
 * - `aimed`: faults strike at the steps of the user's code.
 * - `at-followers`: the same, while the clients stay at followers, which may lag.
 * - `mixed`: aimed faults, and those of the cluster at random times.
 * - `scheduled`: the clients meet only those of the cluster.
 * - `scripted`: only the faults that the user's code causes.
 */
export type Mode = "aimed" | "at-followers" | "mixed" | "scheduled" | "scripted";

export interface RunPlan {
  readonly seed: number;
  readonly mode: Mode;
  readonly nodes: number;
  /** The option `faults`. */
  readonly names: readonly ApplicationFault[];
  /** The kinds that are drawn at the steps of clients. */
  readonly kinds: readonly AimedFault["kind"][];
  /** The aimed faults of a replay; null if the run draws them. */
  readonly replayed: readonly AimedFault[] | null;
  /** The faults of the cluster and the mean time between them, if the mode has a schedule. */
  readonly scheduledKinds: readonly FaultKind[];
  readonly gapMs: number;
  /** The option `seconds`. */
  readonly seconds: number;
  /** The length of the load, before drawn faults extend it. */
  readonly loadMs: number;
  /** Empty if the clients have the lifetimes and deadlines of production. */
  readonly limits: { readonly sessionTtlMs?: number; readonly timeoutMs?: number };
  /** A long fault outlasts this, and each lifetime that the user's code names. */
  readonly lifetimeMs: number;
  /** The delay between a client and the nodes. It widens races, and makes a busy loop cheaper. */
  readonly latencyMs: number;
  /** Restarts need them. So does a search without any schedule, which would otherwise never test snapshots. */
  readonly hasFrequentSnapshots: boolean;
  /** Whether the cluster soon forgets its past. */
  readonly hasShortHistory: boolean;
}
