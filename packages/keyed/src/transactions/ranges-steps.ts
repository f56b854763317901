/**
 * Applies one group's part of a two-phase commit, for a transaction or for the move of a slice of keys.
 * These are the kinds of its commands:
 *
 * 1. `reserve` runs the parts at a participant, and stores their changes in an intent, which locks their keys.
 *    `reserve-slice` locks the keys that are to move.
 * 2. `decide` runs the coordinator's own parts, commits, and stores the outcome. For a move, the target is the
 *    coordinator, and `import` is the commit.
 * 3. `resolve` applies or drops an intent. A participant that has not heard the outcome gets it by `inquire`.
 * 4. `forget` deletes the outcome once all participants have resolved.
 *
 * A transaction within one group is a single command of the kind `apply`. A backup begins with `pause` and ends with
 * `resume`. The recovery from lost log entries begins with `close` and ends with `repair`.
 *
 * Invariants:
 * - Aborts are presumed, not stored. So once `inquire` has found no outcome, that attempt never commits (rule 35).
 * - While a backup pauses the group, it commits nothing that involves other groups, and forgets no outcome (rule 43).
 * - A closed group keeps its intents and outcomes until the repair (rule 44).
 * - The revisions of a key keep growing when it moves (rule 39).
 */
import { concatenate, Knob, reasonOf, type RequestId } from "@quorate/base";
import {
  CallFailure,
  findUnreadiness,
  type MachineCall,
  type Settlement,
  skippedCall,
  type Step,
} from "@quorate/machine";
import { intersect, overlaps } from "@quorate/ranges";
import { abortSettlement, earlierAbort, type LocalAbort, mayPass } from "./aborts.ts";
import {
  type AbortCause,
  type Attempt,
  type Claimant,
  type GroupWrites,
  type MachineSpan,
  RANGES_MACHINE,
  type RangesCommand,
  type RangesResult,
  rangesResults,
  type Vote,
} from "./commands.ts";
import type { Intent, MachineChanges, RangesState } from "./ranges-state.ts";
import { fitWrites } from "./receipts.ts";
import type { MachineAccess } from "./span-index.ts";
import { Aborted, findObstacle, findShardable, SkippedPart, Staging } from "./staging.ts";

type Command<K extends RangesCommand["kind"]> = Extract<RangesCommand, { kind: K }>;

/** An upload is deleted if its next piece takes longer. */
const UPLOAD_MS = new Knob("moves.uploadMs", 8_000);
const DONE: RangesResult = { kind: "done" };
const DECLINED: RangesResult = { kind: "declined" };

/** Applies one command of `quorate.ranges`. */
export class RangesStep {
  readonly #step: Step;
  readonly #state: RangesState;
  readonly #request: RequestId;
  readonly #staging: Staging;
  /** The result of `apply` or `decide`, which it must encode to know whether it may commit. */
  #encodedCommit: Uint8Array | null = null;

  constructor(step: Step, state: RangesState, request: RequestId) {
    this.#step = step;
    this.#state = state;
    this.#request = request;
    this.#staging = new Staging(step, state, request);
  }

  /** @throws CallFailure if the command can neither succeed nor be refused (rule 28). */
  apply(command: RangesCommand): Settlement {
    const { position, calls } = this.#step;
    try {
      const result = this.#run(command);
      const bytes = this.#encodedCommit ?? rangesResults.encode(result);
      return { error: "", bytes, revision: position.revision, logTimeMs: position.logTimeMs };
    } catch (error) {
      if (error instanceof Aborted) return abortSettlement(error.abort, position.logTimeMs);
      if (error instanceof SkippedPart) return this.settleSkipped(calls.current);
      throw error instanceof CallFailure ? error : new CallFailure(calls.current, error);
    }
  }

