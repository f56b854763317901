/**
 * What a replica does when its state of a machine of the application differs from another one
 * (docs/internals/protocol-stops.md). Unlike any other difference, that does not halt it.
 *
 * 1. An audit or the check of a replay raises a doubt. The replica then answers no query of these machines, and takes no checkpoint.
 * 2. If it has answered their callers, it objects, until the log has stopped them. A leader's doubt stops them too (`StopOrders`).
 * 3. If another state overrules its own, it pauses to fetch that state (`Repair`), and goes on if no peer can send it.
 *    If transactions have ended differently, keys may be wrong too. It then halts until it has that state.
 * 4. The doubt ends with a snapshot, with an audit on which it agrees, or when the log names this replica as the keeper.
 *
 * Invariants:
 * - A replica that objects does not ask for a snapshot, because that would erase the only sign of what callers were told.
 * - A refuted replica stays so until a seal, a peer that is not refuted, or an order vouches for its state.
 */
import { nextBackoffMs } from "@quorate/base";
import { groupStopError, type MachineStops, type StopCause, type Suspect, VERDICTS } from "@quorate/machine";
import { type Entry, nodeOf } from "@quorate/paxos";
import { Claim } from "../../transport/fault-messages.ts";
import type { Applier } from "../apply/applier.ts";
import type { Difference } from "../apply/halt-errors.ts";
import type { Audits, Dissent } from "../audit/audits.ts";
import type { Answerer } from "../context/applied-file.ts";
import type { Counters } from "../context/counters.ts";
import type { ReplicaContext } from "../context/replica-context.ts";
import type { EngineView } from "../engine/engine-view.ts";
import { Terms } from "./terms.ts";

/** How often a replica tells the leader its standing. */
const TELL_MS = 500;
/** A replica that has found no peer with the right state asks again with exponential backoff. */
const FETCH_RETRY_MS_MIN = 10_000;
const FETCH_RETRY_MS_MAX = 300_000;

/** What `Doubts` needs from its replica. */
export interface DoubtParts {
  readonly context: ReplicaContext;
  readonly view: EngineView;
  readonly applier: Applier;
  readonly audits: Audits;
  readonly counters: Counters;
  /** The highest slot that the disk knew when the replica started. */
  readonly startSlot: number;
  /** What the previous process knew. The checkpoint from which this one starts does not show who has answered. */
  readonly answerers: readonly Answerer[];
  /** Whether it applies entries, and has ended and checked its replay. */
  isCurrent(): boolean;
  /** Called when the doubt, an objection or a stop has changed. */
  onChanged(): void;
  /** Called when a machine may no longer be read. */
  onUnreadable(): void;
  /** Called when the log has named this replica as the keeper. */
  onKeeper(slot: number): void;
  /** See `Repair.diverge`. */
  fetch(difference: Omit<Difference, "key" | "suspects">, peer: number, mayGoOn: boolean): void;
}

interface Doubt {
  /** The latest sign of a difference. */
  readonly dissent: Dissent;
  /** Those of all signs. */
  readonly suspects: readonly Suspect[];
  readonly isRefuted: boolean;
  /** Whether a majority, a seal or a keeper has had another state. */
  readonly isOverruled: boolean;
}

export class Doubts {
  /** The machines for which this replica has answered with a state that it doubts, and that still run. */
  objections: readonly Suspect[] = [];
  readonly #parts: DoubtParts;
  readonly #terms = new Terms();
  #doubt: Doubt | null = null;
  #fetchAtMs = Infinity;
  #fetchRetryMs = FETCH_RETRY_MS_MIN;
  #tellAtMs = Infinity;
  /** `MachineStops.round` after the last applied batch. */
  #round: number;
  /** The round of the last snapshot that this replica has installed. */
  #installedRound = -1;
  /** `stops` until `#keepLastSlots` has seen its replacement. */
  #ownStops: MachineStops | undefined;
  readonly #earlierSlots = new Map<string, number>();
  /** The stopped machines that the operator has been told of. */
  #reported: readonly string[] = [];
  /** The revision with which this process began. */
  readonly #startRevision: number;

