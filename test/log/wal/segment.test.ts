import assert from "node:assert/strict";
import { test } from "node:test";
import { segmentPath } from "../../../packages/log/src/wal/format.ts";
import { SegmentSupply } from "../../../packages/log/src/wal/segment.ts";
import { CLUSTER, SMALL } from "./logs.ts";
import { diskWith, segmentFile } from "./segments.ts";

/** A supply whose disk has the old segment 1. `failAt(step, kind)` injects a fault into one operation, counted from 1. */
function setUp(spares = 1) {
  const { turns, disk, operations } = diskWith({ 1: segmentFile(1, []) });
  const events = [];
  const supply = new SegmentSupply({
    disk,
    clock: turns,
    cluster: CLUSTER,
    limits: SMALL,
    spares: Array.from({ length: spares }, () => ({})),
    numberLast: 8,
    usedCount: 2,
    mayGrow: () => true,
    isDamaged: () => false,
    onReady: () => events.push(supply.isDiskFull ? "full" : "ready"),
    onFailed: () => events.push("failed"),
  });
  const record = disk.fault;
  const failAt = (step, kind) =>
    (disk.fault = (operation) => record(operation) ?? (operations.length === step ? { kind, position: 0 } : null));
  const recycle = (bytes = SMALL.segmentBytes) => supply.recycle({ number: 1, bytes }, () => events.push("recycled"));
  const begin = { creation: () => supply.createSpares(), reuse: recycle };
  return { turns, disk, operations, supply, events, failAt, begin };
}

const changesIn = (operations) => operations.filter((operation) => !/^(?:open|close)/.test(operation));

for (const [work, steps] of [
  ["creation", 4],
  ["reuse", 7],
] as const) {
  test(`a ${work} that fails at any step is reported once, supplies no segment, and changes nothing more`, () => {
    for (let step = 1; step <= steps; step++) {
      const { turns, operations, supply, events, failAt, begin } = setUp();
      failAt(step, "error");
      begin[work]();
      turns.run();
      assert.deepEqual([events, supply.spares.length], [["failed"], 1], operations.join());
      assert.deepEqual(
        changesIn(operations.slice(step)).filter((each) => !each.startsWith("sync")),
        [],
      );
    }
  });

  test(`a ${work} that is abandoned at any step changes nothing more, even on a full disk`, () => {
    for (const isFull of [false, true])
      for (let turn = 0; turn < (isFull ? 3 : steps - 1); turn++) {
        const { turns, operations, supply, events, failAt, begin } = setUp(0);
        if (isFull) failAt(3, "full");
        begin[work]();
        for (let count = 0; count < turn; count++) turns.step();
        supply.abandon();
        const before = operations.length;
        turns.advance(1_000);
        supply.createSpares();
        assert.deepEqual([changesIn(operations.slice(before)), events.includes("ready")], [[], false]);
      }
  });
}

test("a creation that finds no space or descriptor is cleaned up and repeated", () => {
  for (const [step, kind] of [
    [1, "shortage"],
    [1, "full"],
    [3, "full"],
  ]) {
    const { turns, disk, supply, events, failAt } = setUp();
    failAt(step, kind);
    supply.createSpares();
    turns.advance(SMALL.fullRetryMs);
    assert.deepEqual([events, disk.paths()], [["full", "ready"], [1, 9].map(segmentPath)]);
  }
});

test("no retry is left after an earlier attempt has succeeded, or the supply is closed", () => {
  for (const end of [(supply) => supply.createSpares(), (supply) => supply.close(() => undefined)]) {
    const { turns, supply, failAt } = setUp();
    failAt(1, "full");
    supply.createSpares();
    turns.run();
    end(supply);
    turns.run();
    assert.equal(turns.next(), false);
  }
});

test("an old segment is reused, unless there are enough spares or it has another size", () => {
  for (const [spares, bytes, paths] of [
    [2, SMALL.segmentBytes, [segmentPath(9)]],
    [3, SMALL.segmentBytes, []],
    [2, 512, []],
  ]) {
    const { turns, disk, begin } = setUp(spares);
    begin.reuse(bytes);
    turns.run();
    assert.deepEqual(disk.paths(), paths);
  }
});

test("closing waits for the segment that is being reused", () => {
  const { turns, supply, events, begin } = setUp();
  begin.reuse();
  supply.close(() => events.push(`closed with ${supply.spares.length} spares`));
  turns.run();
  assert.deepEqual(events, ["closed with 2 spares", "recycled"]);
});

test("an old segment that cannot be reused for lack of space is removed instead", () => {
  const { turns, disk, events, failAt, begin } = setUp();
  failAt(1, "full");
  begin.reuse();
  turns.run();
  assert.deepEqual([events, disk.paths()], [["full", "recycled"], []]);
});

test("a reuse that finds no space does not leave a log full that has all its spares", () => {
  const { turns, disk, events, failAt, begin } = setUp(2);
  failAt(1, "full");
  begin.reuse();
  turns.run();
  assert.deepEqual([events, disk.paths()], [["ready", "recycled"], []]);
});
