import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { MemoryDisk } from "../../../packages/log/src/disk/memory-disk.ts";
import { MeteredDisk } from "../../../packages/log/src/disk/metered-disk.ts";
import { Turns } from "../turns.ts";

const CAPACITY = 10_000;
const FOREIGN_BYTES = 500;
const zeros = (_position: number, length: number) => new Uint8Array(length);
const paths = fc.constantFrom("own/a", "own/b", "own/earlier");
const OPERATIONS = {
  create: (disk, { path, bytes }, done) => disk.create(path, bytes, zeros, done),
  remove: (disk, { path }, done) => disk.remove(path, done),
  rename: (disk, { path, other }, done) => disk.rename(path, other, done),
  append: (disk, { path, bytes }, done) =>
    disk.open(path, (error, file) => (error ? done() : file.write(file.bytes, [zeros(0, bytes)], done))),
  halve: (disk, { path }, done) =>
    disk.open(path, (error, file) => (error ? done() : file.truncate(file.bytes >> 1, done))),
};
const steps = fc.record({
  kind: fc.constantFrom(...Object.keys(OPERATIONS)),
  path: paths,
  other: paths,
  bytes: fc.nat(6_000),
});

test("a node's own files never change its capacity, also if operations fail or are in progress", async () => {
  await fc.assert(
    fc.property(fc.array(steps), (program) => {
      const turns = new Turns();
      const memory = new MemoryDisk({ runLater: turns.later, bytesMax: CAPACITY + FOREIGN_BYTES });
      turns.finish((done) => memory.create("own/earlier", 3_000, zeros, done));
      const disk = new MeteredDisk(memory, ["own"]);
      turns.finish((done) => disk.create("foreign", FOREIGN_BYTES, zeros, done));
      turns.finish((done) => disk.list("own", done));
      const measure = () =>
        turns.finish((done) => disk.measureCapacity((capacity) => turns.later(() => done(null, capacity))));
      for (const step of program) {
        assert.deepEqual(measure(), { bytesMin: CAPACITY, bytesMax: CAPACITY });
        OPERATIONS[step.kind](disk, step, () => undefined);
        const { bytesMin, bytesMax } = measure();
        assert.ok(bytesMin <= CAPACITY && CAPACITY <= bytesMax);
        turns.run();
      }
    }),
  );
});

test("an enforced budget refuses growth beyond it, unless the files exceed it already", () => {
  for (const { bytes, codes } of [
    { bytes: 600, codes: [undefined, "DISK_FULL", "DISK_FULL"] },
    { bytes: 1_200, codes: [undefined, undefined, undefined] },
  ]) {
    const turns = new Turns();
    const disk = new MeteredDisk(new MemoryDisk({ runLater: turns.later }), ["own"], 1_000);
    turns.finish((done) => OPERATIONS.create(disk, { path: "own/a", bytes }, done));
    disk.enforceBudget();
    const codeOf = (kind, step) =>
      turns.finish((done) => OPERATIONS[kind](disk, step, (error) => done(null, error?.code)));
    const found = [400, 1].map((added) => codeOf("append", { path: "own/a", bytes: added }));
    assert.deepEqual([...found, codeOf("create", { path: "own/b", bytes: 1 })], codes);
  }
});
