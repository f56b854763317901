import { reasonOf, type RequestId, sameBytes, STORED_WORDS } from "@quorate/base";
import type { Span } from "@quorate/ranges";
import {
  type ActiveMachine,
  type ActiveMachines,
  advanceFor,
  beginCommand,
  CallFailure,
  callMachine,
  describeStop,
  type Draft,
  isSkip,
  judgePart,
  type MachineCall,
  machineNameOf,
  machineVersionOf,
  type Preparing,
  type Shape,
  type Shardable,
  skippedCall,
  type Step,
  type Verdict,
} from "@quorate/machine";
import { earlierAbort, type LocalAbort } from "./aborts.ts";
import {
  type AbortCause,
  type Claimant,
  type Part,
  type PartResult,
  READ_KEYS_MAX,
  TRANSACTION_BYTES_MAX,
} from "./commands.ts";
import { accessesOf, type MachineChanges, type RangesState } from "./ranges-state.ts";
import type { MachineAccess } from "./span-index.ts";

/** Thrown to end an attempt. */
export class Aborted extends Error {
  readonly abort: LocalAbort;

  constructor(abort: LocalAbort) {
    super();
    this.abort = abort;
  }
}

/** Thrown instead of a skipped call of a part. Nothing else may change then, as after a failed call. */
export class SkippedPart extends Error {}

interface DecodedPart {
  readonly part: Part;
  readonly active: ActiveMachine;
  /** Undefined for a read. */
  readonly command: unknown;
}

/** Runs the parts of a transaction that one group has, without changing their keys. */
export class Staging {
  readonly accesses: MachineAccess[] = [];
  readonly results: PartResult[] = [];
  readonly changes: MachineChanges[] = [];
  /** After `runAlone`, in place of `changes`. */
  readonly prepared: { readonly machine: string; readonly commit: () => void }[] = [];
  /** The index of the part that runs, or ran last. */
  part = 0;
  readonly #step: Step;
  readonly #state: RangesState;
  readonly #request: RequestId;
  #decoded: readonly DecodedPart[] = [];
  #claimant: Claimant | null = null;
  #sharedSpans: Set<Span> | null = null;
  #resultBytesLeft: number;
  #isAlone = false;
  /** Whether nothing can be in the way of a key that lies at a position of this group. */
  #positionsDecide = false;

  constructor(step: Step, state: RangesState, request: RequestId) {
    this.#step = step;
    this.#state = state;
    this.#request = request;
    this.#resultBytesLeft = Math.min(TRANSACTION_BYTES_MAX, step.machines.resultBytesMax);
  }

  /** `admit` and `run` for a transaction that this step commits or aborts as a whole. */
  runAlone(parts: readonly Part[], claimant: Claimant | null): void {
    this.#isAlone = true;
    this.#positionsDecide = claimant === null && this.#state.isPlain;
    this.admit(parts, claimant);
    this.run();
  }

