/** What a log knows about the machines of the application that it has stopped (docs/internals/protocol-stops.md). */
import { QuorateError } from "@quorate/base";

/**
 * - `replicas`: replicas have computed different states or results from the same entries.
 * - `node-js`: the same, and they run different versions of Node.js.
 * - `replay`: a replay of the log has not given what was recorded for it.
 */
export const STOP_CAUSES = ["replicas", "node-js", "replay"] as const;
export type StopCause = (typeof STOP_CAUSES)[number];

/** A machine whose replicas differ. */
export interface Suspect {
  readonly machine: string;
  readonly cause: StopCause;
  /** The first revision whose result is in doubt. */
  readonly revisionFrom: number;
}

export interface MachineStop extends Suspect {
  /** The last revision whose result is in doubt. */
  readonly revisionTo: number;
  /** Whether an operator has resumed it. It runs again once the dispute is settled. */
  readonly isReleased: boolean;
}

/** The `keeper` of a dispute in which no replica is known to have the acknowledged state. */
export const NO_KEEPER = 0;

/**
 * Which revisions a machine takes whether anything is due or not (stop rule 1): none, that of the clock step of each batch, or
 * also one before each of its commands.
 */
export const Timing = { none: 0, batches: 1, commands: 2 } as const;

/**
 * The name under which audits and tallies list whether the transactions with machines of the application have committed. No
 * machine can have it. If it differs, so may keys and other groups (stop rule 2).
 */
export const VERDICTS = "@verdicts";

/** The stops of one log. Only batches change them, except for `doubted` and `untimed`. */
export interface MachineStops {
  /** Whether the log has a machine of the application, and a version that can stop it. */
  readonly isInForce: boolean;
  /** Rises with each order that opens, changes or settles a dispute. */
  readonly round: number;
  /** The node whose state counts; null if no dispute is open. */
  readonly keeper: number | null;
  /** The machines in which this replica differs from another one. It answers no query of them (stop rule 3). */
  doubted: readonly string[];
  /** The machines that need a higher `Timing` in this release than the log has for them. */
  readonly untimed: readonly (readonly [machine: string, timing: number])[];
  list(): readonly MachineStop[];
  find(machine: string): MachineStop | null;
  /** Returns the tally of each machine of the application, and that of `VERDICTS` if it has one. */
  listTallies(): readonly (readonly [machine: string, tally: number])[];
  /** Returns the last slot in which this process has run `machine`; 0 if there is none. */
  findLastSlot(machine: string): number;
}

const LIKELY_CAUSES: Readonly<Record<StopCause, string>> = {
  replicas:
    "its replicas have computed different states or results. It probably reads something besides its arguments, or the nodes run different code under one version",
  "node-js":
    "its replicas have computed different states or results, probably because the nodes run different versions of Node.js",
  replay:
    "a replay of the log has given other states or results than were acknowledged. Its code was probably changed without a new version, or it reads something besides its arguments",
};

/** Says why a machine is stopped. Sessions store these words, so a change needs a log rule. */
export function describeStop({ machine, cause, revisionFrom, revisionTo }: MachineStop): string {
  return `machine "${machine}" is stopped, because ${LIKELY_CAUSES[cause]}. Its results from revision ${revisionFrom} to ${revisionTo} are in doubt`;
}

/** Returns the error for a query or watch of a stopped machine. */
export function machineStopped(stop: MachineStop): QuorateError {
  const { machine, revisionFrom, revisionTo } = stop;
  const message = `${describeStop(stop)}. Correct it, check its state, and run: quorate machine resume ${machine}`;
  return new QuorateError("MACHINE_STOPPED", message, {
    outcome: "not-applied",
    detail: { machine, revisionFrom, revisionTo },
  });
}
