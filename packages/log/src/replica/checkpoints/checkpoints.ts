/**
 * Saves the state of a replica in checkpoints, and replaces it by snapshots from peers.
 *
 * 1. A checkpoint becomes due by a limit of the group or by a request, and waits in the node's queue.
 * 2. The replica freezes its state, or reuses the state that a backup has frozen. It keeps applying entries.
 * 3. The store writes that capture. Once that is durable, the log is trimmed.
 * 4. In its next turn, the replica tells the engine. After a failure, it schedules a retry.
 *
 * All replicas reach a limit at the same slot. So each takes its first routine checkpoint after a different share of the
 * limits (`limitShare`). The later ones then stay apart, and a quorum is never writing at once.
 *
 * A peer's snapshot is first stored by the transfer. This class reads it into a new state, and installs that.
 *
 * Invariants:
 * - One operation runs at a time: a checkpoint, the repair of a damaged file (a mend), or an installation (`TRANSITIONS`).
 * - A state that has only a part of an entry, or may be wrong, is never captured.
 * - The log keeps every entry above the newest durable snapshot (asserted in `LogRetention`).
 * - An installation never takes the state back to an earlier slot (asserted in `Applier`).
 */
import type { QuorateError } from "@quorate/base";
import { type DurableState, type Engine, type MembershipEpoch, must } from "@quorate/paxos";
import { checkpointAborted, mendAborted } from "../../errors.ts";
import { reaches } from "../../shortage.ts";
import type { Capture, Restored } from "../../store/group-store.ts";
import type { SnapshotHead } from "../../wal/group-log.ts";
import type { Applier } from "../apply/applier.ts";
import type { Counters } from "../context/counters.ts";
import type { EngineView } from "../engine/engine-view.ts";
import type { Inbox } from "../engine/inbox.ts";
import type { MembershipHistory } from "../engine/membership-history.ts";
import type { ReplicaContext } from "../context/replica-context.ts";
import type { SnapshotRequests } from "../requests/snapshot-requests.ts";
import { type CheckpointReason, isRoutine } from "./reasons.ts";
import type { Watches } from "../requests/watches.ts";

/**
 * A replica takes no checkpoint when it closes, if its next start must apply at most this many
 * entries and bytes again, and none of them runs a machine of the application. Otherwise, a node with
 * many idle groups would write a file for each of them whenever it stops.
 */
const REPLAY_ENTRIES_MAX = 100;
const REPLAY_BYTES_MAX = 64 << 10;

interface CapturedState {
  readonly capture: Capture;
  /** See `Composite.describeFormats`. */
  readonly formats: string;
}

/** A routine checkpoint gives way to calls until the log behind it has reached this share of a limit. */
const GIVE_WAY_SHARE = 1 / 8;

type Operation =
  | { readonly kind: "idle" }
  /** A checkpoint or a mend writes the snapshot of `slot`. A replica that closes waits for `onWritten`. */
  | { readonly kind: "writing"; readonly slot: number; onWritten: (() => void) | null }
  /** The write has succeeded or failed, and the next turn handles the result. */
  | { readonly kind: "written" }
  | { readonly kind: "installing" };

const TRANSITIONS: Readonly<Record<Operation["kind"], readonly Operation["kind"][]>> = {
  idle: ["writing", "installing"],
  writing: ["written"],
  // A closed replica gets no more turns, so its last checkpoint follows directly.
  written: ["idle", "writing"],
  installing: ["idle"],
};

/** The work that waits for an operation. */
interface Pending {
  /** The reason of the first `request` since the last checkpoint began. */
  reason: CheckpointReason | null;
  /** Whether the plan has asked for a full checkpoint, and none has succeeded since. */
  dropsDeadData: boolean;
  /** A state that a backup has frozen. */
  frozen: CapturedState | null;
  /** A snapshot from a peer that arrived during another operation. */
  snapshot: SnapshotHead | null;
}

interface Failure {
  readonly error: QuorateError;
  readonly retryAtMs: number;
  /** See `Checkpoints.lacksSpace`. */
  readonly lacksSpace: boolean;
}

