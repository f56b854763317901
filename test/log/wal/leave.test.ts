import assert from "node:assert/strict";
import { test } from "node:test";
import type { DurableState, MembershipEpoch } from "@quorate/paxos";
import { readWrittenRecords, segmentKeyOf } from "../../../packages/log/src/wal/written-records.ts";
import { accepted, CLUSTER, FORMED, Process, promised } from "./logs.ts";

const LAST: MembershipEpoch = { ...FORMED, slot: 9, floor: 70 };

/** Returns a log in which group 2 has voted in slots 1 to 12, and has left after slot 10. */
function withGroupLeft(): { readonly log: Process; readonly state: DurableState } {
  const log = new Process();
  log.write(1, promised(3));
  log.write(2, promised(77), { kind: "members", membership: LAST });
  for (let slot = 1; slot <= 12; slot++) log.write(2, accepted(slot, 60));
  log.write(2, { kind: "chosen", slot: 10 });
  const states: DurableState[] = [];
  log.opened.wal.group(2).leave(10, LAST, (state) => states.push(state));
  log.turns.run();
  return { log, state: states[0]! };
}

function assertLeft(state: DurableState): void {
  const { promised: ballot, base, memberships, accepted: votes, chosenTo, faulty } = state;
  assert.deepEqual([ballot, base, memberships, votes, chosenTo, faulty], [77, 10, [LAST], [], 10, []]);
}

/** Writes to group 1 until none of the present segments is left. */
function replaceSegments(log: Process): void {
  const segments = (): readonly string[] => log.disk.paths().filter((path) => path.endsWith(".seg"));
  const first = segments();
  for (let slot = 1; segments().some((path) => first.includes(path)); slot++) {
    log.write(1, accepted(slot, 3, "x".repeat(900)));
    log.opened.wal.group(1).trim(slot, FORMED);
    log.turns.run();
  }
}

test("a group that was left keeps its promised ballot and members, but no votes, however old its records are", () => {
  const { log, state } = withGroupLeft();
  assertLeft(state);
  replaceSegments(log);
  for (const next of [log.reopen(), log.reopen().reopen()]) {
    const { durable, hasLeft } = next.opened.groups.get(2)!;
    assertLeft(durable);
    assert.equal(hasLeft, true);
  }
});

test("a group that was left takes less than 500 bytes in the log", () => {
  const { log } = withGroupLeft();
  replaceSegments(log);
  const found = log.disk
    .paths()
    .filter((path) => path.endsWith(".seg"))
    .flatMap((path) => readWrittenRecords(segmentKeyOf(CLUSTER, path)!, log.disk.bytes(path)).intact);
  const bytes = found.filter(({ group }) => group === 2).reduce((sum, record) => sum + record.bytes, 0);
  assert.ok(bytes > 0 && bytes < 500, `${bytes} bytes`);
});

test("a group that was left and started again has left no more, and keeps its new votes", () => {
  const { log } = withGroupLeft();
  const later = { ...LAST, slot: 20, floor: 80 };
  log.opened.wal.group(2).trim(21, later);
  log.write(2, promised(90), accepted(22, 90));
  const next = log.reopen();
  const { durable, hasLeft } = next.opened.groups.get(2)!;
  assert.equal(hasLeft, false);
  assert.deepEqual([durable.promised, durable.base, durable.memberships], [90, 21, [later]]);
  assert.deepEqual(
    durable.accepted.map(({ slot }) => slot),
    [22],
  );
});

test("no copy of a vote follows the record by which its group leaves", () => {
  const log = new Process();
  log.write(2, promised(77), { kind: "members", membership: LAST }, accepted(11, 60));
  for (let slot = 1; slot <= 8; slot++) log.write(1, accepted(slot, 3, "x".repeat(900)));
  log.opened.wal.freeOldestSegment();
  log.opened.wal.group(2).leave(10, LAST, () => undefined);
  log.turns.run();
  assertLeft(log.reopen().opened.groups.get(2)!.durable);
});
