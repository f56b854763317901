import type { QuorateError } from "@quorate/base";
import type { DurableState, Engine } from "@quorate/paxos";
import { checkpointAborted, mendAborted } from "../../errors.ts";
import type { Capture, Restored } from "../../store/group-store.ts";
import type { SnapshotHead } from "../../wal/group-log.ts";
import type { Applier } from "../apply/applier.ts";
import type { Counters } from "../context/counters.ts";
import type { Inbox } from "../engine/inbox.ts";
import type { MembershipHistory } from "../engine/membership-history.ts";
import type { ReplicaContext } from "../context/replica-context.ts";
import type { SnapshotRequests } from "../requests/snapshot-requests.ts";
import type { CheckpointReason } from "./reasons.ts";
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

/** What `Checkpoints` needs from its replica. */
export interface CheckpointParts {
  readonly context: ReplicaContext;
  readonly engine: Engine;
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
  /** Stops the replica. */
  fail(error: QuorateError): void;
}

/**
 * Saves the state of a replica in checkpoints, and replaces the state by snapshots from peers. Only
 * one of these operations runs at a time.
 */
export class Checkpoints {
  readonly #parts: CheckpointParts;
  /** A state that a backup has frozen, until its checkpoint begins. */
  #frozen: CapturedState | null = null;
  #isSaving = false;
  /** Called when the checkpoint in progress has ended, because `saveFinal` may wait for it. */
  #onWritten: (() => void) | null = null;
  /**
   * The time at which a checkpoint in progress is aborted; Infinity until the replica is closed.
   */
  #abortAtMs = Infinity;
  #isInstalling = false;
  /** The reason of the first `request` since the last checkpoint began; null if there was none. */
  #requestedFor: CheckpointReason | null = null;
  /** Whether the plan has asked for a full checkpoint, and none has succeeded since. */
  #dropsDeadData = false;
  /** After a failed checkpoint: when the next attempt may start. */
  #notBeforeMs = 0;
  /** The slot of the last applied membership change. */
  #membersSlot: number;
  /** A received snapshot that is installed once the operation in progress has ended. */
  #arrivedSnapshot: SnapshotHead | null = null;
  /**
   * While a checkpoint is being written to disk: the last slot that it covers. Otherwise null.
   * `#isSaving` stays true for longer, until the next turn has handled the result.
   */
  writingTo: number | null = null;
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
  /** Why the last checkpoint failed; null if it succeeded. */
  error: QuorateError | null = null;

  constructor(parts: CheckpointParts, { base, memberships }: DurableState) {
    this.#parts = parts;
    this.#membersSlot = memberships[0]!.slot;
    this.savedTo = base;
    this.#savedFormats = parts.applier.composite.describeFormats();
    this.restoredTo = Math.max(base, parts.applier.appliedTo);
    // A new replica could not run the entries (rule 28), and this program may lack their versions. It asks for slot 1.
    this.chosenAbove = Math.max(parts.context.log.findChosenAbove(this.restoredTo), Math.min(this.restoredTo, 1));
  }

  /** Notes that a membership change was applied at `slot`. */
  membersApplied(slot: number): void {
    this.#membersSlot = slot;
  }

  /** Takes a checkpoint in the next turn, if this replica has applied `slot`. */
  request(slot: number, why: CheckpointReason): void {
    if (slot > this.#parts.applier.appliedTo) return;
    if (why === "skip") this.#skippedSlot = slot;
    this.#requestedFor ??= why;
    this.#dropsDeadData ||= why === "dead-data";
    this.#parts.context.wake();
  }

  get isRequested(): boolean {
    return this.#requestedFor !== null;
  }

  /**
   * When `turn` next starts a checkpoint; Infinity if none is needed, or if another operation or
   * the checkpoints of other groups must end first.
   */
  get dueMs(): number {
    const { checkpointQueue, group } = this.#parts.context;
    return checkpointQueue.isWaiting(group) ? Infinity : this.#startMs;
  }

  /** The same as `dueMs`, but without regard to other groups. */
  get #startMs(): number {
    return this.#isSaving || this.#isInstalling || this.#findReason() === null || this.#parts.isSuspect()
      ? Infinity
      : this.#notBeforeMs;
  }

