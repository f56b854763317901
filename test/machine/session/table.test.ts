import assert from "node:assert/strict";
import { test } from "node:test";
import { SESSION_LIMITS, type Settlement } from "@quorate/machine";
import { SessionTable } from "../../../packages/machine/src/session/table.ts";

function settlement(length: number): Settlement {
  return { error: "", bytes: new Uint8Array(length), revision: 1, logTimeMs: 0 };
}

test("what is frozen never changes: whoever changes a session changes a copy, once per freeze", () => {
  const table = new SessionTable(SESSION_LIMITS);
  table.open(1, 10, 5000, 0);
  table.storeSettlement(table.getForUpdate(1)!, 1, settlement(3));
  const frozen = table.freeze();
  const session = table.getForUpdate(1)!;
  assert.notEqual(session, frozen[0]);
  assert.equal(table.getForUpdate(1), session);
  table.renew(session, 77);
  table.storeSettlement(session, 2, settlement(3));
  table.release(session, 1);
  table.open(2, 20, 5000, 0);
  table.end(1);
  assert.equal(frozen.length, 1);
  const [first] = frozen;
  assert.deepEqual([first!.renewedMs, first!.requests.count, first!.requests.releasedTo], [0, 1, 0]);
});

test("the bytes of all results are counted through keeping, releasing, ending and expiring", () => {
  const table = new SessionTable(SESSION_LIMITS);
  for (const id of [1, 2, 3]) {
    table.open(id, id, 1000 * id, 0);
    table.storeSettlement(table.getForUpdate(id)!, 1, settlement(100));
    table.storeSettlement(table.getForUpdate(id)!, 2, settlement(100));
  }
  const each = table.resultBytesTotal / 6;
  table.freeze();
  table.release(table.getForUpdate(3)!, 1);
  assert.equal(table.resultBytesTotal, 5 * each);
  table.end(2);
  assert.equal(table.resultBytesTotal, 3 * each);
  table.expire(1000);
  assert.equal(table.resultBytesTotal, each);
});

test("where all results together are too many bytes, those who hold more than their share wait", () => {
  const table = new SessionTable({ ...SESSION_LIMITS, unreleasedBytesTotalMax: 1000 });
  table.open(1, 1, 1000, 0);
  table.open(2, 2, 1000, 0);
  table.storeSettlement(table.getForUpdate(1)!, 1, settlement(1000));
  table.storeSettlement(table.getForUpdate(2)!, 1, settlement(10));
  const refused = (): boolean[] => [1, 2].map((id) => table.isOverloaded(table.getForUpdate(id)!));
  assert.deepEqual(refused(), [true, false]);
  table.storeSettlement(table.getForUpdate(1)!, 2, settlement(1000));
  assert.deepEqual(
    refused(),
    [true, true],
    "at twice the bound everybody waits, or many small shares would be without bound",
  );
});

/** Returns a table whose sessions 1, 2, ... keep these numbers of bytes, overhead included. */
function tableWith(sizes: readonly number[], limits): SessionTable {
  const table = new SessionTable({ ...SESSION_LIMITS, ...limits });
  for (const [index, size] of sizes.entries()) {
    const session = table.open(index + 1, index + 1, 1_000, 0);
    if (size > 0) table.storeSettlement(session, 1, settlement(size - 64));
  }
  return table;
}

for (const [sizes, limits, isOverloaded] of [
  [[99], { unreleasedBytesMax: 100 }, false],
  [[100], { unreleasedBytesMax: 100 }, true],
  [[199, 0], { unreleasedBytesTotalMax: 200 }, false],
  [[200, 0], { unreleasedBytesTotalMax: 200 }, true],
  [[100, 299], { unreleasedBytesTotalMax: 200 }, false],
  [[100, 300], { unreleasedBytesTotalMax: 200 }, true],
] as const) {
  test(`with ${JSON.stringify(limits)}, the first of sessions with ${sizes.join(" and ")} bytes ${isOverloaded ? "waits" : "goes on"}`, () => {
    const table = tableWith(sizes, limits);
    assert.equal(table.isOverloaded(table.getForUpdate(1)), isOverloaded);
  });
}

test("at twice the limit of all results, the largest sessions must go, the older one first, until the rest is below the limit", () => {
  const endedOf = (...sizes: number[]) => tableWith(sizes, { unreleasedBytesTotalMax: 200 }).findLargest();
  assert.deepEqual([endedOf(100, 299), endedOf(100, 300), endedOf(100, 100, 200)], [[], [2], [1, 3]]);
});
