/**
 * One node's replica of one group. It connects the Paxos engine to the WAL, the state machines and the callers.
 *
 * Requests and messages only queue their input and wake the host. The host then calls `turn`, which:
 * 1. gives the engine the time, the writes that have become durable, and the queued messages;
 * 2. proposes batches, carries out the engine's writes and sends, and applies the chosen entries (`rounds.run`);
 * 3. does the upkeep (upgrades, audits, repair, log retention, checkpoints), and answers reads and watches;
 * 4. notes when the next turn is due.
 * The engine's timers and step 3 run only if they are due. An applied or chosen entry and a change of leadership make
 * step 3 due. Input that is not a step of a slot makes both due.
 * A long replay at the start takes many turns. These skip step 3, so nothing is answered or saved from its interim states.
 *
 * While `Repair` halts the replica, it refuses requests, but still votes and may recover.
 * If it cannot go on, `turn` throws, and the host ends it (`failure-scope.ts`). After `end`, it takes no further turn.
 *
 * Invariants:
 * - The engine gets the time before the messages that arrived up to that time. Leases rely on this.
 * - A repeated request joins the pending one with the same id, and is not queued again.
 * - No read is answered from a state that contains only a part of an entry.
 * - A replica that halts or ends refuses all waiting requests. The outcome of those that it has proposed is `unknown`.
 * - The final checkpoint is taken only after a normal close, never after a failure.
 */
import { QuorateError, type RequestId } from "@quorate/base";
import {
  type Activation,
  type BatchCommand,
  findSettledNumber,
  type MachineHistory,
  type ReadLevel,
  type Reply,
  type Watcher,
} from "@quorate/machine";
import type {
  DurableState,
  Engine,
  KnownMembers,
  MemberChangeOptions,
  Members,
  Message,
  OrderOptions,
  Refusal,
  Sender,
  SyncMark,
} from "@quorate/paxos";
import type { Done } from "../disk/disk.ts";
import { closed, noLeader, refusalAfter, requestRefused } from "../errors.ts";
import type { LeaseHolder } from "../store/backup-pins.ts";
import type { GroupStore } from "../store/group-store.ts";
import type { FaultMessage } from "../transport/fault-messages.ts";
import type { ReviewMessage } from "../transport/review-messages.ts";
import type { DigestReport, LeadershipNotice, SnapshotChunk } from "../transport/transport.ts";
import type { SnapshotHead } from "../wal/group-log.ts";
import type { Replica, ReplicaState, ReplicaStatus } from "./replica.ts";
import type { RunDone } from "./requests/pending-run.ts";
import type { ReplicaContext, ReplicaStart } from "./context/replica-context.ts";
import { createReplicaParts, type ReplicaParts } from "./replica-parts.ts";
import { replicaCounters, replicaState } from "./replica-status.ts";
import type { IdleTime } from "./context/log-clock.ts";
import type { CheckpointReason } from "./checkpoints/reasons.ts";
import { findBackupRefusal } from "./stops/disputed-state.ts";
import { AppliedState } from "./applied-state.ts";
import { Inspector } from "./inspector.ts";
import { findUpkeepMs } from "./next-turn.ts";

const NO_ACTIVATIONS: readonly Activation[] = [];

/** Implements {@link Replica}, and adds the methods that the host calls. */
export class GroupReplica implements Replica {
  /** See `ReplicaOptions.emptyAt`. */
  emptyAt: number = 0;
  readonly applied: AppliedState;
  readonly #context: ReplicaContext;
  readonly #engine: Engine;
  readonly #parts: ReplicaParts;
  readonly #leaderListeners: ((leader: number) => void)[] = [];
  /** The leader at the end of the last turn. */
  #lastLeader = 0;
  #failure: QuorateError | null = null;
  /** How many calls of `steer` wait for the next turn. */
  #steeringCount = 0;
  /** When the engine's timers and the upkeep are next due, as of the last turn. */
  #engineDueMs = -Infinity;
  #upkeepDueMs = -Infinity;

