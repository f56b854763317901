import assert from "node:assert/strict";
import { test } from "node:test";
import { IgnoringObserver } from "../../../sim/src/facts/observer.ts";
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
  return { disk, events, write };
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
