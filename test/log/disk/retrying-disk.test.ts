import assert from "node:assert/strict";
import { test } from "node:test";
import { RetryingDisk } from "../../../packages/log/src/disk/retrying-disk.ts";
import { failing, made } from "./files.ts";

function setUp() {
  const { turns, disk } = made(512);
  const outcomes = [];
  return {
    turns,
    disk,
    retrying: new RetryingDisk(disk, turns),
    outcomes,
    done: (error) => outcomes.push(error?.code ?? "ok"),
  };
}

test("a shortage is waited out, and is reported from its first second until it ends", () => {
  const { turns, disk, retrying, outcomes, done } = setUp();
  disk.fault = failing("shortage", "list");
  retrying.list("", done);
  turns.advance(999);
  assert.equal(retrying.shortage, null);
  turns.advance(1);
  assert.equal(retrying.shortage.code, "OVERLOADED");
  disk.fault = () => null;
  turns.advance(500);
  assert.deepEqual([outcomes, retrying.shortage], [["ok"], null]);
});

test("closing ends each operation once with its last error, whether it waits or is in progress", () => {
  const { turns, disk, retrying, outcomes, done } = setUp();
  disk.fault = failing("shortage", "list");
  retrying.list("", done);
  turns.advance(2_000);
  retrying.list("", done);
  retrying.close();
  turns.advance(2_000);
  assert.deepEqual([outcomes, retrying.shortage], [["OVERLOADED", "OVERLOADED"], null]);
});

test("a write waits for space only in a file that was opened while the disk waits for space", () => {
  for (const [waitsAtOpen, outcome] of [
    [true, "ok"],
    [false, "DISK_FULL"],
  ]) {
    const { turns, disk, retrying, outcomes, done } = setUp();
    retrying.waitsForSpace = waitsAtOpen;
    const file = turns.finish((opened) => retrying.open("f", opened));
    retrying.waitsForSpace = true;
    assert.throws(() => turns.finish((opened) => retrying.open("missing", opened)), { code: "LOG_FAILED" });
    disk.fault = failing("full", "write");
    file.write(0, [Uint8Array.of(2)], done);
    turns.advance(100);
    disk.fault = () => null;
    turns.advance(500);
    assert.deepEqual(outcomes, [outcome]);
  }
});
