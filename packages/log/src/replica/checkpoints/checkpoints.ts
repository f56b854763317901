import type { QuorateError } from "@quorate/base";
import type { Composite, Image } from "@quorate/machine";
import type { DurableState, Engine } from "@quorate/paxos";
import { checkpointAborted, unreadableImage } from "../../errors.ts";
import { isCheckpointDue } from "../../store/checkpoint.ts";
import type { SnapshotHead } from "../../wal/group-log.ts";
import type { Applier } from "../apply/applier.ts";
import type { Counters } from "../context/counters.ts";
import { type CapturedState, HeldSnapshots } from "./held-snapshots.ts";
import { type ImageReader, readState } from "../apply/image-reader.ts";
import type { Inbox } from "../engine/inbox.ts";
import type { MembershipHistory } from "../engine/membership-history.ts";
import type { ReplicaContext } from "../context/replica-context.ts";
import type { SnapshotRequests } from "../requests/snapshot-requests.ts";
import type { StoredRows } from "../apply/stored-rows.ts";
import type { Watches } from "../requests/watches.ts";

/**
 * A replica takes no checkpoint when it closes, if its next start must apply at most this many
 * entries and bytes again, and none of them runs a machine of the application. Otherwise, a node with
 * many idle groups would write a file for each of them whenever it stops.
 */
const REPLAY_ENTRIES_MAX = 100;
const REPLAY_BYTES_MAX = 64 << 10;

/** What `Checkpoints` needs from its replica. */
export interface CheckpointParts {
  readonly context: ReplicaContext;
  readonly engine: Engine;
  readonly inbox: Inbox;
  readonly applier: Applier;
  readonly membershipHistory: MembershipHistory;
  readonly snapshotRequests: SnapshotRequests;
  readonly storedRows: StoredRows;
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
  readonly held: HeldSnapshots;
  readonly #parts: CheckpointParts;
  #isSaving = false;
  /** Called when the checkpoint in progress has ended, because `saveFinal` may wait for it. */
  #onWritten: (() => void) | null = null;
  /**
   * The time at which a checkpoint in progress is aborted; Infinity until the replica is closed.
   */
  #abortAtMs = Infinity;
  #isInstalling = false;
  /** Whether a checkpoint must be taken even if none is due, because `request` was called. */
  #isRequested = false;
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
  /**
   * The slot of the snapshot that the state was restored from. This process did not apply the
   * entries up to this slot. In these slots, the log may have votes for entries that were not
   * chosen. So a peer that lacks these slots must get a snapshot, not entries from the log.
   */
  restoredTo: number;
  /** `Composite.describeFormats` at the newest checkpoint. */
  #savedFormats: string;
  /** Why the last checkpoint failed; null if it succeeded. */
  error: QuorateError | null = null;

  constructor(parts: CheckpointParts, { base, memberships }: DurableState) {
    this.#parts = parts;
    this.held = new HeldSnapshots(parts.context);
    this.#membersSlot = memberships[0]!.slot;
    this.savedTo = base;
    this.#savedFormats = parts.applier.composite.describeFormats();
    this.restoredTo = Math.max(base, parts.applier.appliedTo);
  }

  /** Notes that a membership change was applied at `slot`. */
  membersApplied(slot: number): void {
    this.#membersSlot = slot;
  }

