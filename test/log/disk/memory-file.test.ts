import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryFile } from "../../../packages/log/src/disk/memory-file.ts";

const sectorOf = (value) => [new Uint8Array(512).fill(value)];

/** Returns a durable file whose bytes are all 1. */
function fileOf(sectors) {
  const file = new MemoryFile();
  file.finishWriteDurably(file.beginWrite(0, [new Uint8Array(sectors * 512).fill(1)]));
  return file;
}

const write = (file, sector, value) => file.finishWrite(file.beginWrite(sector * 512, sectorOf(value)));

/** The first byte of each sector. */
const digits = (bytes) => bytes.filter((_, at) => at % 512 === 0).join("");

function afterPowerLoss(file, keptBytes = 0) {
  file.loseUnsynced(() => keptBytes);
  return digits(file.read(0, file.length));
}

const UNSETTLED = {
  unsynced: () => undefined,
  "being synced": (file) => file.beginSync(),
  "lost by a failed sync": (file) => file.failSync(),
};

for (const [state, leave] of Object.entries(UNSETTLED)) {
  const unsettled = () => {
    const file = fileOf(2);
    write(file, 0, 2);
    leave(file);
    return file;
  };

  test(`a write that is ${state} is not part of the durable content`, () => {
    assert.equal(digits(unsettled().durableContent()), "11");
  });

  test(`a write-through over a write that is ${state} survives a power loss`, () => {
    const file = unsettled();
    file.finishWriteThrough(file.beginWrite(0, sectorOf(3)));
    assert.equal(afterPowerLoss(file), "31");
  });

  test(`a write that is ${state} is safe once everything was made durable, or a power loss has kept it`, () => {
    for (const settle of [(file) => file.makeAllDurable(), (file) => afterPowerLoss(file, 512)]) {
      const file = unsettled();
      settle(file);
      assert.equal(afterPowerLoss(file), "21");
    }
  });
}

test("a write in progress that was made durable is not repeated over a later one", () => {
  const file = fileOf(1);
  const pending = file.beginWrite(0, sectorOf(2));
  file.makeAllDurable();
  file.finishWriteThrough(file.beginWrite(0, sectorOf(3)));
  assert.equal(file.finishWriteThrough(pending), null);
  assert.equal(afterPowerLoss(file, 512), "3");
});

test("a sync that a later one has overtaken makes nothing more durable", () => {
  const file = fileOf(1);
  const early = file.beginSync();
  file.beginSync()();
  assert.equal(early(), null);
});

test("the durable content follows the length of the file as it grows and shrinks", () => {
  const file = fileOf(1);
  const seen = [digits(file.durableContent())];
  write(file, 1, 2);
  seen.push(digits(file.durableContent()));
  afterPowerLoss(file, 512);
  seen.push(digits(file.durableContent()), digits(file.copy().durableContent()));
  file.finishWriteThrough(file.beginWrite(1_024, sectorOf(3)));
  seen.push(digits(file.durableContent()));
  file.truncate(512);
  seen.push(digits(file.durableContent()));
  assert.deepEqual(seen, ["1", "1", "12", "12", "123", "1"]);
});

test("unsynced sectors that were cut off are not asked about at a power loss", () => {
  const file = fileOf(3);
  for (const sector of [0, 1, 2]) write(file, sector, 2);
  file.truncate(512);
  const asked = [];
  file.loseUnsynced((sector) => asked.push(sector) * 512);
  assert.deepEqual([asked, file.length], [[0], 512]);
});

test("only bytes of the file can be damaged", () => {
  const file = fileOf(1);
  assert.throws(() => file.flipBit(512, 0), RangeError);
  assert.throws(() => file.makeBlockUnreadable(512), RangeError);
});

test("a read fails at the lowest unreadable byte, in whichever order the blocks went bad", () => {
  for (const positions of [
    [0, 8_192],
    [8_192, 0],
  ]) {
    const file = fileOf(24);
    for (const position of positions) file.makeBlockUnreadable(position);
    assert.deepEqual([file.firstUnreadableIn(0, 12_288), file.firstUnreadableIn(4_096, 4_096)], [0, -1]);
  }
});

for (const [from, end, isPartial, isHealed] of [
  [0, 512, false, false],
  [0, 4_096, false, false],
  [8_192, 8_704, false, false],
  [4_096, 4_608, true, false],
  [4_608, 8_192, true, false],
  [4_096, 8_192, false, true],
])
  test(`a write from ${from} to ${end} ${isHealed ? "heals" : isPartial ? "needs the rest of" : "does not touch"} the bad block at 4096`, () => {
    const file = fileOf(24);
    file.makeBlockUnreadable(4_096);
    assert.equal(file.needsUnreadablePart(from, end - from), isPartial);
    file.finishWrite(file.beginWrite(from, [new Uint8Array(end - from)]));
    assert.equal(file.hasUnreadableBlocks, !isHealed);
  });
