/**
 * Records what a replica has computed, and compares each replay with that (rule 29 and stop rule 10). Seals do the same,
 * but they come too late for the last replies before a crash.
 *
 * 1. After each entry, it notes the digest of all results, and the tally of each machine of the application.
 * 2. `AppliedFile` saves them a second later. The only voter of a group also writes them at once, before its replies leave.
 * 3. Before that voter shows a state that has changed, it records the state's checksum too, as far as a budget allows.
 * 4. A replay, after a restart or in a rebuild, must reach each recorded value at its slot. Otherwise the replica is refuted.
 *
 * Invariants:
 * - The record does not change until the replay has passed all of it.
 * - While the replica is refuted, the record keeps its digest and the marks of the doubted machines, so that the old code can
 *   prove itself. The marks of the other machines go on. So each mark has a slot of its own.
 * - A record of slots that the log lacks is withdrawn durably before other entries take these slots.
 */
import { QuorateError } from "@quorate/base";
import { type MachineStops, type Suspect, VERDICTS } from "@quorate/machine";
import type { Applier } from "../apply/applier.ts";
import type { Health } from "../apply/health.ts";
import type { Answerer, AppliedRecord, Era } from "../context/applied-file.ts";
import type { ReplicaContext } from "../context/replica-context.ts";
import { type Mark, NO_RESULTS, type Results } from "../context/results.ts";
import type { EngineView } from "../engine/engine-view.ts";
import type { Audits } from "./audits.ts";
import { NodeJsCheck } from "./node-js-check.ts";
import { ReplayComparison } from "./replay-comparison.ts";
import { checksumState } from "./state-checksum.ts";

type Tallies = ReturnType<MachineStops["listTallies"]>;
const NO_TALLIES: Tallies = [];

/** What `ReplayCheck` needs from its replica. */
export interface ReplayParts {
  readonly context: ReplicaContext;
  readonly view: EngineView;
  readonly applier: Applier;
  readonly health: Health;
  readonly audits: Audits;
  /** The highest slot that the disk knew when the replica started. */
  readonly startSlot: number;
  /** See `Doubts`. */
  doubts(): {
    readonly isRefuted: boolean;
    readonly suspects: readonly Suspect[];
    listAnswerers(): readonly Answerer[];
  };
}

/** Why a replayed state cannot be used. */
export interface Refutation {
  readonly kind: "replayed" | "unchecked";
  /** Empty if no machine of the application is to blame. */
  readonly machines: readonly string[];
}

export class ReplayCheck {
  /** Undefined on a node that keeps no record. It still compares a rebuilt state. */
  readonly nodeJs: NodeJsCheck | undefined;
  /** As the previous process has left them. */
  readonly answerers: readonly Answerer[];
  readonly #parts: ReplayParts;
  /** Null once the replay after the start has passed the record. */
  #replay: ReplayComparison | null = null;
  /** The record that stays while the replica replays or is refuted. */
  #held: Results = NO_RESULTS;
  // These three are those after the last whole entry. The composite may be ahead by a part of one.
  #slot = 0;
  #digest = 0;
  #tallies = NO_TALLIES;
  #stateMarks: readonly Mark[] = [];
  /** By machine: the slot of the last attempt at a checksum, and how much that has read. Most replicas never need it. */
  #stateReads: Map<string, { readonly slot: number; readonly bytes: number }> | null = null;
  /** Whether the results have changed since they were last written at once. */
  #isUnacknowledged = false;
  /** Whether the replica has halted for a difference from its peers. Its results must not bind a corrected release. */
  #isWithdrawn = false;
  /** Whether this process runs no entry after the slot of the record. */
  #hasEnded = false;
  /** Whether the file on disk covers the entries that this process will apply. */
  #isOnFile = true;

  constructor(parts: ReplayParts) {
    const { context, applier, startSlot } = parts;
    const file = context.applied;
    const record = file?.get(context.group);
    this.#parts = parts;
    this.nodeJs = file && new NodeJsCheck(context, file, applier, startSlot);
    this.answerers = record?.answerers ?? [];
    this.#expect(record ?? NO_RESULTS);
    this.#save();
    const isAheadOfLog = record !== undefined && new ReplayComparison(record).slotTo > startSlot;
    if (file === undefined || (this.nodeJs!.wasOnFile && !isAheadOfLog)) return;
    this.#isOnFile = false;
    file.hurry(() => {
      this.#isOnFile = true;
      context.wake();
    });
  }

  mayApply(slot: number): boolean {
    return this.#isOnFile || slot <= this.#parts.startSlot;
  }

