import assert from "node:assert/strict";
import { test } from "node:test";
import { IgnoringObserver } from "../../../sim/src/world/facts/observer.ts";
import { FaultyDisk } from "../../../sim/src/world/faulty-disk.ts";
import { RollingHash } from "../../../sim/src/world/rolling-hash.ts";
import { VirtualTime } from "../../../sim/src/world/virtual-time.ts";

function setUp() {
  const [time, events] = [new VirtualTime(), []];
  const observer = Object.assign(new IgnoringObserver(), { syncFailed: () => events.push("sync failed") });
  const owner = { id: 1, process: { enter: (run) => run() } };
  const disk = new FaultyDisk({ seed: 1, time, hash: new RollingHash(), observer }, owner, () => undefined);
  const settle = () => {
    while (time.nextMs < Infinity) time.step();
  };
  let file;
  const zeros = (_position, length) => new Uint8Array(length);
  disk.memory.create("wal/1.seg", 4096, zeros, (_error, created) => (file = created));
  settle();
  const write = () => {
    file.writeThrough(0, new Uint8Array(512), (error) => events.push(error?.code ?? "written"));
    settle();
  };
  return { disk, events, write, file, time, settle };
}

test("observers learn of a failed sync before the writer does", () => {
  const { disk, events, write } = setUp();
  disk.failSync(() => true);
  write();
  assert.deepEqual(events, ["sync failed", "LOG_FAILED"]);
});

test("if a write finds no space, neither its sync nor the next one counts as failed", () => {
  const { disk, events, write } = setUp();
  disk.failSync(() => true);
  const free = disk.fill({ freeBytes: 0, copiesOnWrite: true });
  write();
  free();
  write();
  assert.deepEqual(events, ["DISK_FULL", "written"]);
});

/** Begins 200 reads of one file, and returns when each has ended, in the order of their ends. */
function readMany({ file, time }) {
  const [ends, beganMs] = [[], time.nowMs];
  for (let index = 0; index < 200; index++) file.read(0, 1, () => ends.push({ index, ms: time.nowMs - beganMs }));
  return ends;
}

test("on a slow disk, a few operations take very long, and later ones on the same file overtake them", () => {
  const [fast, slow] = [0, 0.5].map((share) => {
    const bench = setUp();
    bench.disk.slowDown(share);
    const ends = readMany(bench);
    bench.settle();
    return ends;
  });
  assert.ok(fast.every(({ index, ms }, at) => index === at && ms < 25));
  assert.equal(slow.length, 200);
  assert.ok(slow.some(({ index }, at) => index !== at));
  assert.ok(slow[100].ms < 25 && slow.at(-1).ms > 100 && slow.at(-1).ms < 525);
});

test("when a disk stops being slow, the delayed operations complete at once, and only once", () => {
  const bench = setUp();
  const end = bench.disk.slowDown(1);
  const ends = readMany(bench);
  bench.time.after(10, end);
  bench.settle();
  assert.equal(ends.length, 200);
  assert.ok(ends.at(-1).ms < 25);
});
