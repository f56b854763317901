/**
 * Ties the state of a replica to its files. A snapshot is both the checkpoint of the state, and an LSM tree with the rows
 * that are not in memory. The state is _cold_ while there are such rows.
 *
 * 1. `restore` reads the newest snapshot into a new state. The rows of a large one stay on disk.
 * 2. `open` or `use` makes that the replica's state, and pins the files from which it reads.
 * 3. `capture` freezes the changed rows, and `save` merges them with the newest files. The state then reads from the result.
 * 4. If a file is damaged, a state with all rows in memory detaches from its files. A cold one needs a repair.
 *
 * Invariants:
 * - The files from which the state reads are pinned, and no pinned file is removed (asserted in `Snapshots`).
 * - A state without files has all its rows in memory.
 * - Changed rows are saved only on top of the files to which they belong. Otherwise the checkpoint fails.
 * - A capture is saved or released only once.
 */
import { type Clock, Knob, QuorateError } from "@quorate/base";
import type { Composite, Image, LogRows } from "@quorate/machine";
import { must } from "@quorate/paxos";
import type { Done } from "../disk/disk.ts";
import { unreadableImage } from "../errors.ts";
import type { SnapshotHead } from "../wal/group-log.ts";
import { BackupPins } from "./backup-pins.ts";
import type { BlockReader } from "./block-reader.ts";
import { findDamage } from "./damage.ts";
import { DeadData, historyBytesOf, NO_SPACE_USE, type SpaceUse } from "./dead-data.ts";
import { ImageReader } from "./image-reader.ts";
import { Prefetcher } from "./prefetcher.ts";
import { Reading } from "./reading.ts";
import type { Pin, Snapshot } from "./snapshot-chain.ts";
import { SnapshotRows } from "./snapshot-rows.ts";
import type { CheckpointImage, Donors, MergeOptions, SnapshotBytes, Snapshots } from "./snapshots.ts";

/** A snapshot up to this size is restored with all its rows, which takes fewer reads than loading them later. */
const SMALL_BYTES_MAX = new Knob("rows.smallBytesMax", 64 << 10);

/** What the stores of all groups of a node share. */
export interface NodeStore {
  readonly snapshots: Snapshots;
  readonly blocks: BlockReader;
  readonly clock: Clock;
}

/** Learns that files of the state are damaged (rule 58). Both may be called within a step. */
export interface DamageListener {
  /** Some of their rows are not in memory. With `OVERLOADED`, the files are intact, but a read could not wait. */
  onLost(error: QuorateError): void;
  /** Memory has all rows, so the next checkpoint can replace the files. */
  onDetached(): void;
}

/** A state, and the files from which it reads the rows that it lacks. */
export interface StoredState {
  readonly composite: Composite;
  readonly files?: SnapshotRows | null | undefined;
}

/** A state that was read from a snapshot. Call `release` after `GroupStore.use`, or in its place. */
export interface Restored extends StoredState, Pin {
  readonly kind: "restored";
  readonly head: SnapshotHead;
}

/**
 * - `none`: the group has no snapshot.
 * - `damaged`: the store no longer offers this snapshot.
 * - `failed`: the disk has failed in another way, which may pass.
 * - `refused`: the bytes are intact, but the machines cannot read them. No other copy would help.
 */
export type RestoreOutcome =
  | Restored
  | { readonly kind: "none" }
  | { readonly kind: "damaged" | "failed" | "refused"; readonly head: SnapshotHead; readonly error: QuorateError };

export interface SaveOptions extends MergeOptions {
  /** Called before each write. Throws to abort. */
  readonly check: () => void;
  readonly givesWay?: CheckpointImage["givesWay"];
}

/** A frozen state. Later steps do not change it. Call exactly one of its methods. */
export interface Capture {
  readonly head: SnapshotHead;
  /** Makes it a durable snapshot. After an error, nothing has changed. */
  save(options: SaveOptions, done: Done): void;
  release(): void;
}

