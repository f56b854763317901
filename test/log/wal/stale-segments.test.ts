import assert from "node:assert/strict";
import { test } from "node:test";
import type { DiskFile } from "../../../packages/log/src/disk/disk.ts";
import { segmentPath } from "../../../packages/log/src/wal/format.ts";
import { accepted, FORMED, Process, promised, textOf } from "./logs.ts";

const BALLOT = 1_025;

/** Writes one vote, and trims all but the last three. */
function advance(log: Process, slot: number): void {
  log.write(1, accepted(slot, BALLOT, `${slot}`.padEnd(700, ".")));
  log.opened.wal.group(1).trim(slot - 3, FORMED);
  log.turns.run();
}

test("removed segments that an earlier copy left in the folder cost nothing, and are deleted", () => {
  const log = new Process();
  log.write(1, promised(BALLOT));
  const earlierCopies: Map<string, Uint8Array>[] = [];
  let staleFiles = 0;
  for (let slot = 1; slot <= 30; slot++) {
    advance(log, slot);
    for (const [index, earlier] of earlierCopies.entries()) {
      const copy = new Process(log.disk);
      const expected = textOf(copy.opened.groups.get(1)!.durable.accepted);
      const stale = [...earlier].filter(([path]) => !log.disk.paths().includes(path));
      for (const [path, bytes] of stale) {
        const fill = (from: number, length: number): Uint8Array => bytes.subarray(from, from + length);
        copy.turns.finish<DiskFile>((done) => copy.disk.create(path, bytes.length, fill, done));
      }
      staleFiles += stale.length;
      const { opened, disk } = new Process(copy.disk);
      const what = `copies after slots ${index + 1} and ${slot}`;
      assert.deepEqual([opened.faults, opened.hasLostPromises], [[], false], what);
      assert.deepEqual(textOf(opened.groups.get(1)!.durable.accepted), expected, what);
      for (const [path] of stale) assert.ok(!disk.paths().includes(path), what);
    }
    earlierCopies.push(new Map(log.disk.paths().map((path) => [path, log.disk.bytes(path).slice()])));
  }
  assert.ok(staleFiles > 0);
});

test("a segment stays if only a torn unit says that it is no longer needed", () => {
  const log = new Process();
  log.write(1, promised(BALLOT));
  for (let slot = 1; slot <= 10; slot++) log.write(1, accepted(slot, BALLOT, "v".repeat(700)));
  log.opened.wal.group(1).trim(10, FORMED);
  let cases = 0;
  for (let slot = 11; log.disk.paths().includes(segmentPath(1)); slot++) {
    log.opened.wal.group(1).append([accepted(slot, BALLOT, "w".repeat(700))], () => undefined);
    log.turns.step();
    const lost = log.disk.copy(() => undefined);
    lost.crash(() => 0);
    const torn = log.disk.copy(() => undefined);
    let sectors = 0;
    torn.crash(({ kind }) => (kind !== "name" && sectors++ === 0 ? 512 : 0));
    if (sectors < 2) continue;
    cases += 1;
    const [afterTorn, afterLost] = [torn, lost].map((disk) => new Process(disk).disk.paths().includes(segmentPath(1)));
    assert.equal(afterTorn, afterLost, `slot ${slot}`);
  }
  assert.ok(cases > 0);
});