  /**
   * Takes a checkpoint in the next turn, if this replica has applied `slot`. Called if a peer needs
   * a snapshot that includes `slot`, or if the log is too long.
   */
  request(slot: number): void {
    if (slot > this.#parts.applier.appliedTo) return;
    this.#isRequested = true;
    this.#parts.context.wake();
  }

  get isRequested(): boolean {
    return this.#isRequested;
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
    return this.#isSaving || this.#isInstalling || !this.#isNeeded() || this.#parts.isSuspect()
      ? Infinity
      : this.#notBeforeMs;
  }

  /** Whether a checkpoint is due or requested. */
  #isNeeded(): boolean {
    const { context, applier, snapshotRequests } = this.#parts;
    const { entriesSinceCheckpoint, bytesSinceCheckpoint, composite } = applier;
    if (this.#isRequested || this.held.frozen !== null) return true;
    if (entriesSinceCheckpoint === 0) return false;
    // A checkpoint of a cold replica writes little more than its changes.
    const snapshotBytes = composite.rows?.isWhole === false ? 0 : context.snapshots.bytes(context.group);
    return (
      isCheckpointDue(entriesSinceCheckpoint, bytesSinceCheckpoint, snapshotBytes, context.limits) ||
      snapshotRequests.needsCheckpoint(composite.revision)
    );
  }

  /** Starts a checkpoint if one is needed. */
  turn(nowMs: number): void {
    const { context } = this.#parts;
    const { checkpointQueue, group } = context;
    if (this.held.frozen !== null && !this.#isSaving) this.#dropIfCovered(this.held.frozen);
    const head = nowMs >= this.#startMs ? (this.held.frozen?.head ?? this.#createHead()) : null;
    if (head === null) return this.stopWaiting();
    if (!checkpointQueue.enter(group)) return;
    this.#isSaving = true;
    const state = this.held.frozen ?? this.#begin(head, true);
    this.held.frozen = null;
    this.#write(state, (error) => this.#parts.inbox.add(() => this.#handleSaved(head, error)));
  }

  /** Makes the present state the next checkpoint, and returns its slot; null if that is not possible now. */
  freeze(): number | null {
    const head = this.held.frozen === null && !this.isInstalling ? this.#createHead() : null;
    if (head !== null) this.held.add(this.#begin(head));
    return head?.slot ?? null;
  }

  /** A checkpoint of the same slot, or a snapshot from a peer, may have come first. */
  #dropIfCovered({ head, image }: CapturedState): void {
    if ((this.#parts.context.snapshots.latest(head.group)?.slot ?? 0) < head.slot) return;
    image.release();
    this.held.frozen = null;
    this.held.settle(head.slot);
  }

  /** @param isAlone - see `StoredRows.capture`. */
  #begin(head: SnapshotHead, isAlone: boolean = false): CapturedState {
    const { context, applier } = this.#parts;
    this.#isRequested = false;
    applier.entriesSinceCheckpoint = 0;
    applier.bytesSinceCheckpoint = 0;
    applier.msSinceCheckpoint = 0;
    context.observer?.checkpointing(head, applier.composite);
    return this.#capture(head, isAlone);
  }

  #capture(head: SnapshotHead, isAlone: boolean = false): CapturedState {
    const { composite } = this.#parts.applier;
    const rows = composite.rows ? this.#parts.storedRows.capture(isAlone) : null;
    return { head, image: rows ?? composite.image(), formats: composite.describeFormats() };
  }

  /** Lets other groups take their checkpoints, if this one was waiting to begin its own. */
  stopWaiting(): void {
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
    this.#abortAtMs = this.#parts.context.clock.nowMs() + msMax;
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
    const savedTo = context.snapshots.latest(context.group)?.slot ?? 0;
    const head = this.#isWorthSaving(applier.appliedTo - savedTo) && !this.#isInstalling ? this.#createHead() : null;
    if (head === null) return done();
    this.#write(this.#capture(head), (error) => {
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

  #write({ head, image, formats }: CapturedState, done: (error: QuorateError | null) => void): void {
    const { context } = this.#parts;
    const check = (): void => {
      if (context.clock.nowMs() >= this.#abortAtMs) throw checkpointAborted(context.group);
    };
    const abortableImage =
      "imageFor" in image ? image.imageFor(this.#abortAtMs < Infinity, check) : abortable(image, check);
    this.writingTo = head.slot;
    context.snapshots.checkpoint(head, abortableImage, (error) => {
      this.writingTo = null;
      context.checkpointQueue.leave(context.group);
      if (error === null) this.#savedFormats = formats;
      this.held.settle(head.slot);
      const onWritten = this.#onWritten;
      // Any function made here would keep `image` alive, and with it the state that was saved.
      this.#onWritten = null;
      done(error);
      onWritten?.();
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
    readState(context, applier.composite, (error, read, image) => {
      inbox.add(() => {
        this.#isInstalling = false;
        // If the read failed, the file is damaged or was replaced. The peer will offer its
        // snapshot again.
        if (error !== null || read === null) counters.add("snapshot-unreadable");
        else if (read.slot > applier.appliedTo) this.#replaceState(read, image);
        this.#installNext();
      });
    });
  }

  #replaceState(head: SnapshotHead, image: ImageReader): void {
    const { context, engine, applier, membershipHistory, watches, counters, fail } = this.#parts;
    let composite: Composite;
    try {
      composite = image.end();
    } catch (thrown) {
      if (image.files?.failure) return context.snapshots.reportDamaged(head, image.files.failure);
      return fail(unreadableImage(context.group, head.slot, thrown));
    }
    applier.replace(composite, head.slot, head.orderState);
    if (composite.rows) this.#parts.storedRows.stateReplaced(image.files);
    membershipHistory.add(head.membership);
    this.#membersSlot = Math.max(this.#membersSlot, head.membership.slot);
    context.retention.snapshotInstalled(head.slot, head.membership);
    engine.installed(head.slot, head.membership);
    // The engine may know later slots to be chosen. It then ignores `installed`.
    engine.applied(head.slot);
    this.restoredTo = head.slot;
    this.savedTo = head.slot;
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
      this.savedTo = Math.max(this.savedTo, head.slot);
      engine.checkpointed(head.slot);
      context.observer?.checkpointed(head);
      this.#parts.onSaved(head.slot);
      return counters.add("checkpoints");
    }
    snapshotRequests.refuseAll(error);
    if (applier.composite.rows) this.#parts.storedRows.checkpointFailed(error);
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
    const { context, applier, membershipHistory } = this.#parts;
    const { appliedTo, composite, orderState } = applier;
    const membership = membershipHistory.membershipAt(appliedTo);
    // A membership change was applied, but the engine has not recorded the new membership yet.
    if (membership.slot < this.#membersSlot || this.#parts.isSuspect()) return null;
    const { revision, digest } = composite;
    return { group: context.group, slot: appliedTo, membership, orderState, revision, digest };
  }
}

function abortable(image: Image, check: () => void): Image {
  return {
    next: (bytesMax) => {
      check();
      return image.next(bytesMax);
    },
    release: () => image.release(),
  };
}
