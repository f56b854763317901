import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryDisk } from "@quorate/log";
import { DiskDamage } from "../../../sim/src/world/disk-damage.ts";

const path = "wal/1.seg";

/** Loses the first of two synced units, which are written at these positions. */
const loseFirst = (...positions: number[]) => spoilFirst("lost", 0, positions);

function spoilFirst(kind, randomBits: number, positions: number[]) {
  const disk = new MemoryDisk({ runLater: (run) => run() });
  disk.create(path, 4096, (_position, length) => new Uint8Array(length), assert.ifError);
  const damage = new DiskDamage(
    () => disk,
    (run) => run(),
  );
  damage.spoilNextWrite(kind, randomBits);
  for (const position of positions) {
    damage.operationBegins({ kind: "write", path, position, bytes: 512 });
    disk.overwrite(path, position, new TextEncoder().encode("UNIT".padEnd(512, ".")));
    damage.operationBegins({ kind: "sync", path, position: 0, bytes: 0 });
    damage.synced(path);
  }
  return { disk, damage };
}

test("a lost write is a gap for the next process, as long as its segment exists", () => {
  const { disk, damage } = loseFirst(512, 1024);
  assert.equal(damage.findGap(), undefined);
  damage.processEnded();
  assert.deepEqual(damage.findGap(), { path, position: 512 });
  disk.deleteDurably(path);
  assert.equal(damage.findGap(), undefined);
});

test("a lost write that no other unit follows is no gap", () => {
  for (const positions of [[512], [512, 512]]) {
    const { damage } = loseFirst(...positions);
    damage.processEnded();
    assert.equal(damage.findGap(), undefined);
  }
});

test("a misdirected write is a gap unless it happens to land in its own place", () => {
  const gaps = [0, 1, 2].map((sector) => {
    const { damage } = spoilFirst("misdirected", sector << 6, [512, 1024]);
    damage.processEnded();
    return damage.findGap()?.position;
  });
  assert.deepEqual(gaps, [512, undefined, 512]);
});
