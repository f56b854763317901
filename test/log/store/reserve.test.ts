import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { QuorateError } from "@quorate/base";
import type { DiskFault, DiskOperation } from "../../../packages/log/src/disk/disk-fault.ts";
import { MemoryDisk } from "../../../packages/log/src/disk/memory-disk.ts";
import { snapshotPath } from "../../../packages/log/src/format/snapshot-format.ts";
import { openSnapshots, type Snapshots } from "../../../packages/log/src/store/snapshots.ts";
import { Turns } from "../turns.ts";
import { CLUSTER } from "../wal/logs.ts";
import { head, LIMITS, TextImage } from "./images.ts";
import { TransferPair, withFullDisk } from "../transfer/transfer-pair.ts";

const BYTES = 5_000;
const RESERVE = "snapshot/1.space";

/** The snapshots of one node, and its disk. */
class Node {
  readonly turns = new Turns();
  readonly disk = new MemoryDisk({ runLater: this.turns.later });
  readonly snapshots = this.turns.finish<Snapshots>((done) =>
    openSnapshots({ disk: this.disk, cluster: CLUSTER, limits: LIMITS }, done),
  );

  write(slot: number, image = new TextImage(slot, BYTES)): void {
    this.turns.finish<void>((done) => this.snapshots.write(head(slot), image, done));
  }

  fillDisk(): void {
    this.disk.bytesMax = this.disk.bytesUsed;
  }
}

/** An image that throws `error` instead of its last part. */
function failingImage(error: Error): TextImage {
  const image = new TextImage(9, BYTES * 2);
  const next = image.next.bind(image);
  let parts = 0;
  image.next = (bytesMax) => {
    parts += 1;
    if (parts > 8) throw error;
    return next(bytesMax);
  };
  return image;
}

describe("the space for the next snapshot", () => {
  it("It is reserved from the first snapshot on.", () => {
    const node = new Node();
    node.write(1);
    node.fillDisk();
    for (let slot = 2; slot < 5; slot++) node.write(slot);
    assert.deepEqual(node.disk.paths(), [snapshotPath(1, 4), RESERVE]);
  });

  it("It is reserved from the first checkpoint on if the first snapshot came from a peer.", () => {
    const pair = new TransferPair();
    pair.write(9, BYTES);
    pair.sender.offer(1, 2);
    pair.turns.advance(2_000);
    assert.deepEqual(pair.installed, [head(9)]);
    const disk = pair.disks[1]!;
    for (const slot of [10, 11]) {
      pair.turns.finish<void>((done) => pair.to.write(head(slot), new TextImage(slot, BYTES), done));
      disk.bytesMax = disk.bytesUsed;
    }
  });

  for (const error of [
    new QuorateError("CLOSED", "the node stops", { outcome: "not-applied" }),
    new Error("a bad state"),
  ]) {
    it(`It stays reserved if a checkpoint fails because ${error.message}.`, () => {
      const node = new Node();
      node.write(1);
      node.write(2);
      const used = node.disk.bytesUsed;
      assert.throws(() => node.write(3, failingImage(error)), { message: new RegExp(error.message, "u") });
      assert.equal(node.disk.bytesUsed, used);
      node.fillDisk();
      node.write(4);
    });
  }

  it("It stays reserved if there is no space to give a new snapshot its name.", () => {
    const node = new Node();
    node.write(1);
    node.write(2);
    let isFull = true;
    node.disk.fault = ({ kind, path }) =>
      isFull && kind === "rename" && path.endsWith(".new") ? { kind: "full", position: 0 } : null;
    assert.throws(() => node.write(3), { code: "DISK_FULL" });
    isFull = false;
    node.fillDisk();
    node.write(4);
    assert.deepEqual(node.disk.paths(), [snapshotPath(1, 4), RESERVE]);
  });

  it("It is not reserved in a file that the disk could not write, and is reserved again after the next snapshot.", () => {
    const node = new Node();
    node.write(1);
    node.write(2);
    node.disk.fault = ({ kind }) => (kind === "write" ? { kind: "error", position: 0 } : null);
    assert.throws(() => node.write(3), { code: "LOG_FAILED" });
    node.disk.fault = () => null;
    assert.deepEqual(node.disk.paths(), [snapshotPath(1, 2)]);
    node.write(4);
    assert.deepEqual(node.disk.paths(), [snapshotPath(1, 4), RESERVE]);
  });

  it("If there is too little for a snapshot, the log can use it.", () => {
    const node = new Node();
    node.disk.bytesMax = BYTES * 1.8;
    node.write(1);
    assert.deepEqual(node.disk.paths(), [snapshotPath(1, 1)]);
  });

  describe("If there is no space to rename the previous snapshot,", () => {
    const isFull = ({ kind, path }: DiskOperation): DiskFault | null =>
      kind === "rename" && path.endsWith(".snap") ? { kind: "full", position: 0 } : null;

    it("a new snapshot is complete, and the next one uses the space of the previous one.", () => {
      const node = new Node();
      node.write(1);
      node.write(2);
      node.disk.fault = isFull;
      node.write(3);
      assert.equal(node.snapshots.latest(1)?.slot, 3);
      node.disk.fault = () => null;
      node.fillDisk();
      node.write(4);
      assert.deepEqual(node.disk.paths(), [snapshotPath(1, 4), RESERVE]);
    });

    it("a snapshot from a peer is installed.", () => {
      const { pair, disk } = withFullDisk();
      disk.fault = isFull;
      pair.sender.offer(1, 2);
      pair.turns.advance(2_000);
      assert.deepEqual(pair.installed, [head(9)]);
      disk.fault = () => null;
      pair.turns.finish<void>((done) => pair.to.write(head(10), new TextImage(10, 20_000), done));
    });
  });

  it("An old snapshot that could not be removed is removed after the next one.", () => {
    const node = new Node();
    node.write(1);
    node.write(2);
    const { release } = node.snapshots.pin(1, 2, "backup")!;
    node.write(3);
    release();
    node.disk.fault = ({ kind }) => (kind === "remove" ? { kind: "full", position: 0 } : null);
    node.write(4);
    assert.equal(node.disk.paths().length, 3);
    node.disk.fault = () => null;
    node.write(5);
    assert.deepEqual(node.disk.paths(), [snapshotPath(1, 5), RESERVE]);
  });
});