export class GroupStore {
  readonly backups: BackupPins;
  readonly prefetcher: Prefetcher = new Prefetcher(this);
  /** The last slot of a snapshot that this store has read or written. Later damage does not lower it. */
  durableTo = 0;
  readonly #group: number;
  readonly #node: NodeStore;
  readonly #deadData = new DeadData();
  #composite: Composite | null = null;
  /** The snapshot that the tables read from. It need not be the newest: that may have come from a peer. */
  #files: SnapshotRows | null = null;
  #pin: Pin | undefined;
  /** The weight of the state in the newest snapshot. */
  #savedWeight = 0;
  /** Null unless a replica runs. */
  #listener: DamageListener | null = null;

  constructor(group: number, node: NodeStore) {
    this.#group = group;
    this.#node = node;
    this.backups = new BackupPins(group, node.snapshots, node.clock);
  }

  /** That of the newest snapshot; null if there is none. */
  get head(): SnapshotHead | null {
    return this.#node.snapshots.latest(this.#group);
  }

  /** The size of the newest snapshot. */
  get bytes(): number {
    return this.#node.snapshots.fileBytes(this.#group);
  }

  /** How many bytes a checkpoint would write again. That of a cold state writes little more than its changes. */
  get checkpointCost(): number {
    return this.isCold ? 0 : this.bytes;
  }

  /** No step may be running, or have torn the state. */
  get spaceUse(): SpaceUse {
    const snapshot = this.#node.snapshots.newest(this.#group);
    if (snapshot?.hasRows !== true || this.rows === null) return NO_SPACE_USE;
    return this.#deadData.measure(this.#composite!, snapshot);
  }

  /** Roughly how much the state has grown since its newest snapshot. No step may be running, or have torn the state. */
  get unsavedBytes(): number {
    const composite = this.#composite!;
    if (this.rows === null) return weightOf(composite) - this.#savedWeight;
    return this.#deadData.measureGrowth(composite, this.#node.snapshots.newest(this.#group));
  }

