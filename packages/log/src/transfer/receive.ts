import { type Clock, crc32c, type QuorateError } from "@quorate/base";
import type { DiskFile } from "../disk/disk.ts";
import { PIECES_MAX } from "../transport/send-window.ts";
import type { SnapshotChunk, SnapshotWanted } from "../transport/transport.ts";
import type { SnapshotHead } from "../wal/group-log.ts";
import type { SnapshotLimits } from "../store/limits.ts";
import { snapshotPath } from "../format/snapshot-format.ts";
import type { Snapshots } from "../store/snapshots.ts";

/** Suffix of the name of a file that is being received from a peer. */
export const PARTIAL_SUFFIX = ".part";

/**
 * A node receives at most this many snapshots at a time, so that its groups return one after another
 * instead of all at the end. Snapshots of a single chunk never wait.
 */
const TRANSFERS_MAX = 4;
/** After so many requests without an answer, a transfer gives way to the newer snapshot of another peer. */
const UNANSWERED_MAX = 3;

/** Options of {@link createSnapshotReceiver}. */
export interface SnapshotReceiverOptions {
  readonly snapshots: Snapshots;
  readonly clock: Clock;
  readonly limits: SnapshotLimits;
  readonly send: (group: number, to: number, message: SnapshotWanted) => void;
  /**
   * Called when a snapshot is complete, checked and durable on this disk. The running state
   * machines still have their old state. The callback must read the snapshot, replace the state
   * machines, trim the log, and notify the engine.
   */
  readonly onReceived: (group: number, head: SnapshotHead) => void;
}

/** How much of a snapshot has arrived from a peer. */
export interface SnapshotProgress {
  readonly group: number;
  /** The last slot that the snapshot covers. */
  readonly slot: number;
  readonly receivedBytes: number;
  /** Size of the whole snapshot. */
  readonly totalBytes: number;
}

/** Receives snapshots from peers and stores them as files of this node. */
export interface SnapshotReceiver {
  /**
   * Handles a chunk from a peer. Ignores it unless its snapshot covers slots above `appliedTo`, the
   * last slot that this node has applied. So an old snapshot never replaces newer state.
   */
  receiveChunk(group: number, from: number, message: SnapshotChunk, appliedTo: number): void;
  /** Returns the slot of the snapshot that the group is receiving. 0 means none. */
  incomingSlot(group: number): number;
  /**
   * Whether the group is receiving a snapshot. False if the transfer has made no progress for
   * `giveUpMs`. It then continues only if a peer offers a snapshot again.
   */
  isReceiving(group: number): boolean;
  /** Whether a snapshot may still be completed without another chunk from a peer. */
  readonly isWriting: boolean;
  /**
   * Aborts the transfer for a group, and deletes what has arrived. `done` runs once no file of the
   * group is used any more. A snapshot that was just completed stays.
   */
  abort(group: number, done: () => void): void;
  /** Returns how much of each snapshot has arrived. Complete snapshots are not in the list. */
  progress(): readonly SnapshotProgress[];
  /**
   * Returns how long ago a snapshot last did not fit on the disk, in milliseconds; `Infinity` if all
   * have fit.
   */
  noSpaceAgeMs(): number;
  /** Ends all transfers. `done` runs once no file is used any more. */
  close(done: () => void): void;
}

interface IncomingSnapshot {
  readonly group: number;
  readonly slot: number;
  readonly bytesTotal: number;
  /** The peer that sent the last chunk. */
  from: number;
  /** Everything before this offset is written. */
  position: number;
  file: DiskFile | null;
  /** Bytes of the file that come from the space reserved for checkpoints. */
  reservedBytes: number;
  /** Whether the file is being created, written or checked. */
  isBusy: boolean;
  /** The chunks that have arrived while another one was written. Null unless that is so. */
  early: { readonly from: number; readonly chunk: SnapshotChunk }[] | null;
  /** When the last chunk was written, or the transfer began. */
  progressMs: number;
  /** How long to wait for a chunk before its request is repeated. */
  retryMs: number;
  cancelRetry: () => void;
  /** If the transfer must be aborted: called once it has ended. Otherwise `null`. */
  onAborted: (() => void) | null;
}