/** What `Checkpoints` needs from its replica. */
export interface CheckpointParts {
  readonly context: ReplicaContext;
  readonly engine: Engine;
  readonly view: EngineView;
  readonly inbox: Inbox;
  readonly applier: Applier;
  readonly membershipHistory: MembershipHistory;
  readonly snapshotRequests: SnapshotRequests;
  readonly watches: Watches;
  readonly counters: Counters;
  /** Whether the state is torn or may be wrong, so that it must not be saved. */
  isSuspect(): boolean;
  /** Called when a checkpoint of `slot` is durable. */
  onSaved(slot: number): void;
  /** Called when a snapshot has replaced the state. */
  onInstalled(): void;
}

export class Checkpoints {
  readonly #parts: CheckpointParts;
  #operation: Operation = { kind: "idle" };
  readonly #pending: Pending = { reason: null, dropsDeadData: false, frozen: null, snapshot: null };
  /** Null unless the last checkpoint failed. */
  #failure: Failure | null = null;
  /** The time at which a checkpoint in progress is aborted; Infinity until the replica is closed. */
  #abortAtMs = Infinity;
  /** Whether the last checkpoint was routine. The peers may have taken any other at the same slot. */
  #wasRoutine = false;
  #firstShare = { membership: null as MembershipEpoch | null, share: 1 };
  /** The slot of the last applied membership change. */
  #membersSlot: number;
  /** The last slot that the newest durable checkpoint covers. */
  savedTo: number;
  /** The slot of the snapshot that the state was restored from. This process did not apply the entries up to it. */
  restoredTo: number;
  /** Up to this slot, the log may have votes that were not chosen. So a peer that lacks it needs a snapshot (rule 62). */
  chosenAbove: number;
  /** The last slot with a skipped step. After a restart, a peer gets no entry that it may be unable to run. */
  #skippedSlot = 0;
  /** `Composite.describeFormats` at the newest checkpoint. */
  #savedFormats: string;

  constructor(parts: CheckpointParts, { base, memberships }: DurableState) {
    this.#parts = parts;
    this.#membersSlot = memberships[0]!.slot;
    this.savedTo = base;
    this.#savedFormats = parts.applier.composite.describeFormats();
    this.restoredTo = Math.max(base, parts.applier.appliedTo);
    // A new replica could not run the entries (rule 28), and this program may lack their versions. It asks for slot 1.
    this.chosenAbove = Math.max(parts.context.log.findChosenAbove(this.restoredTo), Math.min(this.restoredTo, 1));
  }

  /** The last slot of the snapshot that is being written; null if there is none. */
  get writingTo(): number | null {
    return this.#operation.kind === "writing" ? this.#operation.slot : null;
  }

  /** Why the last checkpoint failed; null if it succeeded. */
  get error(): QuorateError | null {
    return this.#failure?.error ?? null;
  }

  /**
   * Whether the last two checkpoints have found no space. One failure proves little: the retry may use other reserves,
   * and merges other files.
   */
  get lacksSpace(): boolean {
    return this.#failure?.lacksSpace === true;
  }

