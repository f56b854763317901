import assert from "node:assert/strict";
import { test } from "node:test";
import type { SnapshotChunk } from "../../../packages/log/src/transport/transport.ts";
import { KEEP_ALL, LOSE_ALL } from "../../../packages/log/src/disk/memory-disk.ts";
import { openSnapshots, type Snapshots } from "../../../packages/log/src/store/snapshots.ts";
import type { SnapshotHead } from "../../../packages/log/src/wal/group-log.ts";
import { Turns } from "../turns.ts";
import { CLUSTER } from "../wal/logs.ts";
import { head, imageBytes, LIMITS, TextImage } from "../store/images.ts";
import { TransferPair, withFullDisk } from "./transfer-pair.ts";

test("lost messages are made up for, and what arrived is not sent again", () => {
  const pair = new TransferPair();
  pair.write(9, 20_000);
  let count = 0;
  pair.lose = () => (count += 1) % 4 === 0;
  pair.sender.offer(1, 2);
  pair.turns.advance(10_000);
  assert.equal(pair.installed.length, 1);
  assert.ok(pair.chunks < 45, `${pair.chunks} chunks for 21`);
});

test("a transfer that was cut goes on where it stopped", () => {
  const pair = new TransferPair();
  pair.write(9, 20_000);
  pair.lose = () => pair.chunks >= 10;
  pair.sender.offer(1, 2);
  pair.turns.advance(20_000);
  assert.equal(pair.installed.length, 0);
  assert.equal(pair.receiver.incomingSlot(1), 9);
  const [progress] = pair.receiver.progress();
  assert.equal(progress?.totalBytes, pair.from.fileBytes(1));
  assert.ok(progress.receivedBytes > 0 && progress.receivedBytes < progress.totalBytes);
  pair.lose = () => false;
  const before = pair.chunks;
  pair.sender.offer(1, 2);
  pair.turns.advance(2_000);
  assert.equal(pair.installed.length, 1);
  assert.deepEqual(pair.receiver.progress(), []);
  assert.ok(pair.chunks - before <= 13, `${pair.chunks - before} chunks for the second half`);
});

test("a damaged chunk is asked for again, never written", () => {
  const pair = new TransferPair();
  pair.write(9, 3_000);
  pair.corrupt = true;
  pair.sender.offer(1, 2);
  pair.turns.advance(350);
  assert.equal(pair.installed.length, 0);
  pair.corrupt = false;
  pair.turns.advance(2_000);
  assert.equal(pair.installed.length, 1);
});

test("If a snapshot was damaged only on the disk of the receiver, the sender finds its own file intact and sends it again.", () => {
  const pair = new TransferPair();
  pair.write(9, 20_000);
  const disk = pair.disks[1]!;
  let isDamaged = false;
  pair.onOperation = ({ kind, path }) => {
    // The receiver reads the file only after the whole snapshot has arrived.
    if (isDamaged || kind !== "read" || !path.endsWith(".part")) return;
    isDamaged = true;
    disk.flipBit(path, 10_000, 3);
  };
  pair.sender.offer(1, 2);
  pair.turns.advance(2_000);
  assert.ok(isDamaged);
  assert.deepEqual(pair.installed, [head(9)]);
  assert.ok(Buffer.from(imageBytes(9, 20_000)).equals(pair.installedBytes()));
});

test("bug 28: a snapshot that covers no more than what is applied or stored is not taken", () => {
  const pair = new TransferPair();
  pair.write(9, 3_000);
  pair.appliedTo = 9;
  pair.sender.offer(1, 2);
  pair.turns.advance(2_000);
  assert.equal(pair.installed.length, 0);
  assert.deepEqual(pair.disks[1]!.paths(), []);
  pair.appliedTo = 8;
  pair.sender.offer(1, 2);
  pair.turns.advance(2_000);
  assert.equal(pair.installed.length, 1);
  const late: SnapshotChunk = {
    kind: "snapshot-chunk",
    slot: 9,
    position: 0,
    bytesTotal: 10,
    checksum: 0,
    bytes: new Uint8Array(0),
  };
  pair.receiver.receiveChunk(1, 1, late, 0);
  pair.receiver.receiveChunk(1, 1, { ...late, slot: 4 }, 0);
  pair.turns.advance(2_000);
  assert.equal(pair.receiver.incomingSlot(1), 0);
});

