import assert from "node:assert/strict";
import { test } from "node:test";
import { MeteredDisk } from "../../../packages/log/src/disk/metered-disk.ts";
import { DataFolder, type OpenedFolder } from "../../../packages/log/src/host/data-folder.ts";
import { writeIdentity } from "../../../packages/log/src/host/identity.ts";
import { head, TextImage } from "../store/images.ts";
import { Turns } from "../turns.ts";
import { breakDisk, Calls, diskOf, errorOf } from "./fakes.ts";
import { optionsOf } from "./lone-host.ts";

function createFolder(clock = new Turns(), disk = diskOf(clock)) {
  const calls = new Calls();
  const folder = new DataFolder(optionsOf({ clock, disk }), new MeteredDisk(disk, []), calls.to("failed"));
  const open = () => clock.finish<OpenedFolder>((done) => folder.open(done));
  const close = () => (folder.close(calls.to("closed")), clock.run(), calls.take());
  return { clock, disk, calls, folder, open, close };
}

test("a folder that is closed at any step of opening is released only after the last write, and never opens", () => {
  for (let steps = 0; ; steps++) {
    const { clock, disk, calls, folder } = createFolder();
    folder.open(calls.to("opened"));
    for (let step = 0; step < steps; step++) clock.step();
    if (calls.take().includes("opened")) return assert.ok(steps > 10);
    clock.finish((done) => folder.close(done));
    assert.deepEqual([calls.take(), clock.pending], [[], 0], `after ${steps} steps`);
    clock.finish((done) => disk.claim(done));
  }
});

test("a folder that was never opened, or failed to open, can be closed", () => {
  assert.deepEqual(createFolder().close(), ["closed"]);
  const { disk, open, close } = createFolder();
  breakDisk(disk, "create", "wal");
  assert.throws(open, { code: "LOG_FAILED" });
  assert.deepEqual(close(), ["closed"]);
});

test("closing again does not release the claim of the next process", () => {
  const { clock, disk, open, close } = createFolder();
  open();
  close();
  createFolder(clock, disk).open();
  const refused = createFolder(clock, disk);
  assert.throws(refused.open, { code: "FOLDER_IN_USE" });
  refused.close();
  close();
  assert.throws(createFolder(clock, disk).open, { code: "FOLDER_IN_USE" });
});

test("the node fails if another process takes over its folder", () => {
  const { disk, calls, open } = createFolder();
  const claim = disk.claim.bind(disk);
  let lose;
  disk.claim = (done, lost?) => ((lose = lost), claim(done));
  open();
  lose(errorOf("FOLDER_IN_USE"));
  assert.deepEqual(calls.take(), ["failed"]);
});

test("a member of a cluster needs its log, or a snapshot of the main group", () => {
  const reopen = (snapshotGroup: number, isListable = true) => {
    const { clock, disk, open, close } = createFolder();
    const { identity, snapshots } = open();
    clock.finish((done) => snapshots.write(head(5, snapshotGroup), new TextImage(5, 10), done));
    clock.finish((done) => writeIdentity(disk, { ...identity, state: "formed" }, done));
    close();
    for (const path of disk.paths()) if (path.startsWith("wal/")) disk.deleteDurably(path);
    clock.finish((done) => disk.create("wal/notes.txt", 1, () => Uint8Array.of(1), done));
    if (!isListable) breakDisk(disk, "list", "wal");
    return createFolder(clock, disk).open;
  };
  assert.doesNotThrow(reopen(1));
  assert.throws(reopen(2), { code: "WIPED" });
  assert.throws(reopen(2, false), { code: "LOG_FAILED" });
});

test("the snapshot of a group that was left is deleted at the start, unless it is newer", () => {
  const { clock, disk, open, close } = createFolder();
  const { snapshots, log } = open();
  for (const [group, slot] of [
    [2, 5],
    [3, 6],
    [4, 5],
  ])
    clock.finish((done) => snapshots.write(head(slot, group), new TextImage(slot, 10), done));
  for (const group of [2, 3]) log.wal.group(group).leave(5, head(5).membership, () => undefined);
  log.wal.group(4).trim(5, head(5).membership);
  clock.advance(1_000);
  close();
  const reopened = createFolder(clock, disk).open().snapshots;
  assert.deepEqual(
    [2, 3, 4].map((group) => reopened.latest(group)?.slot),
    [undefined, 6, 5],
  );
});

test("an unreadable log is read again only until the folder is closed or taken over", () => {
  for (const interruption of ["none", "close", "takeover"]) {
    const first = createFolder();
    first.open();
    first.close();
    const { clock, disk, calls, folder } = createFolder(first.clock, first.disk);
    const claim = disk.claim.bind(disk);
    let lose;
    disk.claim = (done, lost?) => ((lose = lost), claim(done));
    breakDisk(disk, "read", "wal/");
    folder.open(calls.to("ended"));
    clock.run();
    if (interruption === "close") folder.close(calls.to("ended"));
    if (interruption === "takeover") lose(errorOf("FOLDER_IN_USE"));
    clock.advance(3_000);
    assert.equal(calls.take().includes("ended"), interruption !== "none", interruption);
  }
});
