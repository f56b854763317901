import { type Clock, crc32c, type QuorateError } from "@quorate/base";
import type { Done } from "../disk/disk.ts";
import { SendWindow, SNAPSHOT_WINDOW } from "../transport/send-window.ts";
import type { SnapshotChunk, SnapshotWanted } from "../transport/transport.ts";
import type { BackupReader } from "../store/backup-reader.ts";
import { ChunkQueue } from "./chunk-queue.ts";
import { ChunkSize } from "./chunk-size.ts";
import type { SnapshotLimits } from "../store/limits.ts";
import type { Pin } from "../store/snapshot-chain.ts";
import type { SnapshotBytes, Snapshots } from "../store/snapshots.ts";

/** Options of {@link createSnapshotSender}. */
export interface SnapshotSenderOptions {
  readonly snapshots: Snapshots;
  readonly clock: Clock;
  readonly limits: SnapshotLimits;
  /** Sends a message to a peer. The message may be lost; the receiver repeats its request. */
  readonly send: (group: number, to: number, message: SnapshotChunk) => void;
  /** Returns how many bytes wait to be sent to `node`. */
  readonly queuedBytes: (node: number) => number;
  /** Called when the snapshot of `slot` is unreadable or damaged. A new snapshot must replace it. */
  readonly onUnreadable: (group: number, slot: number, error: QuorateError) => void;
}

/** Sends snapshots to peers, who may have several chunks in flight, and to clients, one chunk per request. */
export interface SnapshotSender {
  /**
   * Offers the group's newest snapshot to a peer by sending a chunk without bytes. A peer that
   * needs the snapshot then requests it. Does nothing while a transfer to this peer is active.
   */
  offer(group: number, to: number): void;
  /**
   * Handles a peer's request for the next chunk. If the peer reports that the whole snapshot has
   * arrived with damage, checks the file of this node, and offers the newest snapshot again.
   */
  sendRequestedChunk(group: number, from: number, message: SnapshotWanted): void;
  /**
   * Reads the chunk at `position` for a client, always in format 1. The result is `null` if the snapshot of `slot` was
   * removed, or has no bytes from `position` on.
   *
   * Each call keeps the snapshot for another `giveUpMs`, even if a newer one arrives. Once a client
   * has read the last chunk, the snapshot may be removed.
   */
  readPart(group: number, slot: number, position: number, done: Done<SnapshotChunk | null>): void;
  /** Ends all transfers. */
  close(): void;
}

interface Transfer {
  readonly slot: number;
  readonly pin: Pin | undefined;
  /** The first paces a peer, the second a client. */
  readonly window: SendWindow;
  readonly chunkSize: ChunkSize;
  /** The size of the snapshot; null before the first chunk. */
  bytesTotal: number | null;
  /**
   * When the last request arrived or the last chunk was sent. If only requests counted, a transfer
   * would look abandoned after a delayed chunk, and the offer of a newer snapshot would end it.
   */
  activeMs: number;
  /**
   * Whether a chunk is being read, or waits because of the rate limit or a slow link. Also true while
   * the file is being checked.
   */
  isBusy: boolean;
  /** One for each client that downloads the snapshot. The one that was used last is last. */
  backups: readonly BackupReader[];
}

/** More clients that download the same snapshot make the node read it repeatedly. */
const BACKUPS_MAX = 4;

const NO_BYTES = new Uint8Array(0);

/** Creates a sender for all groups of a process. All its transfers share one rate limit. */
export function createSnapshotSender(options: SnapshotSenderOptions): SnapshotSender {
  return new ChunkSender(options);
}

class ChunkSender implements SnapshotSender {
  readonly #options: SnapshotSenderOptions;
  readonly #transfers = new Map<string, Transfer>();
  readonly #readyChunks: ChunkQueue;
  /** Earliest time at which the next chunk may be sent. */
  #nextSendMs = 0;
  /** Null while there are no transfers. */
  #cancelSweep: (() => void) | null = null;
  #isClosed = false;

  constructor(options: SnapshotSenderOptions) {
    this.#options = options;
    const { clock, limits, queuedBytes } = options;
    this.#readyChunks = new ChunkQueue({ clock, queuedBytesMax: limits.sendQueuedBytesMax, queuedBytes });
  }

  offer(group: number, to: number): void {
    const { snapshots, clock, limits, send } = this.#options;
    this.#endIdleTransfers();
    const head = snapshots.latest(group);
    const transfer = this.#transfers.get(transferName(group, to));
    if (this.#isClosed || head === null) return;
    // The offer of a newer snapshot restarts the transfer, so a peer that is only slow to answer must not get one.
    const quietMs = 2 * Math.max(limits.retryMs, transfer?.window.roundMs ?? 0);
    if (transfer !== undefined && (transfer.isBusy || clock.nowMs() - transfer.activeMs < quietMs)) return;
    const bytesTotal = snapshots.fileBytes(group);
    send(group, to, { kind: "snapshot-chunk", slot: head.slot, position: 0, bytesTotal, checksum: 0, bytes: NO_BYTES });
  }

  sendRequestedChunk(group: number, from: number, message: SnapshotWanted): void {
    this.#endIdleTransfers();
    if (this.#isClosed) return;
    const transfer = this.#startOrContinueTransfer(group, transferName(group, from), message.slot);
    const { snapshots } = this.#options;
    const isNewest = snapshots.latest(group)?.slot === message.slot;
    // The newest snapshot may build on the files of an older one.
    if (message.position === (isNewest ? snapshots.fileBytes(group) : transfer.bytesTotal)) {
      if (transfer.isBusy) return;
      transfer.isBusy = true;
      return snapshots.check(group, (error) => this.#stop(group, from, transfer, error));
    }
    transfer.window.onRequest(message.position, transfer.activeMs);
    this.#sendNextChunk(group, from, transfer);
  }

  #sendNextChunk(group: number, to: number, transfer: Transfer): void {
    const { snapshots, clock, limits } = this.#options;
    const { slot, window } = transfer;
    const { position } = window;
    if (transfer.isBusy || !window.hasRoom || position === transfer.bytesTotal) return;
    transfer.isBusy = true;
    const send = this.#paced(slot, position, (error, chunk) => {
      if (this.#isClosed) return;
      if (error !== null || chunk === null) return this.#stop(group, to, transfer, error);
      this.#readyChunks.add(to, chunk.bytes.length, () => {
        transfer.isBusy = false;
        transfer.bytesTotal = chunk.bytesTotal;
        transfer.activeMs = clock.nowMs();
        // The peer may have requested another position meanwhile.
        if (window.position === position) {
          window.onSent(position + chunk.bytes.length, chunk.bytes.length, transfer.activeMs);
          this.#options.send(group, to, chunk);
        }
        if (this.#transfers.get(transferName(group, to)) === transfer) this.#sendNextChunk(group, to, transfer);
      });
    });
    snapshots.readBytes(group, slot, position, limits.chunkBytes, send);
  }