  /** Roughly how much of the newest snapshot is history, or has been deleted. No step may be running, or have torn the state. */
  get droppableBytes(): number {
    return Math.max(0, historyBytesOf(this.#composite!) - this.unsavedBytes);
  }

  /** See `Snapshots.refusedBytes`. */
  refusedBytes(appliedTo: number): number {
    return this.#node.snapshots.refusedBytes(this.#group, appliedTo);
  }

  /** The tables of the state; null if it stays in memory. */
  get rows(): LogRows | null {
    return this.#node.blocks.canReadNow ? (this.#composite?.rows ?? null) : null;
  }

  get isCold(): boolean {
    return this.#files !== null && this.#composite!.rows?.isWhole === false;
  }

  /** The most bytes of blocks that one batch or query may hold. */
  get heldBytesMax(): number {
    return this.#node.blocks.heldBytesMax;
  }

  // ── the state ──

  /**
   * Reads the newest snapshot into a new state, without its rows if these can stay on disk. This is the way to a state
   * for a start, for a snapshot from a peer, and for a rebuild.
   *
   * @param like - any state of the group. It is not changed.
   */
  restore(like: Composite, done: (outcome: RestoreOutcome) => void): void {
    this.#restore(like, SMALL_BYTES_MAX.value, done);
  }

  #restore(like: Composite, wholeBytesMax: number, done: (outcome: RestoreOutcome) => void): void {
    const { snapshots, blocks } = this.#node;
    const snapshot = snapshots.newest(this.#group);
    if (snapshot === null) return snapshots.check(this.#group, () => done({ kind: "none" }));
    const { head } = snapshot;
    const mayLeaveRows = like.restoreOver !== undefined && blocks.canReadNow && snapshot.hasRows;
    const leavesRows = mayLeaveRows && snapshot.bytes > wholeBytesMax;
    const files = leavesRows ? new SnapshotRows(snapshot, blocks) : null;
    // A rebuild replays the log over these files, while a newer snapshot may arrive.
    const pin = files?.snapshot.pin("restore");
    const release = (): void => pin?.release();
    const fail = (kind: "damaged" | "failed" | "refused", error: QuorateError): void => {
      release();
      if (kind === "damaged") snapshots.reportDamaged(head, error);
      done({ kind, head, error });
    };
    const image = new ImageReader(files === null ? like.restore() : like.restoreOver!(files));
    const onRead = (error: QuorateError | null): void => {
      // Only a replica that runs can mend its rows, and lend the others to its peers.
      if (error?.code === "LOG_CORRUPT" && mayLeaveRows && !leavesRows) return this.#restore(like, 0, done);
      if (error !== null) return fail(error.code === "LOG_CORRUPT" ? "damaged" : "failed", error);
      let composite: Composite;
      try {
        composite = image.end();
      } catch (thrown) {
        // The machines read some rows as they end, and must not be blamed for the disk.
        if (files?.failure) return fail(files.failure.code === "OVERLOADED" ? "failed" : "damaged", files.failure);
        return fail("refused", unreadableImage(this.#group, head.slot, thrown));
      }
      this.durableTo = Math.max(this.durableTo, head.slot);
      this.#deadData.calibrate(composite)(snapshot);
      this.#savedWeight = weightOf(composite);
      done({ kind: "restored", head, composite, files, release });
    };
    snapshots.read(this.#group, (chunk) => image.push(chunk), onRead, leavesRows);
  }

  /** Must be called when a replica starts with `state`. */
  open({ composite, files = null }: StoredState, listener: DamageListener): void {
    this.#listener = listener;
    this.#composite = composite;
    this.#readFrom(files);
  }

  /** Must be called when another state replaces that of the replica. */
  use({ composite, files = null }: StoredState): void {
    this.#composite = composite;
    this.#readFrom(files);
    this.prefetcher.reset();
    // The files of the old state may be damaged, and the next checkpoint may be far off.
    if (composite.rows) this.#node.snapshots.removeOlder(() => undefined);
  }

  /** Frees the blocks, the descriptors and the pins of backups. The files of the state stay, for a last checkpoint. */
  close(): void {
    this.#listener = null;
    this.backups.close();
    this.#files?.forgetBlocks();
  }

  #readFrom(files: SnapshotRows | null): void {
    must(files !== null || this.#composite!.rows?.isWhole !== false, "a state without files has all rows in memory");
    this.#files?.forgetBlocks(files);
    this.#files = files;
    if (files !== null) files.onFailure = (error) => this.reportDamage(files.snapshot, error);
    this.#pin?.release();
    this.#pin = files?.snapshot.pin("state");
  }

  // ── checkpoints ──

  /**
   * Freezes the state, which must be that after `head.slot`.
   *
   * @param mayDetach - see `LogRows.capture`. No earlier capture may be waiting for its checkpoint.
   */
  capture(head: SnapshotHead, mayDetach: boolean = false): Capture {
    const { rows } = this;
    const { image, imageFor } = rows === null ? captureImage(this.#composite!) : this.#captureRows(rows, mayDetach);
    const weight = weightOf(this.#composite!);
    let isUsed = false;
    const markUsed = (): void => {
      must(!isUsed, "a capture is saved or released only once");
      isUsed = true;
    };
    return {
      head,
      save: (options, done) => {
        markUsed();
        this.#node.snapshots.write(head, imageFor(options), (error) => {
          if (error === null) {
            this.durableTo = Math.max(this.durableTo, head.slot);
            this.#savedWeight = weight;
          }
          done(error, undefined);
          this.backups.settle(head.slot);
        });
      },
      release: () => {
        markUsed();
        image.release();
        this.backups.settle(head.slot);
      },
    };
  }

  #captureRows(rows: LogRows, mayDetach: boolean): Frozen {
    const capture = rows.capture(mayDetach);
    const { image, tables, isComplete } = capture;
    if (isComplete && this.#files !== null) this.#readFrom(null);
    const isCurrent = (): boolean => this.rows === rows && capture.isCurrent();
    const calibrate = this.#deadData.calibrate(this.#composite!);
    const onSaved = (snapshot: Snapshot): void => {
      calibrate(snapshot);
      if (!isCurrent()) return;
      const files = new SnapshotRows(snapshot, this.#node.blocks);
      if (capture.onSaved(files)) this.#readFrom(files);
    };
    const imageFor = ({ check, givesWay, ...options }: SaveOptions): CheckpointImage => {
      // An earlier checkpoint may have ended since the capture. The changes since its start include those since its end.
      const base = isCurrent() ? (this.#files?.snapshot ?? null) : null;
      const checkBase = (): void => {
        // The changes alone are no state, and the files that they belong to were found damaged, or replaced.
        if (!isCurrent() && (base !== null || !isComplete)) throw stateReplaced(this.#group);
        check();
      };
      return { ...image, check: checkBase, givesWay, rows: { ...options, tables, base, onSaved } };
    };
    return { image, imageFor };
  }

  /** Must be called with the error of a checkpoint, which may have found damage in the files that it merged. */
  checkpointFailed(error: QuorateError): void {
    if (this.#files !== null && findDamage(error) !== null) this.reportDamage(this.#files.snapshot, error);
  }

  // ── reads ──

  /** @param isOptional - see `Reading.isOptional`. */
  createReading(onReady: () => void, isOptional: boolean = false): Reading {
    return new Reading(isOptional, {
      onReady,
      onUnreadable: (part, error) => this.#files?.reportUnreadable(part, error),
    });
  }

  /** Runs `work`. If that misses a block, it may throw `ROWS_MISSING`, and `reading` says when to try again. */
  attempt<T>(reading: Reading, work: () => T): T {
    return this.#files === null ? work() : this.#files.run(reading, work);
  }

  runStep(prefetch: Reading, step: () => void): void {
    if (this.#files === null) step();
    else this.#files.runStep(prefetch, step);
  }

  /** Loads some more rows of a cold state. */
  load(): void {
    if (this.prefetcher.load()) this.#files?.forgetBlocks();
  }

  // ── damage ──

  /** Reads every byte of the newest snapshot. */
  check(done: (error: QuorateError | null) => void): void {
    this.#node.snapshots.check(this.#group, done);
  }

  /** Checks the newest snapshot, and handles the damage that it finds. `done` may run at once. */
  scrub(done: () => void): void {
    const snapshot = this.#node.snapshots.newest(this.#group);
    if (snapshot === null) return done();
    this.check((error) => {
      done();
      if (snapshot.isReplaced) return;
      if (error !== null && error.code !== "OVERLOADED" && this.#listener !== null) this.reportDamage(snapshot, error);
    });
  }

  /** Reads a part of the files of a snapshot for a peer that mends its own. The next parts may follow. */
  lend(slot: number, position: number, bytesMax: number, done: Done<SnapshotBytes | null>): void {
    this.backups.holdForNextPart(slot);
    this.#node.snapshots.readBytes(this.#group, slot, position, bytesMax, done);
  }

  /** Mends the newest snapshot, which must have rows. The state cannot read its files afterwards, and must be rebuilt. */
  mend(donors: Donors, done: Done): void {
    const { snapshots } = this.#node;
    const onReplaced = (): void => {
      if (this.#files === null) return;
      // Reads that are on their way fail, and must not blame the new file.
      this.#files.onFailure = () => undefined;
      this.#files.forgetBlocks();
    };
    snapshots.mend(snapshots.newest(this.#group)!, donors, onReplaced, done);
  }

  /** Whether the state reads from the newest snapshot. */
  get isOnNewest(): boolean {
    return this.#files !== null && this.#files.snapshot.head.slot === this.head?.slot;
  }

  /** Handles damage in any file of `snapshot` (rule 58). */
  reportDamage(snapshot: Snapshot, error: QuorateError): void {
    if (error.code === "OVERLOADED") return this.#listener?.onLost(error);
    const own = this.#files?.snapshot;
    const isOwn = own === snapshot || own?.hasFile(findDamage(error)?.file) === true;
    const isLost = isOwn && this.isCold;
    // This must come first: the folder gives up no file that the state has pinned.
    if (isOwn && !isLost) {
      this.rows!.detach();
      this.#readFrom(null);
    }
    this.#node.snapshots.reportDamaged(snapshot.head, error);
    if (isLost) this.#listener?.onLost(error);
    else this.#listener?.onDetached();
  }
}

interface Frozen {
  readonly image: Image;
  imageFor(options: SaveOptions): CheckpointImage;
}

function weightOf(composite: Composite): number {
  return (composite.weighReducers?.() ?? 0) + historyBytesOf(composite);
}

function captureImage(composite: Composite): Frozen {
  const image = composite.image();
  const next = (bytesMax: number): Uint8Array | null => image.next(bytesMax);
  return { image, imageFor: ({ check, givesWay }) => ({ next, release: () => image.release(), check, givesWay }) };
}

function stateReplaced(group: number): QuorateError {
  return new QuorateError("TOO_STALE", `the state of group ${group} was repaired during its checkpoint`, {
    outcome: "not-applied",
  });
}
