import assert from "node:assert/strict";
import { test } from "node:test";
import { createSnapshotSender } from "../../../packages/log/src/transfer/send.ts";
import { snapshotPath } from "../../../packages/log/src/format/snapshot-format.ts";
import { Calls } from "../replica/fakes.ts";
import { Folder } from "../store/folder.ts";
import { LIMITS } from "../store/images.ts";

/** A node with the snapshot of slot 5, which takes three chunks. */
function start(limits = {}) {
  const [folder, calls] = [new Folder(), new Calls()];
  const { snapshots, turns } = folder;
  folder.write(5);
  const link = { queuedBytes: 0 };
  const sender = createSnapshotSender({
    snapshots,
    clock: turns,
    limits: { ...LIMITS, sendBytesPerSecond: Infinity, ...limits },
    queuedBytes: () => link.queuedBytes,
    send: (_group, _to, { slot, position, bytes }) =>
      bytes.length === 0 ? calls.of("offer")(slot) : calls.of("chunk")(slot, position),
    onUnreadable: (_group, slot) => calls.of("unreadable")(slot),
  });
  const pass = (ms = 0): string[] => (turns.advance(ms), calls.take());
  const request = (position: number, slot = 5, from = 2): void =>
    sender.sendRequestedChunk(1, from, { kind: "snapshot-wanted", slot, position });
  const offer = (): string[] => (sender.offer(1, 2), calls.take());
  /** Writes a newer snapshot, and returns whether that of slot 5 is still there. */
  const isKept = (): boolean => (folder.write(snapshots.latest(1)!.slot + 1), folder.names.includes("1-5.snap"));
  return { folder, sender, link, pass, request, offer, isKept, bytesTotal: snapshots.fileBytes(1) };
}

test("a peer gets no offer while its transfer is active", () => {
  const { pass, request, offer } = start();
  request(0);
  assert.deepEqual(
    [offer(), pass(2 * LIMITS.retryMs - 1), offer(), pass(1), offer()],
    [[], ["chunk 5 0"], [], [], ["offer 5"]],
  );
});

test("all transfers share the rate limit", () => {
  const { pass, request } = start({ sendBytesPerSecond: 10_000 });
  for (const from of [2, 3]) request(0, 5, from);
  assert.deepEqual([pass(99), pass(1)], [["chunk 5 0"], ["chunk 5 0"]]);
});

test("a snapshot is kept while its chunk waits for the link, and until its transfer has been idle for too long", () => {
  const { link, pass, request, offer, isKept } = start();
  link.queuedBytes = Infinity;
  for (let count = 0; count < 2; count++) {
    pass(2 * LIMITS.giveUpMs);
    request(0);
  }
  link.queuedBytes = 0;
  assert.deepEqual(pass(LIMITS.giveUpMs), ["chunk 5 0"]);
  pass(10);
  offer();
  assert.equal(isKept(), true);
  pass(1);
  offer();
  assert.equal(isKept(), false);
});

test("a request for a snapshot that is gone, or beyond the end of an older one, gets an offer of the newest", () => {
  const { folder, pass, request, bytesTotal } = start();
  request(0, 4);
  assert.deepEqual(pass(), ["offer 5"]);
  folder.snapshots.pin(1, 5, "backup");
  folder.write(6);
  folder.disk.flipBit(snapshotPath(1, 6), 500, 0);
  request(bytesTotal, 5);
  assert.deepEqual(pass(), ["offer 6"]);
});

test("a file that a peer found damaged is checked, and one that is damaged or unreadable here is reported", () => {
  const { folder, pass, request, bytesTotal } = start();
  folder.disk.flipBit(snapshotPath(1, 5), 500, 0);
  request(bytesTotal);
  assert.deepEqual(pass(), ["unreadable 5"]);
  for (const [kind, expected] of [
    ["error", ["unreadable 5"]],
    ["shortage", []],
  ] as const) {
    folder.fail("open", kind);
    request(0);
    assert.deepEqual(pass(), expected);
  }
});

test("a client's snapshot is kept from one read to the next, and not after its last part, an error, or silence", () => {
  for (const end of ["last part", "error", "silence"]) {
    const { folder, sender, pass, isKept, bytesTotal } = start();
    const sizes: unknown[] = [];
    const read = (position: number): void =>
      sender.readPart(1, 5, position, (_error, chunk) => sizes.push(chunk?.bytes.length));
    for (const position of [0, 1_000]) {
      read(position);
      pass(LIMITS.giveUpMs * 0.9);
    }
    sender.offer(1, 2);
    assert.equal(isKept(), true, end);
    if (end === "error") folder.fail("read");
    if (end !== "silence") read(2_000);
    pass(end === "silence" ? LIMITS.giveUpMs : 0);
    assert.deepEqual([isKept(), sizes[2]], [false, end === "last part" ? bytesTotal - 2_000 : undefined], end);
  }
});

test("a closed sender sends, reports and keeps nothing, whatever was in progress", () => {
  const { folder, sender, link, pass, request, offer, isKept, bytesTotal } = start();
  link.queuedBytes = Infinity;
  request(0, 5, 2);
  pass();
  link.queuedBytes = 0;
  folder.disk.flipBit(snapshotPath(1, 5), 500, 0);
  request(0, 5, 3);
  request(bytesTotal, 5, 4);
  sender.close();
  request(0, 5, 5);
  assert.deepEqual([offer(), pass(100), isKept()], [[], [], false]);
});
