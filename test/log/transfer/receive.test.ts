import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32c } from "@quorate/base";
import { createSnapshotReceiver } from "../../../packages/log/src/transfer/receive.ts";
import { assertCases, Calls } from "../replica/fakes.ts";
import { Folder } from "../store/folder.ts";
import { fileOf, LIMITS } from "../store/images.ts";

const FILE = fileOf(9, 1_500);
const { retryMs, giveUpMs } = LIMITS;

/** The test plays the peers. By default, node 2 sends `FILE`, in two chunks. */
function start() {
  const [folder, calls] = [new Folder(), new Calls()];
  const { snapshots, turns } = folder;
  const receiver = createSnapshotReceiver({
    snapshots,
    clock: turns,
    limits: LIMITS,
    send: (_group, to, { slot, position }) => calls.of(`ask ${to} for`)(slot, position),
    onReceived: (_group, { slot }) => calls.of("received")(slot),
  });
  const offer = ({ group = 1, from = 2, ...fields } = {}): void =>
    receiver.receiveChunk(
      group,
      from,
      {
        kind: "snapshot-chunk",
        slot: 9,
        position: 0,
        bytesTotal: FILE.length,
        checksum: 0,
        bytes: new Uint8Array(0),
        ...fields,
      },
      0,
    );
  const send = (position: number, fields = {}): void => {
    const bytes = FILE.subarray(position, position + 1_000);
    offer({ position, bytes, checksum: crc32c(bytes), ...fields });
  };
  const pass = (ms = 0): string[] => (turns.advance(ms), calls.take());
  return { folder, receiver, calls, offer, send, pass };
}

/** The first chunk was requested just now. */
function startTransfer() {
  const started = start();
  started.offer();
  assert.deepEqual(started.pass(), ["ask 2 for 9 0"]);
  return started;
}

test("a snapshot is taken only if it is newer than the one on this disk", () => {
  const { folder, offer, pass } = start();
  folder.write(9);
  for (const slot of [8, 9, 10]) offer({ slot, from: slot });
  assert.deepEqual(pass(), ["ask 10 for 10 0"]);
});

test("only the next chunk of the same file, with its checksum, is written", () => {
  const tooLong = new Uint8Array(FILE.length + 1);
  for (const fields of [
    { checksum: 1 },
    { position: 1 },
    { from: 3, slot: 10 },
    { from: 3, bytesTotal: 5_000 },
    { bytes: tooLong, checksum: crc32c(tooLong) },
  ]) {
    const { receiver, send, pass } = startTransfer();
    send(0, fields);
    assert.deepEqual([pass(), receiver.progress()[0]?.receivedBytes], [[], 0], Object.keys(fields).join());
  }
});

test("a chunk is written once, whichever peer sends it, and that peer is asked for the next", () => {
  const { send, pass } = startTransfer();
  for (const from of [3, 4]) send(0, { from });
  assert.deepEqual(pass(), ["ask 3 for 9 1000"]);
  send(1_000);
  assert.deepEqual(pass(giveUpMs), ["received 9"]);
});

test("a request is repeated until the transfer is given up, and a slow disk is no reason for that", () => {
  const { folder, receiver, send, pass } = startTransfer();
  assert.deepEqual([pass(giveUpMs).length, receiver.isReceiving(1)], [giveUpMs / retryMs, true]);
  assert.deepEqual([pass(1), receiver.isReceiving(1), pass(giveUpMs).length], [[], false, 1]);
  folder.fail("write", "stall");
  send(0);
  assert.deepEqual([receiver.isReceiving(1), receiver.isWriting], [true, true]);
});

test("another peer takes over by an offer, once the present one has missed a request", () => {
  const requestsOf = ({ afterMs = retryMs + 1, ...fields }): string[] => {
    const { offer, pass } = startTransfer();
    pass(afterMs);
    offer(fields);
    return pass();
  };
  assertCases(requestsOf, [
    [{ from: 3 }, ["ask 3 for 9 0"]],
    [{ from: 3, afterMs: retryMs }, []],
    [{ from: 2 }, []],
    [{ from: 3, bytes: [1] }, []],
    // Another file replaces this one if the same peer has it and it is not older, or if the transfer was given up.
    [{ slot: 10 }, ["ask 2 for 10 0"]],
    [{ bytesTotal: 5_000 }, ["ask 2 for 9 0"]],
    [{ slot: 8 }, []],
    [{ from: 3, slot: 10, afterMs: 3 * retryMs }, []],
    [{ from: 3, slot: 10, afterMs: 3 * retryMs + 1 }, ["ask 3 for 10 0"]],
    [{ from: 3, slot: 8, afterMs: giveUpMs }, []],
    [{ from: 3, slot: 8, afterMs: giveUpMs + 1 }, ["ask 3 for 8 0"]],
  ]);
});

test("a transfer is not replaced during a write, and one that was replaced asks no more", () => {
  const { folder, offer, send, pass } = startTransfer();
  send(0);
  offer({ slot: 10 });
  assert.deepEqual(pass(), ["ask 2 for 9 1000"]);
  offer({ slot: 10 });
  assert.deepEqual([pass(retryMs), folder.names], [["ask 2 for 10 0", "ask 2 for 10 0"], "1-10.snap.part"]);
});

test("an abort ends the requests, and gives the reserved space back, also during a write", () => {
  for (const isWriting of [false, true]) {
    const { folder, receiver, calls, offer, send, pass } = start();
    folder.write(5);
    const { bytesUsed } = folder.disk;
    offer();
    pass();
    if (isWriting) send(0);
    receiver.abort(1, calls.of("aborted"));
    send(0);
    assert.deepEqual(
      [pass(), folder.turns.next(), folder.names, folder.disk.bytesUsed],
      [["aborted"], false, "1-5.snap 1.space", bytesUsed],
    );
  }
});

test("a snapshot that is aborted or closed during its check stays, but is not installed", () => {
  for (const end of ["abort", "close"]) {
    const { folder, receiver, calls, send, pass } = startTransfer();
    send(0);
    pass();
    send(1_000);
    let isChecking = false;
    folder.disk.fault = ({ kind }) => ((isChecking ||= kind === "read"), null);
    while (!isChecking && folder.turns.step());
    if (end === "abort") receiver.abort(1, calls.of(end));
    else receiver.close(calls.of(end));
    assert.deepEqual([pass(), folder.names], [[end], "1-9.snap"]);
  }
});

test("a closed receiver asks no more, and is closed once", () => {
  const { folder, receiver, calls, pass } = startTransfer();
  receiver.close(calls.of("closed"));
  receiver.abort(1, calls.of("aborted"));
  assert.deepEqual([pass(), folder.turns.next()], [["aborted", "closed"], false]);
});

test("a waiting offer begins once when a place is free, unless it was aborted, overtaken or covered meanwhile", () => {
  const { folder, receiver, calls, offer, pass } = start();
  for (const group of [1, 2, 3, 4, 5, 6, 7, 8]) offer({ group, from: group });
  pass();
  receiver.abort(5, calls.of("aborted"));
  folder.write(9, 6);
  // A snapshot of one chunk does not wait.
  offer({ group: 7, from: 7, slot: 10, bytesTotal: LIMITS.chunkBytes });
  assert.deepEqual(pass(), ["aborted", "ask 7 for 10 0"]);
  const requestsAfter = (group: number): string[] => (receiver.abort(group, () => undefined), pass());
  assert.deepEqual([7, 1, 2].map(requestsAfter), [[], ["ask 8 for 9 0"], []]);
});