test("a snapshot that is being sent stays until the transfer ends, though a newer one comes", () => {
  const pair = new TransferPair();
  pair.write(9, 20_000);
  pair.sender.offer(1, 2);
  pair.turns.advance(5);
  pair.write(12, 20_000);
  pair.turns.advance(2_000);
  assert.equal(pair.installed[0]?.slot, 9);
  pair.turns.advance(2 * LIMITS.giveUpMs);
  pair.sender.offer(1, 2);
  pair.turns.advance(2_000);
  assert.deepEqual(
    pair.installed.map(({ slot }) => slot),
    [9, 12],
  );
  pair.turns.advance(2 * LIMITS.giveUpMs);
  pair.sender.offer(1, 3);
  pair.write(15, 100);
  assert.deepEqual(pair.disks[0]!.paths(), ["snapshot/1-0000000000000015.snap", "snapshot/1.space"]);
});

test("an older snapshot is taken, if the peer that offered a newer one has fallen silent", () => {
  const pair = new TransferPair();
  const offer = {
    kind: "snapshot-chunk",
    position: 0,
    bytesTotal: 20_000,
    checksum: 0,
    bytes: new Uint8Array(0),
  } as const;
  pair.lose = ({ slot }) => slot === 12;
  pair.receiver.receiveChunk(1, 1, { ...offer, slot: 12 }, 0);
  pair.turns.advance(10);
  assert.equal(pair.receiver.incomingSlot(1), 12);
  pair.write(9, 20_000);
  pair.sender.offer(1, 2);
  pair.turns.advance(LIMITS.giveUpMs / 2);
  assert.equal(pair.installed.length, 0);
  pair.turns.advance(LIMITS.giveUpMs);
  pair.sender.offer(1, 2);
  pair.turns.advance(2_000);
  assert.deepEqual(pair.installed, [head(9)]);
});

test("While one peer sends a snapshot, no other peer that offers the same snapshot sends it too.", () => {
  const pair = new TransferPair();
  pair.write(9, 20_000);
  pair.sender.offer(1, 2);
  for (let offers = 0; offers < 10; offers++) {
    pair.turns.advance(2);
    pair.offerFrom(3, 9);
  }
  pair.turns.advance(2_000);
  assert.deepEqual(pair.installed, [head(9)]);
  assert.deepEqual([...pair.asked], [1]);
});

test("If a peer stops sending a snapshot, another peer that offers the same snapshot continues.", () => {
  const pair = new TransferPair();
  pair.write(9, 20_000);
  pair.offerFrom(3, 9);
  pair.turns.advance(2 * LIMITS.retryMs);
  assert.deepEqual([...pair.asked], [3]);
  pair.sender.offer(1, 2);
  pair.turns.advance(LIMITS.giveUpMs / 2);
  assert.deepEqual(pair.installed, [head(9)]);
});

test("chunks leave at the rate that is set", () => {
  const pair = new TransferPair();
  pair.write(9, 200_000);
  pair.sender.offer(1, 2);
  pair.turns.advance(100);
  assert.ok(pair.bytes <= 0.1 * LIMITS.sendBytesPerSecond + 2 * LIMITS.chunkBytes, String(pair.bytes));
  assert.ok(pair.bytes > 10_000, String(pair.bytes));
});

test("a receiver without space drops what it has, reports this, and takes the next offer", () => {
  const pair = new TransferPair();
  assert.equal(pair.receiver.noSpaceAgeMs(), Infinity);
  pair.write(9, 20_000);
  pair.disks[1]!.bytesMax = 5_000;
  pair.sender.offer(1, 2);
  pair.turns.advance(5_000);
  assert.equal(pair.receiver.incomingSlot(1), 0);
  const ageMs = pair.receiver.noSpaceAgeMs();
  assert.ok(ageMs > 0 && ageMs <= 5_000, String(ageMs));
  assert.deepEqual(pair.disks[1]!.paths(), []);
  pair.disks[1]!.bytesMax = Number.POSITIVE_INFINITY;
  pair.sender.offer(1, 2);
  pair.turns.advance(5_000);
  assert.equal(pair.installed.length, 1);
});

test("a snapshot that a peer sends to a full disk uses the space that is reserved for the next snapshot", () => {
  const { pair, disk } = withFullDisk();
  pair.sender.offer(1, 2);
  pair.turns.advance(2_000);
  assert.deepEqual(pair.installed, [head(9)]);
  assert.ok(Buffer.from(imageBytes(9, 20_500)).equals(pair.installedBytes()));
  assert.deepEqual(disk.paths(), ["snapshot/1-0000000000000009.snap", "snapshot/1.space"]);
});

