/**
 * Finds the runs in one message of a client: calls of one session to one address, with consecutive numbers. A replica
 * takes each as one request (see `PendingRun`). Any client makes runs, by sending its calls together.
 *
 * Invariants:
 * - A call joins a run only after all checks of its connection, so it keeps its own rights and limits.
 * - The requests to one group reach its replica in the order of the message. Calls to other groups may lie between them.
 * - No run outlasts its message.
 */
import type { CallFrame } from "@quorate/client";
import { isUrgent } from "@quorate/machine";
import type { ServedReplica } from "./port-context.ts";

/** A run is split unless it fits into a batch, and into the leader's window. */
const CALLS_MAX = 256;

export interface ArrivingRun {
  readonly replica: ServedReplica;
  readonly frames: CallFrame[];
}

export class ArrivingRuns {
  readonly #submit: (run: ArrivingRun) => void;
  /** At most one for each group. Each message gets a new map, because the old tables of one would keep its frames (see `IdMap`). */
  #open = new Map<number, ArrivingRun>();

  constructor(submit: (run: ArrivingRun) => void) {
    this.#submit = submit;
  }

  /** Must be called before the checks of a call. Returns the run that it continues, and submits one that it does not. */
  findContinued(frame: CallFrame): ArrivingRun | null {
    const run = this.#open.size === 0 ? undefined : this.#open.get(frame.group);
    if (run === undefined) return null;
    const { frames } = run;
    if (frames.length < CALLS_MAX && follows(frame, frames[frames.length - 1]!) && mayBeInRun(frame)) return run;
    this.#open.delete(frame.group);
    this.#submit(run);
    return null;
  }

  /** Begins a run with a call that continues none. Returns false if the call must be submitted alone. */
  begin(frame: CallFrame, replica: ServedReplica): boolean {
    if (replica.submitRun === undefined || !mayBeInRun(frame)) return false;
    this.#open.set(frame.group, { replica, frames: [frame] });
    return true;
  }

  /** Must be called before any frame that is no call, and at the end of the message. */
  submitAll(): void {
    if (this.#open.size === 0) return;
    const runs = this.#open;
    this.#open = new Map();
    for (const run of runs.values()) this.#submit(run);
  }
}

function follows(frame: CallFrame, last: CallFrame): boolean {
  return (
    frame.number === last.number + 1 &&
    frame.session === last.session &&
    frame.machine === last.machine &&
    frame.passOn === last.passOn
  );
}

/** The others may overtake their neighbours, or wait for long. */
function mayBeInRun({ session, isPatient, machine, command }: CallFrame): boolean {
  return session !== 0 && isPatient !== true && !isUrgent(machine, command);
}