  /** Returns null if no checkpoint is needed. The plan of the host would come too late for the limits of one group. */
  #findReason(): CheckpointReason | null {
    const { context, applier, snapshotRequests } = this.#parts;
    const { entriesSinceCheckpoint: entries, bytesSinceCheckpoint: bytes, composite } = applier;
    if (this.#frozen !== null) return "backup";
    if (this.#requestedFor !== null || entries === 0) return this.#requestedFor;
    if (entries >= context.limits.checkpointEntries) return "entries";
    // A large state is not rewritten after a few changes. A higher limit would save writes, but the next start must
    // have memory for the state and for all these entries.
    if (bytes >= context.limits.checkpointBytes && bytes >= context.store.checkpointCost) return "bytes";
    return snapshotRequests.needsCheckpoint(composite.revision) ? "backup" : null;
  }

  /** Starts a checkpoint if one is needed. */
  turn(nowMs: number): void {
    const { context } = this.#parts;
    const { checkpointQueue, group } = context;
    if (this.#frozen !== null && !this.#isSaving) this.#dropIfCovered(this.#frozen);
    const head = nowMs >= this.#startMs ? (this.#frozen?.capture.head ?? this.#createHead()) : null;
    if (head === null) return this.#stopWaiting();
    if (!checkpointQueue.enter(group)) return;
    this.#isSaving = true;
    this.#parts.counters.add(`checkpoints-for-${this.error === null ? this.#findReason() : "retry"}`);
    const isForBackup = this.#frozen !== null;
    const state = this.#frozen ?? this.#begin(head, true);
    this.#frozen = null;
    this.#write(state, isForBackup, (error) => this.#parts.inbox.add(() => this.#handleSaved(head, error)));
  }

  /** Makes the present state the next checkpoint, and returns its slot; null if that is not possible now. */
  freeze(): number | null {
    const head = this.#frozen === null && !this.isInstalling ? this.#createHead() : null;
    if (head === null) return null;
    this.#frozen = this.#begin(head);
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
    if (this.#isSaving || this.isInstalling || !store.isOnNewest) return false;
    this.#isSaving = true;
    this.writingTo = applier.appliedTo;
    const findAbort = (): QuorateError | null =>
      inbox.isClosed || this.#arrivedSnapshot !== null ? mendAborted(group) : null;
    const end = (): void => {
      const onWritten = this.#onWritten;
      this.writingTo = this.#onWritten = null;
      inbox.add(() => {
        this.#isSaving = false;
        this.#installNext();
      });
      onWritten?.();
    };
    const head = isRight && applier.appliedTo > store.head!.slot ? this.#describeState() : null;
    if (head === null) mend(findAbort, end);
    else {
      context.observer?.checkpointing(head, applier.composite);
      const options = { isStopping: true, isDiskFull: context.isDiskFull(), mergesNothing: true, check: ignore };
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
    this.#frozen = null;
    capture.release();
  }

  /** @param isAlone - whether no earlier capture waits for its checkpoint. */
  #begin(head: SnapshotHead, isAlone: boolean = false): CapturedState {
    const { context, applier } = this.#parts;
    this.#requestedFor = null;
    applier.entriesSinceCheckpoint = 0;
    applier.bytesSinceCheckpoint = 0;
    applier.msSinceCheckpoint = 0;
    context.observer?.checkpointing(head, applier.composite);
    return this.#capture(head, isAlone);
  }

  #capture(head: SnapshotHead, isAlone: boolean = false): CapturedState {
    const { context, applier } = this.#parts;
    const capture = context.store.capture(head, isAlone && context.pressure().hasSpareMemory);
    return { capture, formats: applier.composite.describeFormats() };
  }

  /** Must be called when the replica ends. */
  close(): void {
    this.#stopWaiting();
    this.#frozen?.capture.release();
    this.#frozen = null;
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
    if (this.writingTo !== null) this.#onWritten = () => this.#saveLast(done);
    else this.#saveLast(done);
  }

  /**
   * Aborts the checkpoint in progress, because the replica has left its group. `done` runs once no
   * snapshot is being written.
   */
  abort(done: () => void): void {
    this.#abortAtMs = -Infinity;
    if (this.writingTo !== null) this.#onWritten = done;
    else done();
  }

  #saveLast(done: () => void): void {
    const { context, applier } = this.#parts;
    const savedTo = context.store.head?.slot ?? 0;
    const head = this.#isWorthSaving(applier.appliedTo - savedTo) && !this.#isInstalling ? this.#createHead() : null;
    if (head === null) return done();
    this.#write(this.#capture(head), true, (error) => {
      this.error = error;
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

  /** @param isAwaited - whether a backup or a stop needs it. */
  #write({ capture, formats }: CapturedState, isAwaited: boolean, done: (error: QuorateError | null) => void): void {
    const { context } = this.#parts;
    const { group, clock, log, retention, snapshotReceiver, checkpointQueue, isDiskFull, directory } = context;
    const { slot, membership } = capture.head;
    const check = (): void => {
      if (clock.nowMs() >= this.#abortAtMs) throw checkpointAborted(group);
    };
    const end = (error: QuorateError | null): void => {
      this.writingTo = null;
      checkpointQueue.leave(group);
      if (error === null) this.#savedFormats = formats;
      const onWritten = this.#onWritten;
      this.#onWritten = null;
      done(error);
      onWritten?.();
    };
    this.writingTo = slot;
    log.vouchFor(Math.max(this.chosenAbove, this.#skippedSlot) + 1, slot);
    const options = {
      isStopping: this.#abortAtMs < Infinity,
      isDiskFull: isDiskFull(),
      dropsDeadData: this.#dropsDeadData,
      // An exhausted log takes no more deletes until it is trimmed.
      isUrgent: isAwaited || directory.ownAnnouncement.logExhausted === true,
    };
    capture.save({ ...options, check }, (error) => {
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
    return this.#isInstalling || this.#arrivedSnapshot !== null;
  }

  /** Replaces the state by a snapshot that was received completely and is durable on this disk. */
  install(head: SnapshotHead): void {
    const { context, inbox, applier, counters } = this.#parts;
    if (head.slot <= applier.appliedTo || inbox.isClosed) return;
    if (this.#isInstalling || this.#isSaving) {
      this.#arrivedSnapshot = head;
      return;
    }
    this.#isInstalling = true;
    context.store.restore(applier.composite, (outcome) => {
      inbox.add(() => {
        this.#isInstalling = false;
        // The log may have brought the same entries during the read.
        const isAhead = outcome.kind !== "none" && outcome.head.slot > applier.appliedTo;
        if (outcome.kind === "restored") {
          if (isAhead) this.#replaceState(outcome);
          outcome.release();
        }
        // The peer will offer its snapshot again.
        else if (outcome.kind !== "refused") counters.add("snapshot-unreadable");
        else if (isAhead) this.#parts.fail(outcome.error);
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
    this.error = null;
    this.#savedFormats = composite.describeFormats();
    counters.add("snapshots-installed");
    context.observer?.installed(head, composite, engine);
    watches.closeAll();
    this.#parts.onInstalled();
  }

  #installNext(): void {
    const head = this.#arrivedSnapshot;
    this.#arrivedSnapshot = null;
    if (head !== null) this.install(head);
  }

  #handleSaved(head: SnapshotHead, error: QuorateError | null): void {
    const { context, engine, applier, snapshotRequests, counters } = this.#parts;
    this.#isSaving = false;
    this.error = error;
    this.#installNext();
    if (error === null) {
      this.#dropsDeadData = false;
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
    this.#notBeforeMs = context.clock.nowMs() + context.limits.checkpointRetryMs;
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
