import assert from "node:assert/strict";
import { test } from "node:test";
import { LOSE_ALL } from "../../../packages/log/src/disk/memory-disk.ts";
import { accepted, FORMED, promised, SMALL, startOnSlowDisk } from "./logs.ts";

const LIMITS = { ...SMALL, segmentBytes: 32 << 10, unitBytesMax: 16 << 10, liveFractionMax: 0 };
const GROUPS = Array.from({ length: 24 }, (_, index) => index + 1);
const FILLER = 99;

/** Returns a disk on which the first segment is needed only for the votes of `GROUPS`, which are destroyed. */
function diskWithLostVotes(furtherWrites: number) {
  const log = startOnSlowDisk(0, LIMITS);
  const { wal } = log.opened;
  let slot = 1;
  log.write(FILLER, accepted(slot, 1, "v".repeat(4_500)));
  for (const group of GROUPS) log.write(group, accepted(1, 1, "v"));
  while (wal.paths.length < 2) log.write(FILLER, accepted(++slot, 1, "v".repeat(900)));
  for (const group of GROUPS) wal.group(group).append([promised(2)], () => undefined);
  log.turns.run();
  for (let count = 0; count < furtherWrites && wal.paths.length < 3; count++)
    log.write(FILLER, accepted(++slot, 1, "v"));
  log.write(FILLER, promised(2));
  wal.group(FILLER).trim(1, FORMED);
  log.turns.run();
  log.disk.overwrite(wal.paths[0], 4_096, Buffer.alloc(28 << 10, 0xa5));
  log.disk.crash(LOSE_ALL);
  return log.disk;
}

test("a power loss forgets no lost vote, wherever a new segment splits the records of the loss", () => {
  for (let furtherWrites = 0; furtherWrites < 64; furtherWrites++) {
    const { disk, turns } = startOnSlowDisk(0, LIMITS, diskWithLostVotes(furtherWrites));
    const images = [];
    disk.onSynced = () => images.push(disk.copy(() => undefined));
    turns.run();
    assert.ok(images.length > 0);
    for (const image of images) {
      image.crash(LOSE_ALL);
      const { groups, initialState } = startOnSlowDisk(0, LIMITS, image).opened;
      const forgetful = GROUPS.filter((group) => {
        const { promisedLost, faulty, accepted: votes } = groups.get(group)?.durable ?? initialState;
        return !promisedLost && !faulty.includes(1) && votes.length === 0;
      });
      assert.deepEqual(forgetful, [], `after ${furtherWrites} further writes`);
    }
  }
});
