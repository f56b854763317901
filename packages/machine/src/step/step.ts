import { type Code, ignoreRejection, reasonOf, type RequestId } from "@quorate/base";
import type { Settlement } from "../contract/composite.ts";
import { digestStep } from "../contract/digest.ts";
import { type MachineCall, MachineCalls, skippedCall } from "../contract/machine-calls.ts";
import type { At, Shape } from "../contract/shape.ts";
import type { StateMachine } from "../contract/state-machine.ts";
import type { MachineAccount } from "../stops/stop-table.ts";
import type { ActiveMachine, ActiveMachines } from "./active-machines.ts";
import type { ComposeSettings, OnMachineFault } from "./compose-options.ts";
import type { ReviewOutcome } from "./review-outcome.ts";

const EMPTY: Uint8Array = new Uint8Array(0);
const utf8Encoder = new TextEncoder();

/** The fields of a `Composite` that its steps change. */
export interface StepPosition {
  revision: number;
  logTimeMs: number;
  digest: number;
  auditedChanges: number;
  commandRevision: number;
}

/** A command that another one carries. */
export interface InnerCommand {
  readonly address: string;
  readonly command: Uint8Array;
}

/** How the machines of dates, effects and transactions take part in steps. The log asks only those with `isSystem`. */
export interface SystemMachine<S extends Shape = Shape> extends StateMachine<S> {
  /** Applies a command that calls other machines. Returns null to leave the command to `apply`. */
  route?(command: S["command"], request: RequestId, step: Step): Settlement | null;
  /** Called for each skipped command. If `route` has made the call, it may return the settlement. */
  settleSkipped?(call: MachineCall, step: Step): Settlement | null;
  /** Returns the commands that `route` would pass to other machines. */
  inner?(command: S["command"]): readonly InnerCommand[];
  /** Requests the rows that the command reads, apart from those of its inner commands. */
  prefetch?(command: S["command"]): void;
  /** Returns the date that the command sets at least. Such commands come without a session, and a clock step follows. */
  dateOf?(command: S["command"]): number;
}

/** What all parts of a step share: the position of the log, its machines, and the ways in which a command can end. */
export class Step {
  readonly position: StepPosition;
  readonly machines: ActiveMachines;
  readonly settings: ComposeSettings;
  readonly calls: MachineCalls;
  /** The revision with which the present command must end, at least (`fixed-revisions.ts`). */
  reservedTo = 0;
  /** Of the present batch. Null if each command is valid that this release accepts. */
  review: ReviewOutcome | null = null;
  readonly #at = { revision: 0, logTimeMs: 0, session: 0, version: 0 };

  constructor(position: StepPosition, machines: ActiveMachines, settings: ComposeSettings) {
    this.position = position;
    this.machines = machines;
    this.settings = settings;
    this.calls = new MachineCalls(settings.group, settings.tracer, machines);
  }

  /** One object is reused, to save allocations. */
  at(active: ActiveMachine, session: number = 0): At {
    const at = this.#at;
    at.revision = this.position.revision;
    at.logTimeMs = this.position.logTimeMs;
    at.session = session;
    at.version = active.version;
    return at;
  }

  /** Begins a call that may change the state of `machine`. Returns false if it must be skipped. */
  begin(machine: string, during: MachineCall["during"], key: string = "", request: RequestId | null = null): boolean {
    if (this.settings.auditedOften.has(machine)) {
      this.position.auditedChanges++;
      if (during === "apply") this.position.commandRevision = this.position.revision;
    }
    return this.calls.begin(machine, during, key, request);
  }

  /** Must be called if the state of `machine` changes within a call of another machine. */
  noteChange(machine: string): void {
    if (this.settings.auditedOften.has(machine)) this.position.auditedChanges++;
  }

  /** Adds to the tally of a machine of the application (stop rule 2). */
  addOutput(account: MachineAccount, kind: string, bytes?: Uint8Array): void {
    account.addOutput(kind, bytes);
    account.lastSlot = this.calls.current.slot;
  }

  /** Ends a step that replies to nobody. */
  addToDigest(): void {
    this.position.digest = digestStep(this.position.digest, this.position.revision);
  }

  /**
   * Calls `run` and returns whether it succeeded. If one machine throws at a clock step or at the
   * end of a session, the step continues with the other machines, in the same way on every replica.
   */
  runCatching(active: ActiveMachine, during: MachineCall["during"], run: () => unknown): boolean {
    try {
      if (!this.begin(active.definition.name, during)) throw skippedCall();
      if (active.account !== null) active.account.lastSlot = this.calls.current.slot;
      ignoreRejection(run());
      return true;
    } catch (error) {
      this.calls.refuseResourceFailure(error);
      this.noteFault(active.definition.name, during, error);
      return false;
    }
  }

  /** Reports a fault outside of a command. */
  readonly noteFault: OnMachineFault = (machine, during, error) => {
    const key = during === "query" ? this.calls.current.key : "";
    this.settings.onFault({ machine, during, revision: this.position.revision, request: null, error, ...withKey(key) });
  };

  /** Reports the fault of a command. Throws a `CallFailure` instead if another replica might not meet it. */
  reportFault({ machine, key }: Pick<MachineCall, "machine" | "key">, ownRequest: RequestId, error: unknown): void {
    const { revision } = this.position;
    const request = this.settings.identify(ownRequest);
    this.calls.refuseResourceFailure(error);
    this.settings.onFault({ machine, during: "apply", revision, request, error, ...withKey(key) });
  }

  applied(bytes: Uint8Array): Settlement {
    return { error: "", bytes, revision: this.position.revision, logTimeMs: this.position.logTimeMs };
  }

  /** Once a session has stored this settlement, no copy of the request can be applied. */
  refused(error: Code, words: string = ""): Settlement {
    const bytes = words === "" ? EMPTY : utf8Encoder.encode(words);
    return { error, bytes, revision: 0, logTimeMs: this.position.logTimeMs };
  }

  /** For a command that has taken a revision, but has no result. */
  failed(error: Code, words: string): Settlement {
    return { ...this.applied(utf8Encoder.encode(words)), error };
  }

  /** Only `reason` has the message of `error`, because the other fields must be the same on every replica. */
  settleFault(
    call: Pick<MachineCall, "machine" | "key">,
    request: RequestId,
    error: unknown,
    words: string,
  ): Settlement {
    this.reportFault(call, request, error);
    return { ...this.failed("MACHINE_FAULT", words), ...(error === null ? {} : { reason: reasonOf(error) }) };
  }

  /** @param error - null if the operator has listed the request in `skippedRequests`. */
  settleSkipped(call: MachineCall, request: RequestId, error: Error | null = skippedCall()): Settlement {
    for (const active of this.machines.all) {
      const settlement = systemOf(active)?.settleSkipped?.(call, this) ?? null;
      if (settlement !== null) return settlement;
    }
    if (call.during === "checkCommand") this.position.revision++;
    return this.settleFault(call, request, error, "the command was skipped");
  }
}

export function systemOf({ isSystem, machine }: ActiveMachine): SystemMachine | null {
  return isSystem ? machine : null;
}

function withKey(key: string): { readonly key?: string } {
  return key === "" ? {} : { key };
}