  #isIdle(): boolean {
    return this.#operation.kind === "idle";
  }

  #enter(next: Operation): void {
    const { kind } = this.#operation;
    must(TRANSITIONS[kind].includes(next.kind), `checkpoints do not go from ${kind} to ${next.kind}`);
    this.#operation = next;
  }

  /** @param report - runs before a closing replica continues, which may begin its last checkpoint. */
  #endWrite(report: () => void): void {
    const operation = this.#operation;
    must(operation.kind === "writing", "a write of a snapshot ends once");
    this.#enter({ kind: "written" });
    report();
    operation.onWritten?.();
  }

  #afterWrite(done: () => void): void {
    if (this.#operation.kind === "writing") this.#operation.onWritten = done;
    else done();
  }

  /** Notes that a membership change was applied at `slot`. */
  membersApplied(slot: number): void {
    this.#membersSlot = slot;
  }

  /** Takes a checkpoint in the next turn, if this replica has applied `slot`. */
  request(slot: number, why: CheckpointReason): void {
    if (slot > this.#parts.applier.appliedTo) return;
    if (why === "skip") this.#skippedSlot = slot;
    this.#pending.reason ??= why;
    this.#pending.dropsDeadData ||= why === "dead-data";
    this.#parts.context.wake();
  }

  get isRequested(): boolean {
    return this.#pending.reason !== null;
  }

  /**
   * When `turn` next starts a checkpoint; Infinity if none is needed, or if another operation or
   * the checkpoints of other groups must end first.
   */
  get dueMs(): number {
    const { checkpointQueue, group } = this.#parts.context;
    return checkpointQueue.isWaiting(group) ? Infinity : this.#startMs();
  }

  /** The same as `dueMs`, but without regard to other groups. */
  #startMs(): number {
    if (!this.#isIdle() || this.#findReason() === null || this.#parts.isSuspect()) return Infinity;
    return this.#failure?.retryAtMs ?? 0;
  }

  /** The share of the limits at which the next routine checkpoint is due: more than a half, and at most 1. */
  get limitShare(): number {
    if (this.#wasRoutine) return 1;
    const { context, view } = this.#parts;
    if (view.membership !== this.#firstShare.membership) {
      const { voters } = view.membership.members;
      const steps = 2 * voters.length;
      const rank = voters.filter(({ node }) => node < context.node).length;
      this.#firstShare = { membership: view.membership, share: (steps - (rank % voters.length)) / steps };
    }
    return this.#firstShare.share;
  }

  /** Returns null if no checkpoint is needed. The plan of the host would come too late for the limits of one group. */
  #findReason(): CheckpointReason | null {
    const { applier, snapshotRequests } = this.#parts;
    if (this.#pending.frozen !== null) return "backup";
    if (this.#pending.reason !== null || applier.entriesSinceCheckpoint === 0) return this.#pending.reason;
    const reached = this.#findReachedLimit(this.limitShare);
    return reached ?? (snapshotRequests.needsCheckpoint(applier.composite.revision) ? "backup" : null);
  }

  #findReachedLimit(share: number): "entries" | "bytes" | null {
    const { context, applier } = this.#parts;
    if (applier.entriesSinceCheckpoint >= share * context.limits.checkpointEntries) return "entries";
    // A large state is not rewritten after a few changes. A higher limit would save writes, but the next start must
    // have memory for the state and for all these entries.
    const bytes = applier.bytesSinceCheckpoint / share;
    return bytes >= context.limits.checkpointBytes && bytes >= context.store.checkpointCost ? "bytes" : null;
  }

  /** Whether the checkpoint in progress may be slow, because nothing waits for it. */
  readonly #givesWay = (): boolean => {
    const { context, applier, snapshotRequests, inbox } = this.#parts;
    const { reason, frozen, snapshot } = this.#pending;
    if (!this.#wasRoutine || inbox.isClosed || context.checkpointQueue.hasWaiting) return false;
    if (reason !== null || frozen !== null || snapshot !== null || snapshotRequests.hasWaiting) return false;
    if (reaches(context.diskShortage(), "full") || reaches(context.memoryShortage(), "strained")) return false;
    if (context.pressure().isSavingBehind) return false;
    const isReplayShort = applier.msSinceCheckpoint < GIVE_WAY_SHARE * context.limits.replayMsMax;
    return isReplayShort && this.#findReachedLimit(GIVE_WAY_SHARE) === null;
  };

  /** Starts a checkpoint if one is needed. */
  turn(nowMs: number): void {
    const { context } = this.#parts;
    const { checkpointQueue, group } = context;
    if (this.#pending.frozen !== null && this.#isIdle()) this.#dropIfCovered(this.#pending.frozen);
    const head = nowMs >= this.#startMs() ? (this.#pending.frozen?.capture.head ?? this.#createHead()) : null;
    if (head === null) return this.#stopWaiting();
    if (!checkpointQueue.enter(group)) return;
    const reason = this.error === null ? this.#findReason() : "retry";
    this.#parts.counters.add(`checkpoints-for-${reason}`);
    this.#wasRoutine = isRoutine(reason);
    const state = this.#pending.frozen ?? this.#begin(head, true);
    this.#pending.frozen = null;
    this.#write(state, (error) => this.#parts.inbox.add(() => this.#handleSaved(head, error)));
  }

  /** Makes the present state the next checkpoint, and returns its slot; null if that is not possible now. */
  freeze(): number | null {
    const head = this.#pending.frozen === null && !this.isInstalling ? this.#createHead() : null;
    if (head === null) return null;
    this.#pending.frozen = this.#begin(head);
    this.#parts.context.store.backups.expect(head.slot);
    return head.slot;
  }

  /**
   * Lets a damaged replica mend its snapshot, in place of a checkpoint (rule 58). Returns false while another operation
   * runs. `mend` must end soon once `findAbort` returns an error.
   *
   * @param isRight - whether the state is neither torn nor suspect. Its changes are then saved first, so that the snapshot
   * has its latest rows, also for the peers. The log is not trimmed before the replica is well.
   */
  mend(isRight: boolean, mend: (findAbort: () => QuorateError | null, done: () => void) => void): boolean {
    const { context, applier, inbox, counters } = this.#parts;
    const { group, store } = context;
    if (!this.#isIdle() || this.isInstalling || !store.isOnNewest) return false;
    this.#enter({ kind: "writing", slot: applier.appliedTo, onWritten: null });
    const findAbort = (): QuorateError | null =>
      inbox.isClosed || this.#pending.snapshot !== null ? mendAborted(group) : null;
    const handleMended = (): void => {
      this.#enter({ kind: "idle" });
      this.#installNext();
    };
    const end = (): void => this.#endWrite(() => inbox.add(handleMended));
    const head = isRight && applier.appliedTo > store.head!.slot ? this.#describeState() : null;
    if (head === null) mend(findAbort, end);
    else {
      context.observer?.checkpointing(head, applier.composite);
      const options = { isStopping: true, mergesNothing: true, check: ignore };
      store.capture(head).save(options, (error) => {
        // The older snapshot can be mended all the same.
        counters.add(error === null ? "checkpoints" : `checkpoint-failed-${error.code}`);
        if (error === null) context.observer?.checkpointed(head);
        mend(findAbort, end);
      });
    }
    return true;
  }

  /** A checkpoint of the same slot, or a snapshot from a peer, may have come first. */
  #dropIfCovered({ capture }: CapturedState): void {
    if ((this.#parts.context.store.head?.slot ?? 0) < capture.head.slot) return;
    this.#pending.frozen = null;
    capture.release();
  }

  /** @param isAlone - whether no earlier capture waits for its checkpoint. */
  #begin(head: SnapshotHead, isAlone: boolean = false): CapturedState {
    const { context, applier } = this.#parts;
    this.#pending.reason = null;
    applier.entriesSinceCheckpoint = 0;
    applier.bytesSinceCheckpoint = 0;
    applier.msSinceCheckpoint = 0;
    context.observer?.checkpointing(head, applier.composite);
    return this.#capture(head, isAlone);
  }

  #capture(head: SnapshotHead, isAlone: boolean = false): CapturedState {
    const { context, applier } = this.#parts;
    must(!this.#parts.isSuspect(), "a suspect state is not saved");
    const capture = context.store.capture(head, isAlone && context.pressure().hasSpareMemory);
    return { capture, formats: applier.composite.describeFormats() };
  }

  /** Must be called when the replica ends. */
  close(): void {
    this.#stopWaiting();
    this.#pending.frozen?.capture.release();
    this.#pending.frozen = null;
  }

  /** Lets other groups take their checkpoints, if this one was waiting to begin its own. */
  #stopWaiting(): void {
    const { checkpointQueue, group } = this.#parts.context;
    if (checkpointQueue.isWaiting(group)) checkpointQueue.leave(group);
  }

  /**
   * Takes a checkpoint of a closed replica, so that the next start need not replay the log. Takes
   * none if there is little to replay.
   *
   * If an earlier checkpoint is still being written, waits for it first. After `msMax`
   * milliseconds, aborts the checkpoint in progress. Then `error` contains the reason, and the next
   * start replays the log.
   */
  saveFinal(msMax: number, done: () => void): void {
    const { clock, retention } = this.#parts.context;
    this.#abortAtMs = clock.nowMs() + msMax;
    retention.restarts(clock.nowMs());
    this.#afterWrite(() => this.#saveLast(done));
  }

  /**
   * Aborts the checkpoint in progress, because the replica has left its group. `done` runs once no
   * snapshot is being written.
   */
  abort(done: () => void): void {
    this.#abortAtMs = -Infinity;
    this.#afterWrite(done);
  }

  #saveLast(done: () => void): void {
    const { context, applier } = this.#parts;
    const savedTo = context.store.head?.slot ?? 0;
    if (this.#operation.kind === "installing") return done();
    const head = this.#isWorthSaving(applier.appliedTo - savedTo) ? this.#createHead() : null;
    if (head === null) return done();
    this.#write(this.#capture(head), (error) => {
      this.#noteResult(error);
      done();
    });
  }

  /** @param entries - the number of entries that the next start would have to apply again. */
  #isWorthSaving(entries: number): boolean {
    const { bytesSinceCheckpoint, composite, appliedTo, auditedSlot } = this.#parts.applier;
    if (entries > REPLAY_ENTRIES_MAX || bytesSinceCheckpoint > REPLAY_BYTES_MAX) return true;
    // Under another version of Node.js, the application's machines could get other results.
    if (auditedSlot > appliedTo - entries) return true;
    // The next release may not support the versions that these entries were applied with, or converted from.
    const hasUpgraded = composite.describeFormats() !== this.#savedFormats;
    return entries > 0 && hasUpgraded;
  }

  #write({ capture, formats }: CapturedState, done: (error: QuorateError | null) => void): void {
    const { context } = this.#parts;
    const { group, clock, log, retention, snapshotReceiver, checkpointQueue } = context;
    const { slot, membership } = capture.head;
    const check = (): void => {
      if (clock.nowMs() >= this.#abortAtMs) throw checkpointAborted(group);
    };
    const end = (error: QuorateError | null): void => {
      checkpointQueue.leave(group);
      if (error === null) this.#savedFormats = formats;
      this.#endWrite(() => done(error));
    };
    this.#enter({ kind: "writing", slot, onWritten: null });
    log.vouchFor(Math.max(this.chosenAbove, this.#skippedSlot) + 1, slot);
    const options = {
      isStopping: this.#abortAtMs < Infinity,
      dropsDeadData: this.#pending.dropsDeadData,
    };
    capture.save({ ...options, check, givesWay: this.#givesWay }, (error) => {
      // Only now: even after a power loss, there must be a complete snapshot, and the log must have every entry above it.
      if (error === null) retention.trim(slot, membership);
      // A stalled transfer must not keep the space that was reserved for this checkpoint. If the disk was full, the
      // replica will try again.
      if (snapshotReceiver.isReceiving(group)) end(error);
      else snapshotReceiver.abort(group, () => end(error));
    });
  }

  /**
   * Whether a snapshot from a peer is about to replace the state. Until the state is replaced, the
   * host must not request a newer snapshot from this peer.
   *
   * The peer keeps only the log entries after the snapshot that this node requested last. But this
   * node needs all entries after the snapshot that it is installing now. If it requested a newer
   * snapshot, the peer might delete some of these entries.
   */
  get isInstalling(): boolean {
    return this.#operation.kind === "installing" || this.#pending.snapshot !== null;
  }

  /** Replaces the state by a snapshot that was received completely and is durable on this disk. */
  install(head: SnapshotHead): void {
    const { context, inbox, applier, counters } = this.#parts;
    if (head.slot <= applier.appliedTo || inbox.isClosed) return;
    if (!this.#isIdle()) {
      this.#pending.snapshot = head;
      return;
    }
    this.#enter({ kind: "installing" });
    context.store.restore(applier.composite, (outcome) => {
      inbox.add(() => {
        this.#enter({ kind: "idle" });
        // The log may have brought the same entries during the read.
        const isAhead = outcome.kind !== "none" && outcome.head.slot > applier.appliedTo;
        if (outcome.kind === "restored") {
          if (isAhead) this.#replaceState(outcome);
          outcome.release();
        }
        // The peer will offer its snapshot again.
        else if (outcome.kind !== "refused") counters.add("snapshot-unreadable");
        // This runs in a turn, so the host decides what stops.
        else if (isAhead) throw outcome.error;
        this.#installNext();
      });
    });
  }

  #replaceState(restored: Restored): void {
    const { context, engine, applier, membershipHistory, watches, counters } = this.#parts;
    const { head, composite } = restored;
    applier.replace(composite, head.slot, head.orderState);
    context.store.use(restored);
    membershipHistory.add(head.membership);
    this.#membersSlot = Math.max(this.#membersSlot, head.membership.slot);
    context.retention.snapshotInstalled(head.slot, head.membership);
    engine.installed(head.slot, head.membership);
    // The engine may know later slots to be chosen. It then ignores `installed`.
    engine.applied(head.slot);
    this.restoredTo = head.slot;
    this.chosenAbove = head.slot;
    this.savedTo = head.slot;
    // No retry would clear it: nothing is left to save.
    this.#failure = null;
    this.#wasRoutine = false;
    this.#savedFormats = composite.describeFormats();
    counters.add("snapshots-installed");
    context.observer?.installed(head, composite, engine);
    watches.closeAll();
    this.#parts.onInstalled();
  }

  #installNext(): void {
    const head = this.#pending.snapshot;
    this.#pending.snapshot = null;
    if (head !== null) this.install(head);
  }

  #handleSaved(head: SnapshotHead, error: QuorateError | null): void {
    const { context, engine, applier, snapshotRequests, counters } = this.#parts;
    this.#enter({ kind: "idle" });
    this.#noteResult(error);
    this.#installNext();
    if (error === null) {
      this.#pending.dropsDeadData = false;
      this.savedTo = Math.max(this.savedTo, head.slot);
      engine.checkpointed(head.slot);
      context.observer?.checkpointed(head);
      this.#parts.onSaved(head.slot);
      return counters.add("checkpoints");
    }
    snapshotRequests.refuseAll(error);
    context.store.checkpointFailed(error);
    // The disk may have been full, so make the checkpoint due again. The next attempt starts after
    // `checkpointRetryMs`. The log keeps its entries until a checkpoint succeeds.
    counters.add(`checkpoint-failed-${error.code}`);
    applier.entriesSinceCheckpoint += context.limits.checkpointEntries;
  }

  #noteResult(error: QuorateError | null): void {
    const { clock, limits } = this.#parts.context;
    const retryAtMs = clock.nowMs() + limits.checkpointRetryMs;
    const lacksSpace = error?.code === "DISK_FULL" && this.error?.code === "DISK_FULL";
    this.#failure = error === null ? null : { error, retryAtMs, lacksSpace };
  }

  /**
   * Returns the header for a snapshot of the present state; null if no checkpoint can be taken now.
   */
  #createHead(): SnapshotHead | null {
    return this.#parts.isSuspect() ? null : this.#describeState();
  }

  #describeState(): SnapshotHead | null {
    const { context, applier, membershipHistory } = this.#parts;
    const { appliedTo, composite, orderState } = applier;
    const membership = membershipHistory.membershipAt(appliedTo);
    // A membership change was applied, but the engine has not recorded the new membership yet.
    if (membership.slot < this.#membersSlot) return null;
    const { revision, digest } = composite;
    return { group: context.group, slot: appliedTo, membership, orderState, revision, digest };
  }
}

function ignore(): void {}
