import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryDisk } from "@quorate/log";
import { DISK_CHECKS } from "@quorate/log/suite";
import { Turns } from "../turns.ts";

/** Runs the check with these words in its name on a disk that `spoil` has changed. Returns its failure. */
function run(words, spoil) {
  const turns = new Turns();
  const disk = new MemoryDisk({ runLater: turns.later });
  spoil(disk);
  let outcome = "no end";
  DISK_CHECKS.find(({ name }) => name.includes(words)).run(
    { disk },
    (failure) => (outcome = failure?.message ?? "passed"),
  );
  for (let turn = 0; turn < 1_000; turn++) turns.step();
  return { outcome, turns, disk };
}

test("a disk that reads other or fewer bytes fails the suite", () => {
  for (const change of [(bytes) => bytes.with(7, 0), (bytes) => bytes.subarray(0, -1)]) {
    const spoil = (disk) => {
      const create = disk.create.bind(disk);
      disk.create = (path, bytes, fill, done) =>
        create(path, bytes, fill, (error, file) => {
          const read = file.read.bind(file);
          file.read = (from, count, readDone) =>
            read(from, count, (readError, found) => readDone(readError, change(found)));
          done(error, file);
        });
    };
    assert.match(run("a new file", spoil).outcome, /not filled as asked/);
  }
});

test("a disk that never frees a claim fails the suite, and a sound one is left unclaimed", () => {
  const neverReleasing = (disk) => {
    const claim = disk.claim.bind(disk);
    disk.claim = (done) => claim((error) => done(error, () => undefined));
  };
  assert.match(run("a claimed folder", neverReleasing).outcome, /is held by/);
  const { outcome, turns, disk } = run("a claimed folder", () => undefined);
  assert.equal(outcome, "passed");
  turns.finish((done) => disk.claim(done));
});
