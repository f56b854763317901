import assert from "node:assert/strict";
import type { SnapshotChunk, SnapshotWanted } from "../../../packages/log/src/transport/transport.ts";
import type { DiskOperation } from "../../../packages/log/src/disk/disk-fault.ts";
import { MemoryDisk } from "../../../packages/log/src/disk/memory-disk.ts";
import { createSnapshotReceiver, type SnapshotReceiver } from "../../../packages/log/src/transfer/receive.ts";
import { createSnapshotSender, type SnapshotSender } from "../../../packages/log/src/transfer/send.ts";
import { openSnapshots, type Snapshots } from "../../../packages/log/src/store/snapshots.ts";
import type { SnapshotHead } from "../../../packages/log/src/wal/group-log.ts";
import { Turns } from "../turns.ts";
import { CLUSTER } from "../wal/logs.ts";
import { head, LIMITS, TextImage } from "../store/images.ts";

/** Node 1 sends its snapshots to node 2. `lose` decides which messages are lost. */
export class TransferPair {
  readonly turns = new Turns();
  /** Called when an operation on a disk begins, and when it ends. */
  onOperation: (operation: DiskOperation, hasEnded: boolean) => void = () => undefined;
  readonly disks = [1, 2].map(() => new MemoryDisk({ runLater: (...operation) => this.#runLater(...operation) }));
  readonly from: Snapshots;
  readonly to: Snapshots;
  readonly sender: SnapshotSender;
  readonly receiver: SnapshotReceiver;
  readonly installed: SnapshotHead[] = [];
  /** The nodes from which node 2 has requested chunks. Only node 1 answers. */
  readonly asked = new Set<number>();
  chunks = 0;
  bytes = 0;
  appliedTo = 0;
  lose: (message: SnapshotChunk | SnapshotWanted) => boolean = () => false;
  corrupt = false;
  /** The bandwidth of the link to node 2. */
  bytesPerMs = Infinity;
  /** The time that a message takes in each direction, without the wait for bandwidth. */
  delayMs = 1;
  /** When the last byte that waits to be sent to node 2 leaves node 1. */
  #lastByteMs = 0;
  /** Bytes that wait to be sent to node 2. */
  queuedBytes = 0;

  constructor() {
    const { turns } = this;
    const [one, two] = this.disks as [MemoryDisk, MemoryDisk];
    const open = (disk: MemoryDisk): Snapshots =>
      turns.finish<Snapshots>((done) => openSnapshots({ disk, cluster: CLUSTER, limits: LIMITS }, done));
    this.from = open(one);
    this.to = open(two);
    this.sender = createSnapshotSender({
      snapshots: this.from,
      clock: turns,
      limits: LIMITS,
      queuedBytes: () => this.queuedBytes,
      onUnreadable: (_group, _slot, error) => assert.fail(error),
      send: (group, to, message) => {
        if (to !== 2) return;
        if (message.bytes.length > 0) this.chunks++;
        this.bytes += message.bytes.length;
        if (this.lose(message)) return;
        const bytes = message.bytes.slice();
        if (this.corrupt && bytes.length > 0) bytes[0]! ^= 1;
        this.queuedBytes += bytes.length;
        this.#lastByteMs = Math.max(this.#lastByteMs, turns.nowMs()) + bytes.length / this.bytesPerMs;
        turns.after(this.#lastByteMs - turns.nowMs() + this.delayMs, () => {
          this.queuedBytes -= bytes.length;
          this.receiver.receiveChunk(group, 1, { ...message, bytes }, this.appliedTo);
        });
      },
    });
    this.receiver = createSnapshotReceiver({
      snapshots: this.to,
      clock: turns,
      limits: LIMITS,
      send: (group, to, message) => {
        this.asked.add(to);
        if (to === 1 && !this.lose(message))
          turns.after(this.delayMs, () => this.sender.sendRequestedChunk(group, 2, message));
      },
      onReceived: (_group, found) => this.installed.push(found),
    });
  }

  #runLater(run: () => void, operation: DiskOperation): void {
    this.onOperation(operation, false);
    this.turns.later(() => {
      this.onOperation(operation, true);
      run();
    });
  }

  write(slot: number, bytes: number, group = 1): void {
    this.turns.finish<void>((done) => this.from.write(head(slot, group), new TextImage(slot, bytes), done));
  }

  /** Another node offers the newest snapshot of node 1, too. */
  offerFrom(node: number, slot: number): void {
    const bytesTotal = this.from.fileBytes(1);
    const offer = {
      kind: "snapshot-chunk",
      slot,
      position: 0,
      bytesTotal,
      checksum: 0,
      bytes: new Uint8Array(0),
    } as const;
    this.receiver.receiveChunk(1, node, offer, this.appliedTo);
  }

  installedBytes(): Uint8Array {
    const chunks: Uint8Array[] = [];
    this.turns.finish<SnapshotHead | null>((done) => this.to.read(1, (chunk) => chunks.push(chunk), done));
    return Buffer.concat(chunks);
  }
}

/**
 * Node 2 has a snapshot and the space for the next one, and its disk has no other space. Node 1 has a
 * newer snapshot, which is a little larger than `bytes`.
 */
export function withFullDisk(bytes = 20_000): { readonly pair: TransferPair; readonly disk: MemoryDisk } {
  const pair = new TransferPair();
  for (const slot of [4, 5])
    pair.turns.finish<void>((done) => pair.to.write(head(slot), new TextImage(slot, bytes), done));
  pair.write(9, bytes * 1.025);
  const disk = pair.disks[1]!;
  disk.bytesMax = disk.bytesUsed;
  return { pair, disk };
}