test("after a snapshot that does not fit on a full disk, a checkpoint still has its reserved space", () => {
  const { pair, disk } = withFullDisk();
  const used = disk.bytesUsed;
  pair.write(10, 40_000);
  disk.bytesMax += 1_500;
  pair.sender.offer(1, 2);
  pair.turns.advance(2_000);
  assert.equal(pair.receiver.incomingSlot(1), 0);
  assert.deepEqual(pair.installed, []);
  assert.equal(disk.bytesUsed, used);
  disk.bytesMax = used;
  pair.turns.finish<void>((done) => pair.to.write(head(6), new TextImage(6, 20_000), done));
});

for (const failing of ["rename", "open"] as const) {
  test(`if the ${failing} of the reserved file finds no space, a checkpoint still has its reserved space`, () => {
    const { pair, disk } = withFullDisk();
    let hasFailed = false;
    disk.fault = ({ kind, path }) => {
      if (hasFailed || kind !== failing || !path.startsWith("snapshot/")) return null;
      hasFailed = true;
      return { kind: "full", position: 0 };
    };
    pair.lose = () => hasFailed;
    pair.sender.offer(1, 2);
    pair.turns.advance(2_000);
    assert.ok(hasFailed);
    assert.deepEqual(disk.paths(), ["snapshot/1-0000000000000005.snap", "snapshot/1.space"]);
    pair.turns.finish<void>((done) => pair.to.write(head(6), new TextImage(6, 20_000), done));
  });
}

test("a power loss at any moment of a transfer to a full disk leaves a whole snapshot and reserved space", () => {
  const { pair, disk } = withFullDisk(2_000);
  pair.sender.offer(1, 2);
  let states = 0;
  while (pair.installed.length === 0) {
    for (const decide of [LOSE_ALL, KEEP_ALL]) {
      const turns = new Turns();
      const copy = disk.copy(turns.later);
      copy.crash(decide);
      const next = turns.finish<Snapshots>((done) =>
        openSnapshots({ disk: copy, cluster: CLUSTER, limits: LIMITS }, done),
      );
      const { slot } = next.latest(1)!;
      turns.finish<SnapshotHead | null>((done) => next.read(1, () => undefined, done));
      turns.finish<void>((done) => next.write(head(slot + 1), new TextImage(slot + 1, 1_900), done));
      states++;
    }
    pair.turns.next();
  }
  assert.ok(states > 50, String(states));
});

test("of many offered snapshots, four arrive at a time, the rest without another offer, and a small one at once", () => {
  const pair = new TransferPair();
  const groups = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10];
  for (const group of groups) pair.write(9, group === 10 ? 100 : 20_000, group);
  for (const group of groups) pair.sender.offer(group, 2);
  let transfersMax = 0;
  for (let ms = 0; ms < 2_000; ms++) {
    pair.turns.advance(1);
    transfersMax = Math.max(transfersMax, pair.receiver.progress().filter(({ group }) => group !== 10).length);
  }
  assert.equal(transfersMax, 4);
  assert.equal(pair.installed.length, groups.length);
  assert.equal(pair.installed[0]!.group, 10);
});

test("transfers that have stalled do not hold up another one", () => {
  const pair = new TransferPair();
  for (const group of [1, 2, 3, 4, 5]) pair.write(9, 20_000, group);
  pair.lose = ({ kind }) => kind === "snapshot-wanted";
  for (const group of [1, 2, 3, 4]) pair.sender.offer(group, 2);
  pair.turns.advance(2 * LIMITS.giveUpMs);
  pair.lose = () => false;
  pair.sender.offer(5, 2);
  pair.turns.advance(1_000);
  assert.deepEqual(pair.installed, [head(9, 5)]);
});

test("several chunks are in flight on a long link, but hardly on a short or a slow one", () => {
  const chunksInFlightOn = (link: Partial<TransferPair>): number => {
    const pair = Object.assign(new TransferPair(), link);
    let most = 0;
    pair.lose = () => ((most = Math.max(most, pair.queuedBytes / LIMITS.chunkBytes + 1)), false);
    pair.write(9, 200_000);
    pair.sender.offer(1, 2);
    pair.turns.advance(60_000);
    assert.ok(Buffer.from(imageBytes(9, 200_000)).equals(pair.installedBytes()));
    assert.equal(pair.bytes, pair.from.fileBytes(1), "none is sent twice");
    return most;
  };
  assert.ok(chunksInFlightOn({ delayMs: 40 }) >= LIMITS.sendQueuedBytesMax / LIMITS.chunkBytes);
  assert.equal(chunksInFlightOn({ delayMs: 1 }), 1);
  assert.ok(chunksInFlightOn({ delayMs: 1, bytesPerMs: LIMITS.chunkBytes / 80 }) <= 3);
});
