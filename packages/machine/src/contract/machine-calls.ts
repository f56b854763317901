import { describeThrown, nameRequest, QuorateError, type RequestId } from "@quorate/base";
import { type RowFiles, UnreadableRows } from "../rows/stored-rows.ts";
import { isReplicaFailure } from "./replica-failure.ts";

/** The functions of a machine that a log calls. */
export const CALL_KINDS = [
  "checkCommand",
  "apply",
  "undo",
  "dueMs",
  "advance",
  "sessionEnded",
  "upgrade",
  "query",
] as const;

/** One call of a machine's code. Every replica makes the same calls for a batch, in the same order. */
export interface MachineCall {
  readonly group: number;
  readonly slot: number;
  /** Position among the calls of the batch, from 1. A query or a review has 0. */
  readonly index: number;
  readonly machine: string;
  readonly during: (typeof CALL_KINDS)[number];
  /** The key of a keyed machine; empty if the call concerns none. */
  readonly key: string;
  readonly request: RequestId | null;
}

/** What a machine spends time on. `snapshot` includes audits, and `queries` includes watches. */
export type MachineWork = "commands" | "timers" | "sessions" | "queries" | "snapshot" | "restore" | "upgrade";

/** Learns which call runs now, so that another thread can name a call that never returns. */
export interface CallTracer {
  /** `call` is reused. */
  enter(call: MachineCall): void;
  leave(): void;
  /** Must call `run` and return its result. It wraps the work of a machine that is not a call, such as a part of a snapshot. */
  measure?<T>(machine: string, work: MachineWork, run: () => T): T;
}

/** Where a batch is in its log, and which of its calls the replicas have agreed to skip. */
export interface BatchPlace {
  readonly slot: number;
  readonly skipped: readonly number[];
  /** Whether the batch was on this node's disk before this release first ran there. */
  readonly isInherited?: boolean;
}

/** Names a call in messages: `apply of machine "rooms" for key "a" (request 5 of session 7)`. */
export function describeCall({ machine, during, key, request }: MachineCall): string {
  const keyWords = key === "" ? "" : ` for key ${JSON.stringify(key)}`;
  return `${during} of machine "${machine}"${keyWords}${request === null ? "" : ` (request ${nameRequest(request)})`}`;
}

/** Returns the name by which an operator skips a call: `GROUP:SLOT:INDEX`. */
export function nameStep({ group, slot, index }: Pick<MachineCall, "group" | "slot" | "index">): string {
  return `${group}:${slot}:${index}`;
}

/**
 * A call failed in a way that cannot become its result: another replica may succeed, or the state is
 * not usable afterwards. The batch is applied only up to this call.
 */
export class CallFailure extends QuorateError {
  readonly call: MachineCall;
  /**
   * Applies the rest of the batch as if the call had been skipped, and may throw another
   * `CallFailure`. Null if the call may have changed the state, which must then be discarded.
   */
  resume: ((skipped: readonly number[]) => void) | null = null;
  /**
   * The index of the last call that ran. A keyed machine goes on with its other keys after a failure.
   * These calls are tentative: nobody may see their effects before `resume`.
   */
  ranTo: number;
  /** The failures among the tentative calls. */
  later: readonly CallFailure[] = [];

  constructor(call: MachineCall, cause: unknown, where: string = "") {
    const { machine, key, request } = call;
    super(
      isReplicaFailure(cause) ? "OUT_OF_RESOURCES" : call.during === "checkCommand" ? "LOG_NEWER" : "UPGRADE_FAILED",
      `${describeCall(call)} failed${where}: ${describeThrown(cause)}`,
      { outcome: "unknown", detail: { machine, ...(key === "" ? {} : { key }), ...request }, request, cause },
    );
    this.call = { ...call };
    this.ranTo = call.index;
  }

  /** Whether `resume` exists, and `skipped` has exactly those of the calls from this one on that have failed. */
  mayResume(skipped: readonly number[]): boolean {
    const ran = new Set(skipped.filter((index) => this.call.index <= index && index <= this.ranTo));
    const failures = [this, ...this.later];
    return this.resume !== null && ran.size === failures.length && failures.every(({ call }) => ran.has(call.index));
  }
}

/** Numbers the calls of a batch, and says which of them are skipped. */
export class MachineCalls {
  readonly #tracer: CallTracer | null;
  readonly #log: { readonly logVersion: number };
  readonly #call: { -readonly [K in keyof MachineCall]: MachineCall[K] };
  #count = 0;
  #postponed: CallFailure[] = [];
  skipped: readonly number[] = [];
  rowFiles: Pick<RowFiles, "failure"> | null = null;

  constructor(group: number, tracer: CallTracer | null, log: { readonly logVersion: number }) {
    this.#log = log;
    this.#tracer = tracer;
    this.#call = { group, slot: 0, index: 0, machine: "", during: "apply", key: "", request: null };
  }

  /** The call that began last. The object is reused. */
  get current(): MachineCall {
    return this.#call;
  }

  beginBatch({ slot, skipped }: BatchPlace): void {
    this.#call.slot = slot;
    this.#count = 0;
    this.skipped = skipped;
    if (this.#postponed.length > 0) this.#postponed = [];
  }

  /** Begins the next call of the batch. Returns false if it must be skipped. */
  begin(machine: string, during: MachineCall["during"], key: string, request: RequestId | null): boolean {
    this.requireRows();
    this.#enter(++this.#count, machine, during, key, request);
    return this.skipped.length === 0 || !this.skipped.includes(this.#count);
  }

  beginQuery(machine: string, key: string): void {
    this.#enter(0, machine, "query", key, null);
  }

  /** A schema runs before its command is in the log (rule 76). */
  beginReview(machine: string): void {
    this.#enter(0, machine, "checkCommand", "", null);
  }

  /** Must be called when control leaves the machines. */
  end(): void {
    this.#tracer?.leave();
  }

  /** The `enter` argument of `StateMachine.advance`: each key is a call of its own. */
  readonly enterKey = (key: string): void => {
    const { machine, during } = this.#call;
    if (!this.begin(machine, during, key, null)) throw skippedCall();
  };

  /** The `postpone` argument of `StateMachine.advance`. */
  readonly postponeFailure = (error: unknown): void => {
    this.#postponed.push(new CallFailure(this.#call, error));
  };

  /** Returns the first postponed failure, with the others in its `later`; null if there is none. */
  takePostponed(): CallFailure | null {
    if (this.#postponed.length === 0) return null;
    const first = this.#postponed[0]!;
    first.later = this.#postponed.slice(1);
    first.ranTo = this.#count;
    this.#postponed = [];
    return first;
  }

  /** Throws a `CallFailure` for the current call if `error` cannot become its result. */
  refuseResourceFailure(error: unknown): void {
    this.requireRows();
    if (isReplicaFailure(error, this.#log.logVersion)) throw new CallFailure(this.#call, error);
  }

  /** Machines catch errors in many places, so the log checks for itself that all rows could be read (rule 57). */
  requireRows(): void {
    if (this.rowFiles !== null && this.rowFiles.failure !== null)
      throw new UnreadableRows(this.rowFiles.failure, this.#count);
  }

  #enter(index: number, machine: string, during: MachineCall["during"], key: string, request: RequestId | null): void {
    const call = this.#call;
    call.index = index;
    call.machine = machine;
    call.during = during;
    call.key = key;
    call.request = request;
    this.#tracer?.enter(call);
  }
}

/** Returns what a skipped call counts as having thrown. */
export function skippedCall(): Error {
  return new Error("no replica could complete this step, for example for lack of stack, so they agreed to skip it");
}