/** Creates a receiver for all groups of a process. */
export function createSnapshotReceiver(options: SnapshotReceiverOptions): SnapshotReceiver {
  return new Receiver(options);
}

class Receiver implements SnapshotReceiver {
  readonly #options: SnapshotReceiverOptions;
  readonly #incoming = new Map<number, IncomingSnapshot>();
  /** By group: the last offer that had to wait for other transfers. The group that waits longest is first. */
  readonly #waiting = new Map<number, Pick<IncomingSnapshot, "from" | "slot" | "bytesTotal">>();
  /** When a snapshot last did not fit on the disk. */
  #noSpaceMs = -Infinity;
  /** The groups whose last snapshot did not. */
  readonly #groupsWithoutSpace = new Set<number>();
  /** If the receiver was closed: called once all transfers have ended. Otherwise `null`. */
  #onClosed: (() => void) | null = null;

  constructor(options: SnapshotReceiverOptions) {
    this.#options = options;
  }

  receiveChunk(group: number, from: number, message: SnapshotChunk, appliedTo: number): void {
    if (this.#onClosed !== null) return;
    const { slot, bytesTotal } = message;
    const storedSlot = this.#options.snapshots.latest(group)?.slot ?? 0;
    if (slot <= appliedTo || slot <= storedSlot) return;
    let incoming = this.#incoming.get(group);
    if (incoming === undefined && bytesTotal > this.#options.limits.chunkBytes && this.#freePlaces <= 0)
      return void this.#waiting.set(group, { from, slot, bytesTotal });
    this.#waiting.delete(group);
    if (incoming === undefined || this.#mustReplace(incoming, from, message)) {
      if (incoming?.isBusy === true) return;
      incoming = this.#begin(group, from, slot, bytesTotal);
    }
    if (incoming.slot !== slot || incoming.bytesTotal !== bytesTotal) return;
    this.#take(incoming, from, message);
  }

  #take(incoming: IncomingSnapshot, from: number, chunk: SnapshotChunk): void {
    const { group, bytesTotal, early } = incoming;
    const { position, checksum, bytes } = chunk;
    if (early !== null && early.length < PIECES_MAX && position > incoming.position) early.push({ from, chunk });
    if (incoming.isBusy || position + bytes.length > bytesTotal) return;
    const isOffer = bytes.length === 0;
    if (isOffer || position !== incoming.position || crc32c(bytes) !== checksum) {
      // The timer repeats the request if the next chunk is lost. If late copies of other chunks also
      // caused requests, there would be more and more copies. Several peers may offer the same
      // snapshot, but another one must send it only if the present peer has stopped.
      const hasStopped = this.#options.clock.nowMs() - incoming.progressMs > incoming.retryMs;
      const isReplacement = isOffer && from !== incoming.from && hasStopped;
      if (this.isReceiving(group) && !isReplacement) return;
      incoming.from = from;
      return this.#requestNextChunk(incoming);
    }
    incoming.from = from;
    this.#write(incoming, bytes);
  }

  incomingSlot(group: number): number {
    return this.#incoming.get(group)?.slot ?? 0;
  }

  isReceiving(group: number): boolean {
    const incoming = this.#incoming.get(group);
    const { clock, limits } = this.#options;
    return incoming !== undefined && (incoming.isBusy || clock.nowMs() - incoming.progressMs <= limits.giveUpMs);
  }

  get isWriting(): boolean {
    return [...this.#incoming.values()].some(({ isBusy }) => isBusy);
  }

  abort(group: number, done: () => void): void {
    this.#waiting.delete(group);
    const incoming = this.#incoming.get(group);
    if (incoming === undefined) return done();
    incoming.onAborted = done;
    if (!incoming.isBusy) this.#discard(incoming, null);
  }

  progress(): readonly SnapshotProgress[] {
    return [...this.#incoming.values()].map(({ group, slot, position, bytesTotal }) => ({
      group,
      slot,
      receivedBytes: position,
      totalBytes: bytesTotal,
    }));
  }