  /** Whether the replay has yet to reach the recorded results. A checkpoint could then keep wrong ones for good. */
  get isPending(): boolean {
    return this.#replay !== null;
  }

  /** Must be called after each entry. Returns why the state cannot be used; null if nothing new speaks against it. */
  entryApplied(): Refutation | null {
    const { applier, startSlot } = this.#parts;
    if (this.nodeJs?.entryApplied() === false) return { kind: "unchecked", machines: [] };
    const talliesBefore = this.#tallies;
    this.#noteResults();
    const replay = this.#replay;
    const refutation = replay === null ? null : this.#compare(replay);
    // Only the application's machines cause further writes while the node runs.
    const hasRun = applier.auditedSlot === applier.appliedTo || !areEqual(talliesBefore, this.#tallies);
    if (hasRun || replay !== this.#replay) this.#noteChange();
    // No caller is answered amid a replay. After a refutation, only the doubt will show which marks must stay.
    if (applier.appliedTo >= startSlot && refutation === null) this.#acknowledge();
    return refutation;
  }

  #compare(replay: ReplayComparison): Refutation | null {
    const { context, applier, doubts } = this.#parts;
    const machines = replay.entryApplied(applier.appliedTo, applier.composite);
    if (machines.length > 0) this.#stateMarks = this.#stateMarks.filter(([, machine]) => !machines.includes(machine));
    const isOver = applier.appliedTo >= replay.slotTo;
    // Only the last mark shows that no machine explains the digest.
    const isUnexplained = isOver && replay.hasOtherDigest && replay.machines.size === 0 && !doubts().isRefuted;
    if (isUnexplained && !context.isTrusted) return { kind: "replayed", machines };
    if (isOver) this.#replay = null;
    return machines.length === 0 || context.isTrusted ? null : { kind: "replayed", machines };
  }

  /**
   * Must be called before a query, a watch or the embedding program gets anything from the state of `machine`.
   * Returns why it must get nothing yet; null if it may.
   */
  beforeRead(machine: string): QuorateError | null {
    const { context, view, applier, audits, startSlot } = this.#parts;
    if (this.#tallies.length === 0 || !view.isOnlyVoter) return null;
    if (!this.#tallies.some(([name]) => name === machine)) return null;
    // The last entries, which may have a mark or a seal, are replayed only after the election.
    if (applier.appliedTo < startSlot || audits.hasUncheckedSeal) {
      const message = `node ${context.node} is still comparing its replay of machine "${machine}" with what it has acknowledged. Ask again`;
      return new QuorateError("TOO_STALE", message, { outcome: "not-applied", detail: { machine } });
    }
    this.#markState(machine);
    this.#acknowledge();
    return null;
  }

  #markState(machine: string): void {
    const { context, applier, health } = this.#parts;
    const { composite, appliedTo: slot } = applier;
    const last = this.#stateReads?.get(machine);
    const changedSlot = Math.max(applier.auditedSlot, composite.stops!.findLastSlot(machine));
    if (context.applied === undefined || changedSlot <= (last?.slot ?? 0) || !health.isIntact) return;
    if (this.#isHeld(machine)) return;
    const { stateReadBudget } = context.applied;
    const beganMs = context.clock.nowMs();
    const bytesMax = stateReadBudget.allow(last?.bytes ?? 0, beganMs);
    if (bytesMax === 0) return;
    const { checksum, bytes } = checksumState(composite, machine, bytesMax);
    stateReadBudget.charge(bytes, context.clock.nowMs() - beganMs);
    (this.#stateReads ??= new Map()).set(machine, { slot, bytes });
    if (checksum === null) return;
    this.#stateMarks = [...this.#stateMarks.filter(([, each]) => each !== machine), ["state", machine, slot, checksum]];
    this.#noteChange();
  }

  /** Returns the comparison for a rebuild, which replays the entries that this replica has applied. */
  compareRebuild(): ReplayComparison {
    return new ReplayComparison(this.#ownResults);
  }

  /** Must be called when the rebuilt state has replaced the other. Returns why it cannot be used; null if it can. */
  stateRebuilt({ expected, machines, hasOtherDigest }: ReplayComparison): Refutation | null {
    if (machines.size === 0 && !hasOtherDigest) return null;
    this.#held = this.#describeResults();
    this.#stateMarks = this.#stateMarks.filter(([, machine]) => !machines.has(machine));
    this.#noteResults();
    if (this.#parts.context.isTrusted) {
      this.#noteChange();
      return null;
    }
    // The replica halts, and the record must outlast that.
    if (machines.size === 0) this.#replay ??= new ReplayComparison(expected);
    return { kind: "replayed", machines: [...machines] };
  }

  /** Must be called when a peer's snapshot has replaced the state. */
  snapshotInstalled(): void {
    this.#isWithdrawn = false;
    this.#hasEnded = false;
    this.#stateReads = null;
    this.#expect(this.#replay?.expected ?? NO_RESULTS);
    this.#noteChange();
  }

  /** Must be called when a doubt has begun or ended, or a stop has changed. */
  doubtChanged(): void {
    this.#noteChange();
  }

  /** Must be called when the replica halts. Withdraws the results of this process, so that a corrected release can replay the log. */
  diverged(isUnchecked: boolean): void {
    this.#isWithdrawn = true;
    // The earlier Node.js must be able to run the entries that arrive while this process is halted.
    this.#hasEnded = isUnchecked;
    this.#noteChange();
    this.#acknowledge();
  }

  /** Records the present results, and that this process applies no more. */
  close(): void {
    const { applier, startSlot, doubts } = this.#parts;
    // An earlier process may have run all entries up to `startSlot`.
    const isComplete = applier.appliedTo >= startSlot && !doubts().isRefuted;
    this.#hasEnded = isComplete && (applier.composite.auditedChanges ?? 0) > 0;
    this.#save();
  }

  /** Begins a replay from the present state. A record of slots that the disk does not know may be that of an earlier replica. */
  #expect(record: Results): void {
    const { applier, startSlot } = this.#parts;
    const isInLog = (slot: number): boolean => slot > applier.appliedTo && slot <= startSlot;
    const { slot, digest } = isInLog(record.slot) ? record : NO_RESULTS;
    const marks = record.marks.filter(([, , each]) => isInLog(each));
    this.#held = { slot, digest, marks };
    this.#replay = slot === 0 && marks.length === 0 ? null : new ReplayComparison(this.#held);
    this.#stateMarks = marks.filter(([kind]) => kind === "state");
    this.#noteResults();
  }

  #noteResults(): void {
    const { appliedTo, composite } = this.#parts.applier;
    this.#slot = appliedTo;
    this.#digest = composite.digest;
    if (composite.stops?.isInForce === true) this.#tallies = composite.stops.listTallies();
  }

  #noteChange(): void {
    this.#isUnacknowledged = true;
    this.#save();
  }

  #save(): void {
    const { applied, group } = this.#parts.context;
    applied?.set(group, this.#describeRecord);
  }

  #acknowledge(): void {
    const { context, view, audits } = this.#parts;
    if (!this.#isUnacknowledged || this.#tallies.length === 0 || !view.isOnlyVoter) return;
    // The seal may yet refute these results, and no caller gets any until then.
    if (audits.hasUncheckedSeal) return;
    this.#isUnacknowledged = false;
    context.applied?.acknowledge(context.group, this.#describeResults());
  }

  readonly #describeRecord = (): AppliedRecord => {
    const { context, doubts } = this.#parts;
    const { nodeJs } = context.applied!.options;
    const results = this.#describeResults();
    const ended: readonly Era[] = this.#hasEnded ? [[results.slot, nodeJs]] : [];
    return { ...results, nodeJs, earlier: [...this.nodeJs!.earlier, ...ended], answerers: doubts().listAnswerers() };
  };

  /** Returns what the next replay must compute. */
  #describeResults(): Results {
    if (this.isPending) return this.#held;
    const own = this.#isWithdrawn ? NO_RESULTS : this.#ownResults;
    if (!this.#parts.doubts().isRefuted) return own;
    const heldMarks = this.#held.marks.filter(([, machine]) => this.#isHeld(machine));
    return { ...this.#held, marks: [...heldMarks, ...own.marks.filter(([, machine]) => !this.#isHeld(machine))] };
  }

  get #ownResults(): Results {
    const slot = this.#slot;
    const tallyMarks = this.#tallies.map(([machine, tally]): Mark => ["tally", machine, slot, tally]);
    // A replay may commit the first transaction, although it had aborted.
    if (tallyMarks.length > 0 && !this.#tallies.some(([name]) => name === VERDICTS))
      tallyMarks.push(["tally", VERDICTS, slot, 0]);
    return { slot, digest: this.#digest, marks: [...tallyMarks, ...this.#stateMarks] };
  }

  #isHeld(machine: string): boolean {
    const { isRefuted, suspects } = this.#parts.doubts();
    return isRefuted && (machine === VERDICTS || suspects.some((suspect) => suspect.machine === machine));
  }
}

function areEqual(one: Tallies, other: Tallies): boolean {
  return one.length === other.length && one.every(([, tally], index) => tally === other[index]![1]);
}
