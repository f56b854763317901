import type { Caller, MachineDefinition, Shape } from "@quorate/machine";
import type { ClientTools } from "../../clients/client-tools.ts";
import type { FaultKind } from "../../facts/fault.ts";
import type { Repro } from "../../report/repro.ts";
import type { Failure } from "../../report/write-failure.ts";
import type { ReportOptions } from "../options.ts";

export const MACHINE_DEFAULTS = { seeds: 100, seconds: 10 } as const;

/**
 * A simulated client: an async program that uses the production client through `caller`. It must
 * catch the `QuorateError` of each call that may fail, because any error that the program throws
 * ends the run as a violation.
 */
export type ClientProgram = (caller: Caller, tools: ClientTools) => Promise<void>;

/**
 * An invariant that is checked at the end of each run, when all faults and all clients have ended.
 * The function resolves to null if the invariant is true, or else to a description of the
 * violation.
 */
export type UserInvariant = (caller: Caller) => Promise<string | null>;

/**
 * Options of `simulate`: the state machine, its clients, and the length and faults of the
 * runs.
 */
export interface SimulateOptions<S extends Shape> extends ReportOptions {
  readonly machine: MachineDefinition<S>;
  /**
   * The state machine in the next release of your program. Nodes are upgraded to this release at
   * random moments. By default, there are no upgrades.
   */
  readonly next?: MachineDefinition<S>;
  /** The client programs. Each runs as one client process. */
  readonly clients: readonly ClientProgram[];
  readonly invariants?: readonly UserInvariant[];
  /** The kinds of fault that may happen in a run. The default is all. */
  readonly faults?: readonly FaultKind[];
  /** The seed of the first run. Each run after it uses the next seed. The default is 1. */
  readonly seed?: number;
  /** The maximum number of seeds. The first violation ends the simulation. The default is 100. */
  readonly seeds?: number;
  /** Simulated seconds of load in each run. The default is 10. */
  readonly seconds?: number;
  /** The number of voters. By default, it is drawn from the seed. */
  readonly nodes?: number;
  /**
   * Called before each run, including the runs that shrink a failure. It must reset all variables
   * that clients and invariants keep outside the cluster. Clients cannot reset them at the end of a
   * run, because a run may end at any point.
   */
  readonly begin?: () => void;
  /**
   * A saved run, as `readRepro` returns it, to replay instead of new seeds. `faults`, `seed`,
   * `seeds`, `seconds` and `nodes` are ignored then. If it cannot be repeated exactly and does not
   * fail, `print` says so, and the ordinary search runs in its place, with these options.
   */
  readonly replay?: Repro;
}

/** The result of `simulate`. */
export interface SimulateResult {
  readonly runs: number;
  readonly simulatedSeconds: number;
  /**
   * The first failure, after shrinking. `writeFailure` can save it. Null if no invariant was
   * violated. For a replay, this is the failure of the replay, or of the search in its place.
   */
  readonly failure: Failure | null;
  /**
   * For a replay: whether the new run was exactly the same as the saved one. A change of the code
   * can make the new run different, for example because the bug is fixed. Null if nothing was
   * replayed.
   */
  readonly isSame: boolean | null;
  /** See `ApplicationResult.counts`. */
  readonly counts?: Readonly<Record<string, number>>;
}