  /** Decodes the parts, and checks that their keys are free. Throws `Aborted` if not. */
  admit(parts: readonly Part[], claimant: Claimant | null): void {
    this.#decoded = parts.map((part) => this.#decode(part));
    this.part = parts[0]?.index ?? 0;
    this.#claimant = claimant;
    const cause = findObstacle(this.#step, this.#state, this.accesses, claimant);
    if (cause !== null) throw this.#aborted(cause, cause === "blocked" ? nameBlocker(this.#state, this.accesses) : "");
  }

  /** Takes a revision, and runs the parts. Throws `Aborted` for the first that fails. */
  run(): void {
    for (const { part, active, command } of this.#decoded)
      if (part.kind === "command") advanceFor(this.#step, active, command);
    this.#step.position.revision++;
    this.#checkReads();
    let abort: LocalAbort | null = null;
    const staged: ActiveMachine[] = [];
    for (const { part, active } of this.#decoded) {
      if (part.kind !== "command" || staged.includes(active)) continue;
      staged.push(active);
      abort = earlierAbort(abort, this.#stage(active));
    }
    if (abort !== null) throw new Aborted(abort);
  }

  /** See `Access.isShared`. `span` must be the very object that one of `accesses` has. */
  isShared(span: Span): boolean {
    return this.#sharedSpans?.has(span) === true;
  }

  /** Must be called if `changes` go into an intent, where no audit of their machines sees them. */
  tallyChanges(): void {
    for (const { machine, bytes } of this.changes) this.#addOutput(this.#step.machines.get(machine), "staged", bytes);
  }

  /** Reports the skipped call of the present part, and returns the abort that follows. */
  skip(call: MachineCall): LocalAbort {
    return this.#fault(call, skippedCall());
  }

  #decode(part: Part): DecodedPart {
    this.part = part.index;
    const address = part.kind === "read" ? part.machine : part.address;
    const active = findShardable(this.#step.machines, address, part.index);
    const { name, sharding } = active.definition;
    if (part.kind === "read") {
      this.accesses.push({ machine: name, span: part.span, writes: false });
      return { part, active, command: undefined };
    }
    const { machines } = this.#step;
    const decoded = beginCommand(this.#step, active, this.#request, part.command);
    if (decoded === null) throw new SkippedPart();
    if ("reason" in decoded) {
      const cause = decoded.needsUpgrade === true ? "NOT_ACTIVE" : "BAD_COMMAND";
      this.#addOutput(active, cause);
      if (cause === "NOT_ACTIVE") throw this.#aborted(cause, decoded.reason);
      throw new Aborted({ cause, part: part.index, reason: "", thrown: decoded.reason });
    }
    if (!this.#positionsDecide || decoded.position === null || !machines.owns(decoded.position)) {
      const spans = sharding!.spansOfCommand(decoded.command);
      for (const access of accessesOf(name, spans)) this.accesses.push(access);
      for (const { span, isShared } of spans) if (isShared === true) (this.#sharedSpans ??= new Set()).add(span);
    }
    return { part, active, command: decoded.command };
  }

  /** Rule 37. A changed or added key is newer than the read, and a deleted one lowers the count. */
  #checkReads(): void {
    let keysLeft = READ_KEYS_MAX;
    for (const { part, active } of this.#decoded) {
      if (part.kind !== "read") continue;
      this.part = part.index;
      if ((keysLeft -= part.keys) < 0) throw this.#aborted("TOO_LARGE", `it has read more than ${READ_KEYS_MAX} keys`);
      const { keys, revision } = active.shardable!.measure(part.span, part.keys + 1, Infinity);
      if (keys !== part.keys || revision > part.revision) throw this.#aborted("changed");
      if (part.revision < this.#state.readsFrom) throw this.#aborted("changed");
      if (active.shardable!.blocksReader?.(part.span) === true) throw this.#aborted("blocked");
    }
  }

  #stage(active: ActiveMachine): LocalAbort | null {
    const machine = active.definition.name;
    const run = (draft: Draft<Shape>): void => {
      for (const part of this.#decoded) if (part.active === active) this.#apply(draft, part);
      if (draft.finish !== undefined) this.#admitFurther(accessesOf(machine, draft.finish()));
    };
    try {
      if (this.#isAlone) this.prepared.push({ machine, commit: this.#prepare(active, run) });
      else this.changes.push({ machine, bytes: active.shardable!.stage(this.#step.at(active), run) });
      return null;
    } catch (error) {
      if (error instanceof SkippedPart || error instanceof CallFailure) throw error;
      return error instanceof Aborted ? error.abort : this.#abortFor(judgePart(this.#step, error));
    }
  }

  #prepare(active: ActiveMachine, run: (draft: Draft<Shape>) => void): () => void {
    const shardable: Shardable<Shape> & Partial<Preparing<Shape>> = active.shardable!;
    if (shardable.prepare !== undefined) return shardable.prepare(this.#step.at(active), run);
    const bytes = shardable.stage(this.#step.at(active), run);
    return () => shardable.commit(bytes, this.#step.at(active));
  }

  /** The abort names no holder, because the client does not know these keys, and so cannot wait for them. */
  #admitFurther(accesses: readonly MachineAccess[]): void {
    if (accesses.length === 0) return;
    for (const access of accesses) this.accesses.push(access);
    const cause = findObstacle(this.#step, this.#state, accesses, this.#claimant);
    if (cause !== null) throw this.#aborted(cause);
  }

  #apply(draft: Draft<Shape>, { part, active, command }: DecodedPart): void {
    if (part.kind !== "command") return;
    this.part = part.index;
    const bytes = callMachine(this.#step, active, this.#request, command, draft, this.#resultBytesLeft);
    if ("kind" in bytes) {
      if (!isSkip(bytes)) this.#addOutput(active, "reason" in bytes ? bytes.reason : bytes.kind);
      throw new Aborted(this.#abortFor(bytes));
    }
    this.#addOutput(active, "", bytes);
    if (part.expected !== null && sameBytes(bytes, part.expected) === part.isNegated) throw this.#aborted("unmet");
    this.#resultBytesLeft -= bytes.length;
    this.results.push({ index: part.index, bytes });
  }

  /** An aborted part leaves no trace in its machine. Only the tally then shows why replicas differ (stop rule 2). */
  #addOutput({ account, definition }: ActiveMachine, kind: string, bytes?: Uint8Array): void {
    if (account === null) return;
    this.#step.noteChange(definition.name);
    this.#step.addOutput(account, kind, bytes);
  }

  #abortFor(verdict: Verdict): LocalAbort {
    const { part } = this;
    switch (verdict.kind) {
      case "skipped":
        throw new SkippedPart();
      case "outdated":
        return { cause: "stale", part, reason: "" };
      case "notReady":
        return { cause: "NOT_ACTIVE", part, reason: verdict.reason };
      case "refused":
        return { cause: "refused", part, reason: verdict.reason };
      case "tooLarge":
        return { cause: "TOO_LARGE", part, reason: "its results are too large" };
      case "fault":
        return this.#fault(this.#step.calls.current, verdict.error);
      default:
        throw new Error(`only a plain command can end as ${verdict.kind}`);
    }
  }

  #fault(call: MachineCall, error: unknown): LocalAbort {
    this.#step.reportFault(call, this.#request, error);
    return { cause: "MACHINE_FAULT", part: this.part, reason: "", thrown: reasonOf(error) };
  }

  #aborted(cause: AbortCause, reason: string = ""): Aborted {
    return new Aborted({ cause, part: this.part, reason });
  }
}

/** Returns the machine of an address. Throws `Aborted` unless it can take part in an attempt. */
export function findShardable(machines: ActiveMachines, address: string, part: number): ActiveMachine {
  const name = machineNameOf(address);
  const active = machines.find(name);
  if (active === undefined)
    throw new Aborted({ cause: "UNKNOWN_MACHINE", part, reason: `there is no machine "${name}"` });
  if (active.account?.stop)
    throw new Aborted({ cause: "MACHINE_STOPPED", part, reason: describeStop(active.account.stop) });
  if (machineVersionOf(address) > active.version)
    throw new Aborted({
      cause: "NOT_ACTIVE",
      part,
      reason: `it needs ${address}, and version ${active.version} is in force`,
    });
  if (active.shardable === null)
    throw new Aborted({ cause: "BAD_COMMAND", part, reason: `machine "${name}" has no keys` });
  return active;
}

/** Returns why an attempt cannot have these spans now; null if it can. Nothing waits in a log (rule 31). */
export function findObstacle(
  { machines, position }: Step,
  state: RangesState,
  accesses: readonly MachineAccess[],
  claimant: Claimant | null,
): "moved" | "blocked" | null {
  if (state.isClosed) return "blocked";
  if (!accesses.every(({ machine, span }) => state.ownership.owns(machine, span))) return "moved";
  if (state.blocks(accesses) || state.claims.outrank(claimant, accesses)) return "blocked";
  // Otherwise, overlapping readers could hold a timer back for ever.
  const delaysTimer = ({ machine, span }: MachineAccess): boolean =>
    state.intents.conflicts(machine, span, true).length > 0 &&
    machines.get(machine).shardable!.isOverdue(span, position.logTimeMs);
  return accesses.some(delaysTimer) ? "blocked" : null;
}

/** The text stays the same as long as one intent or claim is in the way. Clients then try less often. */
function nameBlocker({ intents, claims }: RangesState, accesses: readonly MachineAccess[]): string {
  const revision = accesses
    .flatMap(({ machine, span, writes }) => intents.conflicts(machine, span, writes))
    .reduce((oldest, { holder }) => Math.min(oldest, holder.revision), Infinity);
  if (revision < Infinity) return `${STORED_WORDS.reserved} ${revision}`;
  const sinceMs = claims.oldestMs(accesses);
  return sinceMs < Infinity ? `claimed by a request of time ${sinceMs}` : "";
}