  /** Returns the settlement of the command if the replicas skip a call of one of its parts. */
  settleSkipped(call: MachineCall): Settlement {
    return abortSettlement(this.#staging.skip(call), this.#step.position.logTimeMs);
  }

  #run(command: RangesCommand): RangesResult {
    if (command.kind === "apply") return this.#applyAlone(command);
    if (command.kind === "reserve") return this.#reserve(command);
    if (command.kind === "decide") return this.#decide(command);
    const { position } = this.#step;
    const { outcomes, claims, pauses } = this.#state;
    position.revision++;
    this.#beginChange();
    switch (command.kind) {
      case "reserve-slice":
        return this.#reserveSlice(command);
      case "upload":
        return this.#upload(command);
      case "import":
        return this.#import(command);
      case "resolve":
        // The plan of a repair relies on the intents, outcomes and keys that it has found (rule 44).
        return this.#state.isClosed ? DECLINED : this.#resolve(command);
      case "inquire":
        return this.#inquire(command.attempt);
      case "forget":
        // A participant's image may still have the intent (rule 43).
        if (pauses.size > 0) return DECLINED;
        if (this.#state.isClosed) return DECLINED;
        for (const id of command.ids) outcomes.delete(id);
        return DONE;
      case "claim":
        claims.add(
          command.claimant,
          command.spans.map((each) => ({ ...each, writes: false })),
          position.logTimeMs,
        );
        return DONE;
      case "unclaim":
        claims.delete(command.id);
        return DONE;
      case "pause":
        pauses.set(command.id, position.logTimeMs + command.ttlMs);
        return DONE;
      case "resume":
        return pauses.delete(command.id) ? DONE : DECLINED;
      case "release":
      case "release-slice":
        // The images of a backup must agree on the receipts, and a repair relies on those that it has found.
        return pauses.size > 0 || this.#state.isClosed ? DECLINED : this.#release(command);
      case "add-halves":
        for (const half of command.halves) this.#state.halves.set(half.id, half);
        return DONE;
      case "clear-halves":
        // A running repair may have added some that nobody has seen.
        if (this.#state.isClosed) return DECLINED;
        this.#state.halves.clear();
        return DONE;
      case "close": {
        const { revision: at } = position;
        const { lastRevision, mayLackEntries } = command;
        this.#state.close({ at, lastRevision: lastRevision ?? at, mayLackEntries, mayLackReceipts: mayLackEntries });
        return DONE;
      }
      case "repair":
        return this.#repair(command);
    }
  }

  /** Rule 64. */
  #applyAlone({ claimant, parts }: Command<"apply">): RangesResult {
    const staging = this.#staging;
    const ownAbort = catchAbort(() => staging.runAlone(parts, claimant));
    this.#beginChange();
    const result: RangesResult = { kind: "committed", id: "", votes: [], results: staging.results };
    const abort = ownAbort ?? this.#findOversize(result);
    this.#updateClaim(claimant, staging.accesses, abort !== null && mayPass(abort));
    if (abort !== null) throw new Aborted(abort);
    for (const { machine, commit } of staging.prepared) {
      this.#step.noteChange(machine);
      commit();
    }
    return result;
  }

  #reserve({ attempt, claimant, parts }: Command<"reserve">): RangesResult {
    const { accesses, changes, results } = this.#staging;
    const abort = catchAbort(() => {
      this.#staging.admit(parts, claimant);
      this.#staging.run();
    });
    this.#beginChange();
    // The claim outlives the intent, in case another group aborts this attempt.
    this.#updateClaim(claimant, accesses, abort === null || mayPass(abort));
    if (abort !== null) throw new Aborted(abort);
    this.#staging.tallyChanges();
    this.#addIntent(attempt, claimant, { accesses, changes, slice: null });
    return { kind: "reserved", results, ...(attempt.hasStandby === true ? { writes: this.#listWrites([]) } : {}) };
  }

  #decide(command: Command<"decide">): RangesResult {
    const { attempt, claimant, parts, votes } = command;
    const staging = this.#staging;
    const ownAbort = catchAbort(() => {
      staging.admit(parts, claimant);
      // An earlier part that fails here is what the caller must learn.
      if (command.abort === null || staging.part < command.abort.part) staging.run();
    });
    this.#beginChange();
    const results = [...command.results, ...staging.results];
    const all = command.writes === undefined ? [] : this.#listWrites(command.writes);
    // The changes of one group cannot be halved.
    const writes = all.length > 1 ? all : undefined;
    const result: RangesResult = { kind: "committed", id: attempt.id, votes, results, writes };
    const abort =
      this.#chooseAbort(ownAbort, command.abort) ??
      this.#findCommitObstacle(attempt, votes) ??
      this.#findOversize(result);
    this.#updateClaim(claimant, staging.accesses, abort !== null && mayPass(abort));
    if (abort !== null) throw new Aborted(abort);
    this.#commit(staging.changes);
    this.#keepOutcome(attempt, votes, writes);
    return result;
  }

  /** The client retries after a conflict, so the leader need not run methods to find an earlier failure. */
  #chooseAbort(own: LocalAbort | null, ofParticipant: LocalAbort | null): LocalAbort | null {
    const isBlocked = ofParticipant?.cause === "blocked" && this.#step.machines.rules.conflictsNeedNoRunRecords;
    return isBlocked && own?.cause === "stale" ? ofParticipant : earlierAbort(own, ofParticipant);
  }

  /** Returns the writes of the staged parts, and `others`. */
  #listWrites(others: readonly GroupWrites[]): readonly GroupWrites[] {
    const spans = this.#staging.accesses.flatMap(({ machine, span, writes }) => (writes ? { machine, span } : []));
    return fitWrites(spans.length === 0 ? others : [{ group: this.#step.machines.group, spans }, ...others]);
  }

  #findCommitObstacle({ beganAt }: Attempt, votes: readonly Vote[]): LocalAbort | null {
    if (votes.length === 0) return null;
    // A participant may have been told that the attempt has aborted (rule 35).
    if (beganAt < this.#state.attemptsFrom) return abortFor("late");
    // A participant's image may lack the intent (rule 43).
    if (this.#state.pauses.size > 0) return abortFor("blocked");
    return null;
  }

  #findOversize(result: RangesResult): LocalAbort | null {
    this.#encodedCommit = rangesResults.encode(result);
    const fits = this.#encodedCommit.length <= this.#step.machines.resultBytesMax;
    return fits ? null : abortFor("TOO_LARGE", "its results are too large");
  }

  #reserveSlice({ attempt, claimant, slice, endsSessions }: Command<"reserve-slice">): RangesResult {
    const { shardable, version } = findShardable(this.#step.machines, slice.machine, 0);
    if (this.#state.keptSlices.size > 0) throw new Aborted(abortFor("standby"));
    const accesses = [{ ...slice, writes: true }];
    const obstacle = findObstacle(this.#step, this.#state, accesses, claimant);
    // Sessions belong to this group (rule 42).
    const isPinned = !endsSessions && (shardable!.findPinned?.(slice.span) ?? null) !== null;
    this.#updateClaim(claimant, accesses, obstacle === "blocked" && !isPinned);
    if (isPinned) throw new Aborted(abortFor("pinned"));
    if (obstacle !== null) throw new Aborted(abortFor(obstacle));
    this.#addIntent(attempt, null, { accesses, changes: [], slice });
    return { kind: "slice-reserved", version };
  }

  #upload({ id, offset, bytes }: Command<"upload">): RangesResult {
    const pieces = this.#state.uploads.get(id)?.pieces ?? [];
    if (pieces.reduce((sum, piece) => sum + piece.length, 0) !== offset) return DECLINED;
    this.#state.uploads.set(id, {
      pieces: [...pieces, bytes],
      untilMs: this.#step.position.logTimeMs + UPLOAD_MS.value,
    });
    return DONE;
  }

  #import({ attempt, slice, source, version, uploaded, rest }: Command<"import">): RangesResult {
    const { position, machines } = this.#step;
    const state = this.#state;
    const exported = concatenate([...(state.uploads.get(attempt.id)?.pieces ?? []), rest]);
    state.uploads.delete(attempt.id);
    // An older version could not read the keys (rule 39).
    findShardable(machines, `${slice.machine}@${version}`, 0);
    const obstacle = this.#findCommitObstacle(attempt, [source]);
    if (obstacle !== null) throw new Aborted(obstacle);
    if (exported.length !== uploaded + rest.length) throw new Aborted(abortFor("late"));
    // The slice may be on its way back, while this group has not resolved the move that took it.
    const places = state.ownership.of(slice.machine).overlapping(slice.span);
    if (state.isClosed || places.some(({ value }) => value === null)) throw new Aborted(abortFor("blocked"));
    if ([...state.keptSlices.values()].some((kept) => overlap(kept.slice, slice)))
      throw new Aborted(abortFor("standby"));
    // The revisions of a key must keep growing (rule 39).
    position.revision = Math.max(position.revision, source.revision + 1);
    this.#takeSlice(slice, exported);
    this.#keepOutcome(attempt, [source], undefined);
    return { kind: "committed", id: attempt.id, votes: [source], results: [] };
  }

  #takeSlice({ machine, span }: MachineSpan, exported: Uint8Array): void {
    const { machines, calls } = this.#step;
    const active = machines.get(machine);
    this.#step.noteChange(machine);
    try {
      active.shardable!.importSpan(span, exported, this.#step.at(active));
    } catch (error) {
      calls.refuseResourceFailure(error);
      const lack = findUnreadiness(error);
      if (lack !== null) throw new Aborted({ ...abortFor("blocked"), reason: lack });
      this.#step.reportFault(calls.current, this.#request, error);
      throw new Aborted({ ...abortFor("MACHINE_FAULT"), thrown: reasonOf(error) });
    }
    for (const table of Object.values(active.shardable!.rows?.tables ?? {})) table.hasImported = true;
    this.#state.ownership.set(machine, span, null);
  }

  #resolve({ id, committedAt, writes }: Command<"resolve">): RangesResult {
    const state = this.#state;
    const intent = state.intents.get(id);
    if (intent === undefined) return DONE;
    // The coordinator's image may be older than its decision (rule 43).
    if (committedAt > 0 && state.pauses.size > 0) return DECLINED;
    state.intents.delete(id);
    if (committedAt === 0) return DONE;
    state.claims.delete(intent.claim);
    this.#commit(intent.changes);
    const { attempt, slice, revision, logTimeMs } = intent;
    const { coordinator } = attempt;
    if (writes?.some(({ group }) => group === this.#step.machines.group) === true)
      state.receipts.add({ id, coordinator, committedAt, writes });
    if (slice === null) return DONE;
    const { machine, span } = slice;
    const active = this.#step.machines.get(machine);
    if (attempt.hasStandby === true) {
      const exported = active.shardable!.exportSpan(span, { ...this.#step.at(active), revision, logTimeMs });
      state.keptSlices.set(id, { id, slice, target: coordinator, revision, exported });
    }
    if (this.#step.machines.rules.movesEndCallClaims) state.claims.deleteCallsIn(slice);
    const forward = { group: coordinator, revision: committedAt };
    state.ownership.set(machine, span, forward);
    this.#step.noteChange(machine);
    active.shardable!.dropSpan(span, forward, this.#step.at(active));
    return DONE;
  }

  #release(command: Command<"release" | "release-slice">): RangesResult {
    const { receipts, keptSlices } = this.#state;
    if (command.kind === "release-slice") keptSlices.delete(command.id);
    else receipts.release(command.coordinator, command.upTo, command.coordinator === this.#step.machines.group);
    return DONE;
  }

  #inquire({ id, beganAt }: Attempt): RangesResult {
    const state = this.#state;
    if (state.isClosed) return DECLINED;
    const outcome = state.outcomes.get(id);
    if (outcome !== undefined) return { kind: "verdict", committedAt: outcome.revision, writes: outcome.writes };
    // The answer must stay true if `decide` is still on its way (rule 35).
    state.attemptsFrom = Math.max(state.attemptsFrom, beganAt + 1);
    // If this log has lost entries, new attempts would otherwise begin below that bound.
    this.#step.position.revision = Math.max(this.#step.position.revision, state.attemptsFrom);
    state.uploads.delete(id);
    return { kind: "verdict", committedAt: 0 };
  }

  /** Rule 44. */
  #repair({ closedAt, commits, assignments }: Command<"repair">): RangesResult {
    const { machines, position } = this.#step;
    const state = this.#state;
    if (state.closing?.at !== closedAt) return DECLINED;
    state.pauses.clear();
    for (const commit of commits) {
      // A watch takes two events of one revision for a repetition.
      position.revision++;
      this.#resolve({ kind: "resolve", ...commit });
    }
    for (const { attempt } of [...state.intents.values()]) state.intents.delete(attempt.id);
    this.#restoreSlices(assignments.filter(({ group }) => group === machines.group));
    for (const { machine, group, ...span } of assignments) {
      const forward = group === machines.group ? null : { group, revision: 0 };
      const owned = state.ownership
        .of(machine)
        .overlapping(span)
        .filter(({ value }) => value === null);
      const active = machines.find(machine);
      state.ownership.set(machine, span, forward);
      if (forward === null || active === undefined) continue;
      this.#step.noteChange(machine);
      for (const part of owned) active.shardable?.dropSpan(intersect(part, span), forward, this.#step.at(active));
    }
    // A driver from before the closing may still run, and its intents are gone.
    state.attemptsFrom = state.readsFrom = position.revision;
    state.closing = null;
    state.receipts.clear();
    return DONE;
  }

  /** Takes back each kept slice of which the group gets a part. The other assignments then drop the rest. */
  #restoreSlices(own: Command<"repair">["assignments"]): void {
    const { position } = this.#step;
    for (const { slice, exported } of this.#state.keptSlices.values()) {
      if (!own.some((span) => overlap(slice, { machine: span.machine, span }))) continue;
      position.revision++;
      // The fault is reported, and the span starts empty. Otherwise no group would ever open.
      catchAbort(() => this.#takeSlice(slice, exported));
      position.revision++;
    }
    this.#state.keptSlices.clear();
  }

  #addIntent(
    attempt: Attempt,
    claimant: Claimant | null,
    content: Pick<Intent, "accesses" | "changes" | "slice">,
  ): void {
    const { revision, logTimeMs } = this.#step.position;
    this.#state.intents.set(attempt.id, { attempt, revision, logTimeMs, claim: claimant?.id ?? "", ...content });
    this.#state.isEntangled = true;
  }

  /** Participants ask for the outcome until they have resolved their intents (rule 36). */
  #keepOutcome({ id, coordinator }: Attempt, votes: readonly Vote[], writes: readonly GroupWrites[] | undefined): void {
    if (votes.length === 0) return;
    const { outcomes, receipts } = this.#state;
    const { revision } = this.#step.position;
    outcomes.set(id, { id, revision, participants: votes.map(({ group }) => group), writes });
    this.#state.isEntangled = true;
    if (writes === undefined) return;
    receipts.add({ id, coordinator, committedAt: revision, writes });
    for (const { group } of writes) if (group !== coordinator) receipts.partners.set(group, revision);
  }

  #commit(changes: readonly MachineChanges[]): void {
    for (const { machine, bytes } of changes) {
      const active = this.#step.machines.get(machine);
      this.#step.noteChange(machine);
      active.shardable!.commit(bytes, this.#step.at(active));
    }
  }

  #updateClaim(claimant: Claimant | null, accesses: readonly MachineAccess[], isNeeded: boolean): void {
    if (claimant === null) return;
    if (!isNeeded) return this.#state.claims.delete(claimant.id);
    const claimed = accesses.filter(({ span }) => !this.#staging.isShared(span));
    this.#state.claims.add(claimant, claimed, this.#step.position.logTimeMs);
  }

  /** Begins the call in which the state changes. If it is skipped, the command is refused as a whole. */
  #beginChange(): void {
    if (this.#step.begin(RANGES_MACHINE, "apply", "", this.#request)) return;
    const error = skippedCall();
    this.#step.reportFault(this.#step.calls.current, this.#request, error);
    throw new Aborted({ ...abortFor("MACHINE_FAULT"), thrown: error.message });
  }
}

function overlap(one: MachineSpan, other: MachineSpan): boolean {
  return one.machine === other.machine && overlaps(one.span, other.span);
}

function abortFor(cause: AbortCause, reason: string = ""): LocalAbort {
  return { cause, part: 0, reason };
}

function catchAbort(run: () => void): LocalAbort | null {
  try {
    run();
    return null;
  } catch (error) {
    if (error instanceof Aborted) return error.abort;
    throw error;
  }
}