  constructor(parts: DoubtParts) {
    this.#parts = parts;
    this.#round = this.stops?.round ?? 0;
    this.#ownStops = this.stops;
    this.#startRevision = parts.applier.composite.revision;
    if ((this.stops?.keeper ?? null) !== null) this.#tellAtMs = -Infinity;
  }

  /** Undefined for a state that cannot stop machines. */
  get stops(): MachineStops | undefined {
    return this.#parts.applier.composite.stops;
  }

  get isInDoubt(): boolean {
    return this.#doubt !== null;
  }

  get isRefuted(): boolean {
    return this.#doubt?.isRefuted === true;
  }

  /** The machines in which this replica differs, stopped or not. */
  get suspects(): readonly Suspect[] {
    return this.#doubt?.suspects ?? [];
  }

  /** The voters that have reported on the audit that has raised the doubt. None of them is refuted. */
  get witnesses(): readonly number[] {
    return this.#doubt?.dissent.witnesses ?? [];
  }

  /** See `Claim`. */
  get claim(): number {
    if (this.isRefuted || !this.#parts.isCurrent()) return Claim.none;
    if (this.#doubt === null) return Claim.undoubted;
    return this.#doubt.isOverruled ? Claim.overruled : Claim.contested;
  }

  get dueMs(): number {
    return Math.min(this.#tellAtMs, this.#mayFetch() ? this.#fetchAtMs : Infinity);
  }

  /** Returns the node that has last answered for one of `machines`; 0 if that is not known. */
  findLastAnswerer(machines: readonly string[]): number {
    const node = this.#terms.findProposer(Math.max(0, ...machines.map((machine) => this.#findLastSlot(machine))));
    return node || (this.#parts.answerers.find(([machine, last]) => last > 0 && machines.includes(machine))?.[1] ?? 0);
  }

  /** Returns what the next process needs for stop rules 4 and 6. */
  listAnswerers(): readonly Answerer[] {
    return (this.stops?.listTallies() ?? []).map(([machine]) => [
      machine,
      this.findLastAnswerer([machine]),
      this.#hasAnswered(machine, this.#parts.audits.confirmed.slot) || this.#hadAnswered(machine),
    ]);
  }

  /** Must be called after each batch that took effect, before the audits hear of it. */
  batchApplied({ slot, origin }: Entry): void {
    const { stops } = this;
    if (stops?.isInForce !== true) return;
    this.#terms.add(slot, nodeOf(origin));
    if (stops.round !== this.#round) this.#beginRound(stops, slot);
    else if (stops.untimed.length > 0) this.#parts.onChanged();
  }

  raise(dissent: Dissent): void {
    const { context, counters, onChanged, onUnreadable } = this.#parts;
    const { kind, slotFrom, slotTo, peer } = dissent;
    const machines = dissent.machines.filter((machine) => machine !== VERDICTS);
    const stops = this.stops!;
    const cause = this.#findCause(kind);
    // The state with which this process began may have differed already, but not from its own record.
    const revisionFrom = Math.max(dissent.revisionFrom, kind === "replayed" ? this.#startRevision + 1 : 1);
    const found = machines.map((machine) => ({ machine, cause, revisionFrom }));
    const answered = found.filter(
      ({ machine }) => this.#hasAnswered(machine, slotFrom - 1) || this.#hadAnswered(machine),
    );
    // A process that has answered itself has the acknowledged state, whatever the others have sealed.
    // So has one that has restored that state, and has not run the machine since.
    const isAcknowledged = machines.some(
      (each) =>
        this.#hasAnswered(each, Math.max(slotFrom - 1, this.#parts.startSlot)) ||
        (this.#hadAnswered(each) && this.#findLastSlot(each) === 0 && this.#installedRound < 0),
    );
    const isRefuted = this.isRefuted || kind === "replayed" || (kind === "sealed" && !isAcknowledged);
    if (this.#doubt === null) counters.add("diverged");
    const isOverruled = this.#doubt?.isOverruled === true || kind !== "no-majority";
    this.#doubt = {
      dissent: { ...dissent, machines },
      suspects: mergeSuspects(this.suspects, found),
      isRefuted,
      isOverruled,
    };
    this.objections = mergeSuspects(this.objections, answered).filter(({ machine }) => stops.find(machine) === null);
    // If the last snapshot has not helped, the machine's own image differs, and the next one will not help either.
    if (kind !== "no-majority")
      this.#fetchAtMs = Math.min(
        this.#fetchAtMs,
        this.#installedRound === stops.round && kind === "keeper"
          ? this.#takeRetryMs(context.clock.nowMs())
          : -Infinity,
      );
    const doubted = this.suspects.map(({ machine }) => machine);
    if (doubted.length > stops.doubted.length) onUnreadable();
    stops.doubted = doubted;
    this.#tellAtMs = -Infinity;
    onChanged();
    context.wake();
    const hasToldVerdicts = !isRefuted && kind !== "keeper" && this.findLastAnswerer(dissent.machines) === context.node;
    if (dissent.machines.includes(VERDICTS) && !hasToldVerdicts)
      this.#parts.fetch({ kind, machine: machines[0] ?? "", slotFrom, slotTo }, peer, false);
  }

  /** See `DissentListener`. */
  contest(machines: readonly string[]): void {
    const { context, audits, onChanged } = this.#parts;
    const running = machines.filter((machine) => machine !== VERDICTS && this.stops!.find(machine) === null);
    if (running.length === 0) return;
    const facts = { cause: this.#findCause("no-majority"), revisionFrom: audits.confirmed.revision + 1 };
    this.objections = mergeSuspects(
      this.objections,
      running.map((machine) => ({ machine, ...facts })),
    );
    this.#tellAtMs = -Infinity;
    onChanged();
    context.wake();
  }

  /** Ends the doubt if this replica has agreed on the audit at `slot`, or on a later one than has raised it. */
  agreed(slot: number): void {
    this.#fetchRetryMs = FETCH_RETRY_MS_MIN;
    if (this.#doubt !== null && this.#doubt.dissent.slotTo <= slot) this.#endDoubt();
  }

  /** Must be called when a snapshot has replaced the state. An objection outlasts it. */
  snapshotInstalled(): void {
    this.#keepLastSlots();
    this.#installedRound = this.stops?.round ?? -1;
    this.#endDoubt();
    if (this.stops?.isInForce === true) this.#beginRound(this.stops, this.#parts.applier.appliedTo);
  }

  /** Must be called when the state was built anew from this replica's own snapshot and log. */
  stateRebuilt(): void {
    this.#keepLastSlots();
    if (this.stops !== undefined) this.stops.doubted = this.suspects.map(({ machine }) => machine);
  }

  /** Must be called when the replica goes on without the snapshot for which it had paused. */
  fetchFailed(nowMs: number): void {
    // In a dispute, the keeper's next audit shows that it is back.
    this.#fetchAtMs = this.stops!.keeper === null ? this.#takeRetryMs(nowMs) : Infinity;
  }

  #takeRetryMs(nowMs: number): number {
    const retryAtMs = nowMs + this.#fetchRetryMs;
    this.#fetchRetryMs = nextBackoffMs(this.#fetchRetryMs, FETCH_RETRY_MS_MAX);
    return retryAtMs;
  }

  turn(nowMs: number): void {
    if (nowMs >= this.#tellAtMs) this.#tell(nowMs);
    if (nowMs < this.#fetchAtMs || !this.#mayFetch()) return;
    const { kind, machines, slotFrom, slotTo, peer } = this.#doubt!.dissent;
    this.#fetchAtMs = Infinity;
    this.#parts.fetch({ kind, machine: machines[0] ?? "", slotFrom, slotTo }, peer, true);
  }

  /** A leader first stops what it doubts. The rest of a replay may name this replica as the keeper. */
  #mayFetch(): boolean {
    const { context, view, isCurrent } = this.#parts;
    if (this.#doubt === null || this.objections.length > 0 || view.otherMembers.length === 0) return false;
    const stops = this.stops!;
    const owesStop = stops.keeper === null || this.suspects.some(({ machine }) => stops.find(machine) === null);
    return isCurrent() && !(view.leader === context.node && owesStop);
  }

  #hasAnswered(machine: string, slotAfter: number): boolean {
    return this.#terms.hasProposed(this.#parts.context.node, slotAfter, this.#findLastSlot(machine));
  }

  #findLastSlot(machine: string): number {
    return Math.max(this.stops!.findLastSlot(machine), this.#earlierSlots.get(machine) ?? 0);
  }

  /** A state that replaces another one does not know when this process has run its machines. */
  #keepLastSlots(): void {
    const replaced = this.#ownStops;
    for (const [machine] of replaced?.listTallies() ?? [])
      this.#earlierSlots.set(machine, Math.max(replaced!.findLastSlot(machine), this.#earlierSlots.get(machine) ?? 0));
    this.#ownStops = this.stops;
  }

  /** Whether the previous process has answered, and no audit has confirmed that since. */
  #hadAnswered(machine: string): boolean {
    const { answerers, audits } = this.#parts;
    return (
      audits.confirmed.revision === 0 && answerers.some(([name, , hasAnswered]) => name === machine && hasAnswered)
    );
  }

  #findCause(kind: Dissent["kind"]): StopCause {
    if (this.#parts.context.directory.findOtherNodeJs() !== null) return "node-js";
    const isReplay =
      kind === "replayed" || (kind === "sealed" && this.#parts.applier.appliedTo <= this.#parts.startSlot);
    return isReplay ? "replay" : "replicas";
  }

  #beginRound(stops: MachineStops, slot: number): void {
    const { context, audits, onChanged, onKeeper, onUnreadable } = this.#parts;
    this.#round = stops.round;
    this.objections = this.objections.filter(({ machine }) => stops.find(machine) === null);
    const stopped = stops.list();
    const unreported = stopped.filter(({ machine }) => !this.#reported.includes(machine));
    this.#reported = stopped.map(({ machine }) => machine);
    for (const stop of unreported)
      context.report(groupStopError({ ...stop, group: context.group, keeper: stops.keeper }));
    if (unreported.length > 0) onUnreadable();
    if (stops.keeper !== null) {
      // Only the keeper's state counts now, not that of an earlier majority.
      this.#fetchAtMs = Infinity;
      audits.disputeBegan(stops.keeper === context.node);
    }
    if (stops.keeper === context.node) {
      this.#endDoubt();
      onKeeper(slot);
    }
    this.#tellAtMs = -Infinity;
    onChanged();
  }

  #endDoubt(): void {
    this.#doubt = null;
    this.#fetchAtMs = Infinity;
    if (this.stops !== undefined) this.stops.doubted = [];
    this.#parts.onChanged();
  }

  #tell(nowMs: number): void {
    const { context, view } = this.#parts;
    const { round, keeper } = this.stops!;
    this.#tellAtMs = keeper !== null || this.objections.length > 0 ? nowMs + TELL_MS : Infinity;
    if (this.#tellAtMs === Infinity || view.otherLeader === 0) return;
    const { claim, objections: suspects } = this;
    context.send(context.sender(), [view.otherLeader], { kind: "standing", round, claim, suspects });
  }
}

/** Returns one suspect for each machine. That of `earlier` counts. */
export function mergeSuspects(earlier: readonly Suspect[], later: readonly Suspect[]): readonly Suspect[] {
  return [...earlier, ...later.filter(({ machine }) => !earlier.some((each) => each.machine === machine))];
}