  readPart(group: number, slot: number, position: number, done: Done<SnapshotChunk | null>): void {
    const name = `${group}/slot ${slot}`;
    this.#endIdleTransfers();
    const { snapshots, clock, onUnreadable } = this.#options;
    const transfer = this.#startOrContinueTransfer(group, name, slot);
    const { chunkSize, backups } = transfer;
    chunkSize.onRequest(position, transfer.activeMs);
    const answer = this.#paced(slot, position, (error, chunk) => {
      if (chunk === null || position + chunk.bytes.length >= chunk.bytesTotal) this.#end(name);
      else chunkSize.onSent(position + chunk.bytes.length, clock.nowMs());
      if (error?.code === "LOG_CORRUPT" && !this.#isClosed) onUnreadable(group, slot, error);
      done(error, chunk);
    });
    const backup = backups.find((each) => each.isAt(position)) ?? snapshots.openBackup(group, slot);
    if (backup === null) return void clock.after(0, () => answer(null, null));
    transfer.backups = [...backups.filter((each) => each !== backup), backup].slice(-BACKUPS_MAX);
    backup.read(position, chunkSize.bytes, (error, bytes) => answer(error, { bytes, bytesTotal: backup.bytesTotal }));
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelSweep?.();
    this.#readyChunks.clear();
    for (const name of this.#transfers.keys()) this.#end(name);
  }

  /**
   * Ends a transfer to a peer that cannot continue. If the snapshot is unreadable, reports this.
   * Otherwise offers the newest snapshot.
   */
  #stop(group: number, to: number, transfer: Transfer, error: QuorateError | null): void {
    if (this.#isClosed) return;
    const name = transferName(group, to);
    // The peer may have requested another snapshot meanwhile.
    if (this.#transfers.get(name) === transfer) this.#end(name);
    if (error?.code === "LOG_CORRUPT") this.#options.onUnreadable(group, transfer.slot, error);
    if (error === null) this.offer(group, to);
  }

  /**
   * Returns the callback for the read of a chunk, which delays it as the rate limit demands. The result is `null` if
   * the snapshot is gone, or has no bytes from `position` on.
   */
  #paced(slot: number, position: number, done: Done<SnapshotChunk | null>): Done<SnapshotBytes | null> {
    const { clock, limits } = this.#options;
    return (error, found) => {
      if (error !== null || found === null || found.bytes.length === 0) return done(error, null);
      const { bytes, bytesTotal } = found;
      const nowMs = clock.nowMs();
      const waitMs = Math.max(0, this.#nextSendMs - nowMs);
      this.#nextSendMs = Math.max(nowMs, this.#nextSendMs) + (bytes.length * 1_000) / limits.sendBytesPerSecond;
      clock.after(waitMs, () => {
        done(null, { kind: "snapshot-chunk", slot, position, bytesTotal, checksum: crc32c(bytes), bytes });
      });
    };
  }

  #startOrContinueTransfer(group: number, name: string, slot: number): Transfer {
    const nowMs = this.#options.clock.nowMs();
    const existing = this.#transfers.get(name);
    if (existing?.slot === slot) {
      existing.activeMs = nowMs;
      return existing;
    }
    this.#end(name);
    const transfer: Transfer = {
      slot,
      pin: this.#options.snapshots.pin(group, slot, "transfer"),
      window: new SendWindow(SNAPSHOT_WINDOW),
      chunkSize: new ChunkSize(this.#options.limits.chunkBytes),
      bytesTotal: null,
      activeMs: nowMs,
      isBusy: false,
      backups: [],
    };
    this.#transfers.set(name, transfer);
    this.#scheduleSweep();
    return transfer;
  }

  /** A receiver does not say that it has finished, so only the time frees the files of its transfer. */
  #scheduleSweep(): void {
    if (this.#cancelSweep !== null || this.#transfers.size === 0) return;
    this.#cancelSweep = this.#options.clock.after(this.#options.limits.giveUpMs, () => {
      this.#cancelSweep = null;
      this.#endIdleTransfers();
      this.#scheduleSweep();
    });
  }

  #endIdleTransfers(): void {
    const idleIfBeforeMs = this.#options.clock.nowMs() - this.#options.limits.giveUpMs;
    for (const [name, { isBusy, activeMs }] of this.#transfers)
      if (!isBusy && activeMs < idleIfBeforeMs) this.#end(name);
  }

  #end(name: string): void {
    this.#transfers.get(name)?.pin?.release();
    this.#transfers.delete(name);
  }
}

function transferName(group: number, to: number): string {
  return `${group}/${to}`;
}
