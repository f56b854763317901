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