  constructor(context: ReplicaContext, engine: Engine, durable: DurableState, start: ReplicaStart) {
    this.#context = context;
    this.#engine = engine;
    const self = { node: context.node, incarnation: context.incarnation, zone: 0 };
    context.observer?.began(self, context.sender().life, durable, start.composite);
    this.#parts = createReplicaParts(context, engine, durable, start);
    this.applied = new AppliedState(context, this.#parts);
  }

  get group(): number {
    return this.#context.group;
  }

  get appliedTo(): number {
    return this.#parts.applier.appliedTo;
  }

  /**
   * Memory that the next start needs for the applied entries that no snapshot covers yet, in bytes. 0
   * if the replica has stopped.
   */
  get replayBytes(): number {
    return this.#failure === null ? this.#parts.applier.replayBytes : 0;
  }

  /** How long it took to apply those entries; 0 if the replica has stopped. */
  get replayMs(): number {
    return this.#failure === null ? this.#parts.applier.msSinceCheckpoint : 0;
  }

  get histories(): readonly MachineHistory[] {
    return this.#refusal === null ? (this.#parts.applier.composite.listHistories?.() ?? []) : [];
  }

  /** See `Composite.weighKeyPages`. */
  get keyPageBytes(): number {
    return this.#parts.applier.composite.weighKeyPages?.() ?? 0;
  }

  get leadsOverdrawnPeer(): boolean {
    return this.isServing && this.#parts.fullDisk.hasOverdrawnPeer(this.members) && this.state().role === "leader";
  }

  /** See `Checkpoints.lacksSpace`. */
  get lacksCheckpointSpace(): boolean {
    return this.isServing && this.#parts.checkpoints.lacksSpace;
  }

  /** False if it cannot save its state, for another reason than a lack of space. */
  get takesCheckpoints(): boolean {
    const { error } = this.#parts.checkpoints;
    return this.isServing && !this.#parts.doubts.isRefuted && (error === null || error.code === "DISK_FULL");
  }

  get store(): GroupStore {
    return this.#context.store;
  }

  /** Whether it runs, and its state is intact. */
  get isServing(): boolean {
    return this.#failure === null && this.#parts.health.isIntact;
  }

  /** The memory of the chosen entries that it has not applied. */
  get queuedBytes(): number {
    return this.#parts.queue.bytes;
  }

  /** See `Engine.aheadBytes`. */
  get aheadBytes(): number {
    return this.#failure === null ? (this.#engine.aheadBytes ?? 0) : 0;
  }

  get waitsForDisk(): boolean {
    return this.#failure === null && this.#engine.waitsForDisk === true;
  }

  /** See `MemoryPause.isOn`. */
  get isPaused(): boolean {
    return this.#parts.memoryPause.isOn;
  }

  /** Why this replica serves no requests now; null if it does. */
  get #refusal(): QuorateError | null {
    const { repair, view } = this.#parts;
    if (this.#failure !== null) return refusalAfter(this.#failure);
    if (repair.halt === null) return null;
    return view.otherLeader === 0 ? repair.halt : noLeader(this.group, view.otherLeader, "not-applied", null);
  }

  // ── for the callers of the log ──

  submit(request: RequestId, releasedTo: number, machine: string, command: Uint8Array, done: Done<Reply>): void {
    const { requests, admission, batcher, counters } = this.#parts;
    const pending = requests.find(request);
    if (pending !== undefined) {
      counters.add("submit-again");
      pending.callbacks.push(done);
      return;
    }
    if (batcher.gate.heldCount > 0) this.#dropAbandoned(request.session, findSettledNumber(machine, command));
    const error = this.#refusal ?? admission.findRefusal(request, releasedTo, machine, command);
    if (error === null) batcher.add(requests.add(request, releasedTo, machine, command, done));
    else {
      counters.add(`submit-refused-${error.code}`);
      this.#context.callbacks.refuse(done, error);
    }
    if (batcher.openBallot === 0 || batcher.isBatchFull) this.#context.wakeForSlot();
    else if (error === null) this.#context.joinWave();
  }

  /**
   * Has the effect of `submit` for each call, at less cost. Returns false, and does nothing, unless all of them would be
   * accepted at once.
   *
   * @param calls - of one session to one address, with consecutive numbers. None may be urgent.
   */
  submitRun(calls: readonly BatchCommand[], done: RunDone): boolean {
    const { requests, admission, batcher } = this.#parts;
    if (this.#refusal !== null || !requests.areNew(calls) || !batcher.gate.passesAtOnce(calls)) return false;
    if (!admission.admitsAll(calls)) return false;
    batcher.addRun(requests.addRun(calls, done));
    if (batcher.openBallot === 0 || batcher.isBatchFull) this.#context.wakeForSlot();
    else this.#context.joinWave();
    return true;
  }

  /** A client settles a request when its caller has given up. The `settle` will tell whether another copy was applied. */
  #dropAbandoned(session: number, number: number): void {
    const { requests, batcher, counters } = this.#parts;
    const pending = number === 0 ? undefined : requests.find({ session, number });
    if (pending === undefined || !batcher.gate.drop(pending)) return;
    counters.add("commands-dropped");
    requests.refuse(
      pending,
      new QuorateError("OVERLOADED", "its caller has given up", { outcome: "unknown", request: pending.request }),
    );
  }

  read(level: ReadLevel, minRevision: number, machine: string, query: Uint8Array, done: Done<Reply>): void {
    const { callbacks, clock, wake } = this.#context;
    if (this.#refusal !== null) return callbacks.refuse(done, this.#refusal);
    this.#parts.reads.add(level, minRevision, machine, query, clock.nowMs(), done);
    wake();
  }

  watch(
    minRevision: number,
    machine: string,
    request: Uint8Array,
    notify: () => void,
    done: Done<Watcher<Uint8Array>>,
  ): void {
    const { callbacks, clock, wake } = this.#context;
    if (this.#refusal !== null) return callbacks.refuse(done, this.#refusal);
    this.#parts.watches.add(minRevision, machine, request, notify, clock.nowMs(), done);
    wake();
  }

  snapshot(slot: number, position: number, minRevision: number, done: Done<SnapshotChunk>, holder?: LeaseHolder): void {
    const { callbacks, clock, wake } = this.#context;
    const refusal = this.#refusal ?? (slot === 0 ? findBackupRefusal(this.#context, this.#parts) : null);
    if (refusal !== null) return callbacks.refuse(done, refusal);
    const holding: Done<SnapshotChunk> = (error, chunk) => {
      if (error === null && this.#failure === null && position + chunk.bytes.length < chunk.bytesTotal)
        this.store.backups.holdForNextPart(chunk.slot, holder);
      done(error, chunk);
    };
    if (slot > 0) return this.#readSnapshot(slot, position, holding, holder);
    this.#parts.snapshotRequests.add(minRevision, position, clock.nowMs(), holding);
    wake();
  }

  #readSnapshot(slot: number, position: number, done: Done<SnapshotChunk>, holder?: LeaseHolder): void {
    const { backups } = this.store;
    backups.whenSettled(slot, () =>
      this.#parts.snapshotRequests.read(slot, position, (error, chunk) => {
        if (error === null && position + chunk.bytes.length >= chunk.bytesTotal) backups.release(slot, holder);
        done(error, chunk);
      }),
    );
  }

  renewSnapshot(slot: number, holder?: LeaseHolder): void {
    if (this.#failure === null) this.store.backups.renew(slot, holder);
  }

  freeze(done: Done<number>, holder?: LeaseHolder): void {
    const { callbacks, group, wake } = this.#context;
    const refusal = this.#refusal ?? findBackupRefusal(this.#context, this.#parts);
    const slot = refusal === null ? this.#parts.checkpoints.freeze() : null;
    if (slot !== null) this.store.backups.holdFrozen(slot, holder);
    if (slot !== null) callbacks.add(done, null, slot);
    else
      callbacks.refuse(
        done,
        refusal ??
          new QuorateError("TOO_STALE", `group ${group} is busy with another snapshot`, { outcome: "not-applied" }),
      );
    wake();
  }

  changeMembers(target: Members, done: Done, options?: MemberChangeOptions): void {
    this.#request(done, () => this.#engine.changeMembers(target, options));
  }

  transferTo(node: number, done: Done, options?: OrderOptions): void {
    this.#request(done, () => this.#engine.transferTo(node, options));
  }

  activate(force: boolean, done: Done): void {
    if (this.#failure !== null) return this.#context.callbacks.refuse(done, refusalAfter(this.#failure));
    this.#parts.inbox.add(() => this.#parts.upgrades.activate(force, done));
  }

  resumeMachine(machine: string, done: Done): void {
    if (this.#failure !== null) return this.#context.callbacks.refuse(done, refusalAfter(this.#failure));
    this.#parts.inbox.add(() => this.#parts.orders.resume(machine, done));
  }

  stepDown(): void {
    this.#parts.inbox.add(() => this.#engine.stepDown());
  }

  fallBack(mark: SyncMark): void {
    this.#parts.inbox.add(() => this.#engine.fallBack(mark));
  }

  followLeader(changed: (leader: number) => void): void {
    this.#leaderListeners.push(changed);
  }

  /** See `Inspector`. */
  inspect(onReady: () => void): Inspector {
    return new Inspector(this.#context, this.#parts, () => this.#refusal === null && this.isServing, onReady);
  }

  state(): ReplicaState {
    return replicaState(this.#context, this.#engine, this.#parts, this.#failure);
  }

  estimateBytes(): number {
    const { store } = this.#context;
    return this.isServing ? Math.max(0, Math.round(store.bytes + store.unsavedBytes)) : store.bytes;
  }

  lacksSpace(): boolean {
    return this.#parts.fullDisk.lacksQuorum(this.members);
  }

  lacksMargin(): boolean {
    return this.#parts.fullDisk.isOverdrawn(this.members);
  }

  status(): ReplicaStatus {
    const busiestSessions = this.#parts.batcher.gate.findBusiest();
    return { ...this.state(), counters: replicaCounters(this.#context, this.#parts), busiestSessions };
  }

  /**
   * Passes an operator's request to the engine in the next turn. `done` reports whether the engine
   * has accepted the request.
   */
  #request(done: Done, callEngine: () => Refusal | null): void {
    const { group, callbacks } = this.#context;
    if (this.#refusal !== null) return callbacks.refuse(done, this.#refusal);
    const { inbox, view, batcher } = this.#parts;
    inbox.add(() => {
      const refusal = callEngine();
      if (refusal === null) callbacks.add(done, null, undefined);
      else callbacks.refuse(done, requestRefused(group, view.leader, batcher.openBallot !== 0, refusal));
    });
  }

  // ── for the host ──

  /** Queues a peer's message for the next turn. */
  receive(from: Sender, message: Message): void {
    const isOfOldLog = this.emptyAt > 0 && "startSlot" in message && message.startSlot <= this.emptyAt;
    if (!isOfOldLog) this.#parts.inbox.receive(from, message);
  }

  receiveDigest(from: Sender, report: DigestReport): void {
    const { inbox, digests, applier } = this.#parts;
    this.#context.retention.noteApplied(from.node, report.slot);
    inbox.add(() => digests.receive(from.node, report, applier.appliedTo));
  }

  receiveFaultMessage(from: Sender, message: FaultMessage): void {
    this.#parts.inbox.add(() => this.#parts.repair.receive(from, message));
  }

  receiveReviewMessage(from: Sender, message: ReviewMessage): void {
    this.#parts.inbox.add(() => this.#parts.reviews.receive(from, message));
  }

  /** Passes the engine to `call` in the next turn, before any message that has arrived by then. */
  steer(call: (engine: Engine) => void): void {
    this.#steeringCount += 1;
    this.#parts.inbox.add(() => {
      this.#steeringCount -= 1;
      call(this.#engine);
    });
  }

  /** See `ReplicaHoldings`. */
  get holdings(): Omit<KnownMembers, "isDurable"> & { revision: number; isSettled: boolean } {
    const { isDurable, ...members } = this.#engine.knownMembers;
    const { revision } = this.#parts.applier.composite;
    const isBusy = this.#steeringCount > 0 || this.isInstalling || this.#parts.queue.isReplayPaused;
    const isSettled = isDurable && !isBusy && !this.#engine.hasOutput;
    return { ...members, revision, isSettled };
  }

  /** See `Health.isBroken`. */
  get isBroken(): boolean {
    return this.#parts.health.isBroken;
  }

  /** Whether the replica may delete its data now, if it was removed from its group. */
  get mayLeave(): boolean {
    return !this.#parts.queue.isReplayPaused && this.#parts.repair.mayLeave(this.#context.clock.nowMs());
  }

  /** The members of the group, as far as this replica knows. */
  get members(): Members {
    return this.#parts.view.membership.members;
  }

  get otherMembers(): readonly number[] {
    return this.#parts.view.otherMembers;
  }

  /**
   * This node's leadership notice for the group: whether it leads, and the log time. The host sends it to all
   * other nodes in its heartbeats.
   */
  get notice(): LeadershipNotice {
    return this.#parts.logClock.notice;
  }

  /**
   * Stores the leadership notice of another node, `from`, for this group. This happens immediately,
   * not in the next turn. Call it before the notice ends. Each turn reads the present notices itself.
   *
   * @param clockMs - the monotonic clock of that node when it sent the notice.
   */
  hearLeader(from: Sender, notice: LeadershipNotice, clockMs: number): void {
    this.#parts.logClock.hear(from, notice, clockMs);
  }

  measureIdleTime(): IdleTime {
    const { logClock, applier } = this.#parts;
    return logClock.measure(applier, this.members, this.#context.clock.nowMs());
  }

  /** Reports that `node` refused a new connection, so its process is probably gone (rule 22). */
  suspect(node: number): void {
    this.#parts.inbox.add(() => this.#engine.suspect(node));
  }

  /** Reports that the machine slept or that a clock jumped (rule 26). */
  handleSleep(): void {
    this.#parts.counters.add("suspended");
    this.#parts.inbox.add(() => this.#engine.suspended());
  }

  /** Notes that a peer offers or sends a snapshot of this size. Returns whether this replica may take it now. */
  hearSnapshot(bytes: number): boolean {
    const { shortcut, memoryPause } = this.#parts;
    return !this.isInstalling && shortcut.hearSnapshot(bytes) && memoryPause.allowsSnapshot(bytes);
  }

  /** Installs a snapshot that was received completely and is durable on this disk. */
  installSnapshot(head: SnapshotHead): void {
    this.#parts.checkpoints.install(head);
  }

  /**
   * Whether a snapshot from a peer is about to replace the state (see `Checkpoints.isInstalling`).
   */
  get isInstalling(): boolean {
    return this.#parts.checkpoints.isInstalling;
  }

  /** The last slot that the checkpoint in progress covers; 0 if none is being written. */
  get checkpointingTo(): number {
    return this.#parts.checkpoints.writingTo ?? 0;
  }

  /** Takes a checkpoint in the next turn, if this replica has applied `slot`. */
  requestCheckpoint(slot: number, why: CheckpointReason): void {
    if (this.#failure === null) this.#parts.checkpoints.request(slot, why);
  }

  /** See `Checkpoints.limitShare`. */
  get limitShare(): number {
    return this.#parts.checkpoints.limitShare;
  }

  get isCheckpointRequested(): boolean {
    return this.#parts.checkpoints.isRequested;
  }

  /** See `LogRetention.heldEntries`. */
  get heldEntries(): number {
    return this.#context.retention.heldEntries;
  }

  /** How many entries the log still indexes only because it cannot remove their segments yet. */
  get trimmedEntries(): number {
    const { savedTo, chosenAbove } = this.#parts.checkpoints;
    return Math.max(0, savedTo - this.heldEntries - Math.max(chosenAbove, this.#context.log.slotFirst - 1));
  }

  /**
   * Keeps the log entries above `slot` for a peer that is downloading the snapshot of that slot.
   */
  keepLogAbove(peer: number, slot: number): void {
    const { log, retention, clock } = this.#context;
    // If the group was idle, the time of its last turn is too old.
    retention.turn(clock.nowMs());
    if (slot <= this.#parts.checkpoints.savedTo && slot + 1 >= log.slotFirst) retention.keepAbove(peer, slot);
  }

  /**
   * Passes all queued input to the engine and carries out the engine's output.
   *
   * @param nowMs - the present time. Read the clock after the queued messages have arrived.
   * Otherwise, leases are not safe (see `Engine.tick`).
   * @param isForSlot - whether the only input is commands, `accept` messages, votes and finished writes.
   */
  turn(nowMs: number, isForSlot: boolean = false): void {
    if (this.#failure !== null) return;
    if (!isForSlot) this.#engineDueMs = this.#upkeepDueMs = -Infinity;
    const { view, inbox, batcher, dispatcher, rounds, audits, nodeReports, applier, queue, reads } = this.#parts;
    const { chosenTo } = view;
    const { appliedTo } = applier;
    const { openBallot } = batcher;
    // A write that has ended without a turn comes before `tick`, which would take it for a stalled one.
    const { putOffAtMs } = dispatcher;
    const earlier = putOffAtMs === null ? null : dispatcher.takePersisted();
    if (earlier !== null) this.#engine.persisted(earlier.seq, earlier.unit, putOffAtMs!);
    const areTimersDue = nowMs >= this.#engineDueMs || !this.#engine.advance(nowMs);
    audits.beginTurn(nowMs);
    if (areTimersDue) {
      this.#engine.tick(nowMs, this.#context.heardNodes.stalledMs, nodeReports.take());
    }
    const persisted = dispatcher.takePersisted();
    if (persisted !== null) this.#engine.persisted(persisted.seq, persisted.unit);
    inbox.deliver(this.#engine);
    if (areTimersDue || nowMs >= this.#upkeepDueMs) this.#followResources(nowMs);
    rounds.run(nowMs, isForSlot && reads.count === 0 && !this.#isAwaited());
    const isSameLeadership = view.leader === this.#lastLeader && batcher.openBallot === openBallot;
    const hasAdvanced = view.chosenTo !== chosenTo || applier.appliedTo !== appliedTo;
    if (!queue.isReplayPaused && (nowMs >= this.#upkeepDueMs || hasAdvanced || !isSameLeadership)) {
      this.#keepUp(nowMs);
      this.#upkeepDueMs = findUpkeepMs(this.#parts, this.#context, nowMs);
    }
    this.#engineDueMs = this.#engine.dueMs;
  }

  /** Adapts to the free disk space and memory, and to the callers that wait for entries. */
  #followResources(nowMs: number): void {
    const { view, batcher, fullDisk, memoryPause, admission, requests, rounds } = this.#parts;
    fullDisk.turn(nowMs, batcher.openBallot !== 0, view.membership.members);
    memoryPause.turn(nowMs);
    admission.followSpace(requests);
    this.#engine.followEagerly?.(this.#isAwaited());
    rounds.forgetStateDue();
  }

  /** Whether callers wait for the next entries. A follower then asks to hear of each chosen one at once (rule 21). */
  #isAwaited(): boolean {
    const { watches, reads } = this.#parts;
    return watches.isAwaited || reads.awaitsRevision || this.applied.hasListeners;
  }

  /** Whether a turn would have something to do. This asks the parts, instead of trusting what they have said before. */
  hasWork(nowMs: number): boolean {
    if (this.#failure !== null) return false;
    const { inbox, dispatcher, rounds } = this.#parts;
    if (rounds.hasPostponed) return true;
    if (!inbox.isEmpty || dispatcher.hasPersisted || this.#engine.hasOutput || this.#engine.dueMs <= nowMs) return true;
    // The eviction of rows lowers the cost of a checkpoint, which may then wait for the next entry.
    return this.store.rows === null && findUpkeepMs(this.#parts, this.#context, nowMs) <= nowMs;
  }

  /** Runs the parts that follow the state: upgrades, audits, repair, retention, checkpoints and reads. */
  #keepUp(nowMs: number): void {
    const { view, batcher, rounds, upgrades, health, audits, doubts, orders, repair } = this.#parts;
    const { entrySupplier, digestExchange, checkpoints, logClock } = this.#parts;
    const { retention } = this.#context;
    // Only now `view` has the present members, and all of them must support a new version.
    const activations = health.failure === null ? upgrades.turn(nowMs) : NO_ACTIVATIONS;
    if (activations.length > 0) {
      batcher.activate(activations);
      rounds.run(nowMs);
    }
    logClock.useMembership(view.membership.slot);
    entrySupplier.send();
    audits.endTurn();
    doubts.turn(nowMs);
    orders.turn(nowMs);
    repair.turn(nowMs);
    digestExchange.send(nowMs);
    retention.turn(nowMs);
    checkpoints.turn(nowMs);
    if (repair.halt !== null) this.#refuseAll(this.#refusal!);
    else if (!health.isTorn) this.#answer(nowMs);
    this.applied.notify();
    this.#reportLeader();
  }

  #answer(nowMs: number): void {
    const { applier, snapshotRequests, reads, watches } = this.#parts;
    snapshotRequests.answer(applier.composite.revision, nowMs);
    reads.answerReady(nowMs);
    if (reads.hasUnrequestedReads) this.#context.wake();
    watches.endTurn(applier.composite, applier.appliedTo, nowMs);
  }

  /** Refuses all waiting requests, and closes the watches. */
  #refuseAll(reason: QuorateError): void {
    const { batcher, requests, reads, watches, snapshotRequests } = this.#parts;
    batcher.removeWaiting();
    requests.refuseAll(({ isProposed, request }) => {
      const outcome = isProposed ? "unknown" : "not-applied";
      return new QuorateError(reason.code, reason.message, { outcome, detail: reason.detail, request, cause: reason });
    });
    reads.refuseAll(reason);
    snapshotRequests.refuseAll(reason);
    watches.refuseAll(reason);
    watches.closeAll();
  }

  /**
   * Returns when this replica next needs a turn if it gets no input before; Infinity if it needs
   * none. Call it right after `turn`, with the same time.
   */
  nextTurnMs(nowMs: number): number {
    if (this.#failure !== null) return Infinity;
    return Math.min(this.#engineDueMs, this.#upkeepDueMs, this.#parts.rounds.dueMs(nowMs));
  }

  /**
   * Stops the replica and refuses all waiting requests. `error` is the reason; `null` if the
   * replica was closed normally.
   */
  end(error: QuorateError | null): void {
    if (this.#failure !== null) return;
    const reason = error ?? closed(`the replica of group ${this.#context.group}`, "not-applied", null);
    this.#failure = reason;
    const { view, inbox, batcher, logClock, upgrades, entrySupplier, checkpoints } = this.#parts;
    view.leader = 0;
    batcher.stopLeading();
    logClock.stopLeading(this.#context.clock.nowMs());
    this.#refuseAll(refusalAfter(reason));
    this.applied.end(reason);
    this.#context.auditBudget.remove(this.group);
    if (error === null) this.#parts.repair.close();
    upgrades.stopLeading();
    this.#parts.orders.refuseAll();
    entrySupplier.close();
    checkpoints.close();
    this.store.close();
    inbox.close();
    this.#reportLeader();
    // The host must tell the other nodes that this replica no longer leads.
    this.#context.wake();
  }

  #reportLeader(): void {
    const { leader } = this.#parts.view;
    if (leader === this.#lastLeader) return;
    this.#lastLeader = leader;
    for (const listener of this.#leaderListeners) {
      this.#context.callbacks.add(() => listener(leader), null, undefined);
    }
  }

  /** Aborts the checkpoint in progress, after `end`. See `Checkpoints.abort`. */
  abortCheckpoint(done: () => void): void {
    this.#parts.checkpoints.abort(done);
  }

  /** Why the replica stopped; `null` while it runs. */
  get failure(): QuorateError | null {
    return this.#failure;
  }

  /**
   * Takes a last checkpoint after `end`, unless the replica had failed. See
   * `Checkpoints.saveFinal`.
   */
  saveFinalCheckpoint(msMax: number, done: () => void): void {
    if (this.#failure?.code === "CLOSED") this.#parts.checkpoints.saveFinal(msMax, done);
    else done();
  }
}