  noSpaceAgeMs(): number {
    return this.#options.clock.nowMs() - this.#noSpaceMs;
  }

  close(done: () => void): void {
    this.#onClosed = done;
    if (this.#incoming.size === 0) return done();
    for (const incoming of this.#incoming.values()) {
      incoming.cancelRetry();
      // If an operation on the file is in progress, the file is closed after it.
      if (!incoming.isBusy) this.#closeFile(incoming);
    }
  }

  /** How many more transfers may begin. One that has stalled takes no place. */
  get #freePlaces(): number {
    return TRANSFERS_MAX - [...this.#incoming.keys()].filter((group) => this.isReceiving(group)).length;
  }

  /** Begins the transfers that have waited longest. A peer that has a newer snapshot by now offers that. */
  #beginWaiting(): void {
    for (const [group, { from, slot, bytesTotal }] of this.#waiting) {
      if (this.#freePlaces <= 0) return;
      this.#waiting.delete(group);
      if (slot > (this.#options.snapshots.latest(group)?.slot ?? 0)) this.#begin(group, from, slot, bytesTotal);
    }
  }

  /**
   * Whether the snapshot of this chunk must replace the one that is being received. That is so if
   * the same peer now sends another snapshot that is not older, or if the current transfer has
   * stalled. A newer snapshot waits less long for that, because the group may have no leader meanwhile.
   */
  #mustReplace(incoming: IncomingSnapshot, from: number, message: SnapshotChunk): boolean {
    if (message.slot === incoming.slot && message.bytesTotal === incoming.bytesTotal) return false;
    const stalledMs = this.#options.clock.nowMs() - incoming.progressMs;
    if (message.slot > incoming.slot && stalledMs > UNANSWERED_MAX * incoming.retryMs) return true;
    return stalledMs > this.#options.limits.giveUpMs || (from === incoming.from && message.slot >= incoming.slot);
  }

  #begin(group: number, from: number, slot: number, bytesTotal: number): IncomingSnapshot {
    const previous = this.#incoming.get(group);
    previous?.cancelRetry();
    const incoming: IncomingSnapshot = {
      group,
      slot,
      bytesTotal,
      from,
      position: 0,
      file: null,
      reservedBytes: 0,
      isBusy: true,
      early: null,
      progressMs: this.#options.clock.nowMs(),
      retryMs: this.#options.limits.retryMs,
      cancelRetry: () => undefined,
      onAborted: null,
    };
    this.#incoming.set(group, incoming);
    const { snapshots } = this.#options;
    const lacksSpace = this.#groupsWithoutSpace.delete(group);
    const createPartialFile = (): void => {
      const path = snapshotPath(group, slot) + PARTIAL_SUFFIX;
      snapshots.createReceived(path, { group, slot, bytesTotal }, lacksSpace, (error, file) => {
        if (error !== null) return this.#end(incoming, error);
        incoming.file = file;
        incoming.reservedBytes = file.bytes;
        this.#continue(incoming, null, () => {
          incoming.isBusy = false;
          this.#requestNextChunk(incoming);
        });
      });
    };
    if (previous === undefined) createPartialFile();
    else
      snapshots.reserve.discard(previous.file!, previous.reservedBytes, () =>
        this.#continue(incoming, null, createPartialFile),
      );
    return incoming;
  }

  /**
   * Continues a transfer after an operation on its file, unless the operation has failed, or the
   * transfer was aborted meanwhile.
   */
  #continue(incoming: IncomingSnapshot, error: QuorateError | null, next: () => void): void {
    if (this.#onClosed !== null) this.#closeFile(incoming);
    else if (error !== null || incoming.onAborted !== null) this.#discard(incoming, error);
    else next();
  }

  #requestNextChunk(incoming: IncomingSnapshot): void {
    const { clock, limits, send } = this.#options;
    incoming.cancelRetry();
    send(incoming.group, incoming.from, { kind: "snapshot-wanted", slot: incoming.slot, position: incoming.position });
    // If there has been no progress for too long, do not repeat the request. The received part is
    // kept, so the next offer of this snapshot resumes the transfer.
    if (clock.nowMs() - incoming.progressMs > limits.giveUpMs) return;
    incoming.cancelRetry = clock.after(incoming.retryMs, () => {
      if (!incoming.isBusy) this.#requestNextChunk(incoming);
    });
  }

  #write(incoming: IncomingSnapshot, bytes: Uint8Array): void {
    const early: IncomingSnapshot["early"] = [];
    incoming.isBusy = true;
    incoming.early = early;
    incoming.file!.write(incoming.position, [bytes], (error) => {
      incoming.early = null;
      this.#continue(incoming, error, () => {
        incoming.isBusy = false;
        incoming.position += bytes.length;
        const { clock, limits } = this.#options;
        const chunkMs = clock.nowMs() - incoming.progressMs;
        incoming.retryMs = Math.max(limits.retryMs, Math.min(2 * chunkMs, limits.giveUpMs / 2));
        incoming.progressMs = clock.nowMs();
        if (incoming.position === incoming.bytesTotal) return this.#finish(incoming);
        this.#requestNextChunk(incoming);
        for (const { from, chunk } of early) this.#take(incoming, from, chunk);
      });
    });
  }

  #finish(incoming: IncomingSnapshot): void {
    incoming.isBusy = true;
    incoming.cancelRetry();
    // The reserved space may be larger than the snapshot.
    incoming.file!.truncate(incoming.bytesTotal, (truncateError) => {
      this.#continue(incoming, truncateError, () => this.#adopt(incoming));
    });
  }

  #adopt(incoming: IncomingSnapshot): void {
    const { snapshots, onReceived, send } = this.#options;
    const { group, slot, file, from, bytesTotal } = incoming;
    snapshots.adopt(file!, group, slot, (error, head) => {
      const isWanted = this.#onClosed === null && incoming.onAborted === null;
      this.#end(incoming, error);
      if (!isWanted) return;
      if (error === null) onReceived(group, head);
      // Reports the damage. Otherwise, a sender with a damaged file would send it again and again.
      else if (error.code === "LOG_CORRUPT") send(group, from, { kind: "snapshot-wanted", slot, position: bytesTotal });
    });
  }

  /**
   * Discards the received file after an error, such as a full disk or a damaged file. The next
   * offer of a snapshot starts a new transfer.
   *
   * @param error - null if the transfer was aborted.
   */
  #discard(incoming: IncomingSnapshot, error: QuorateError | null): void {
    incoming.cancelRetry();
    incoming.isBusy = true;
    const { file, reservedBytes } = incoming;
    if (file === null) this.#end(incoming, error);
    else this.#options.snapshots.reserve.discard(file, reservedBytes, () => this.#end(incoming, error));
  }

  /** Closes the received file, because the node stops. The next start removes the file. */
  #closeFile(incoming: IncomingSnapshot): void {
    incoming.isBusy = true;
    if (incoming.file === null) this.#end(incoming, null);
    else incoming.file.close(() => this.#end(incoming, null));
  }

  /**
   * Forgets a transfer whose file is no longer used.
   *
   * @param error - why the transfer failed; null if it did not fail. Only a full disk is reported: if
   * the disk itself fails, the log reports that.
   */
  #end(incoming: IncomingSnapshot, error: QuorateError | null): void {
    if (error?.code === "DISK_FULL") {
      this.#noSpaceMs = this.#options.clock.nowMs();
      this.#groupsWithoutSpace.add(incoming.group);
    }
    this.#incoming.delete(incoming.group);
    incoming.onAborted?.();
    if (this.#onClosed === null) this.#beginWaiting();
    if (this.#incoming.size === 0) this.#onClosed?.();
  }
}
