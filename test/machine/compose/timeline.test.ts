import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCbor } from "@quorate/base";
import { compose, encodeTimelineBatch } from "@quorate/machine";
import { begun } from "../begun.ts";
import { Group } from "../keyed-group.ts";
import { alarms, changed, repliesOf, restored } from "../log-of-machines.ts";

const JUMP = 1_000_000_000;

/** Shows what a machine learns of failovers. */
function createWitness() {
  const seen = { losses: [], context: null };
  const witness = changed(alarms, (machine, context) => {
    seen.context = context;
    machine.entriesLost = (at, survivingRevision) => seen.losses.push([survivingRevision, at.revision]);
  });
  return { seen, witness };
}

test("standby rule 10: a timeline raises the revision once, and without a loss changes nothing else", () => {
  const { seen, witness } = createWitness();
  const group = new Group({ machines: [witness] });
  const { digest } = group.composite;
  for (const timeline of [2, 2, 1]) {
    group.failOver(timeline, { isLossy: false });
    group.restart();
    assert.deepEqual([group.composite.timeline, group.revision], [2, 1 + JUMP]);
  }
  assert.deepEqual([seen.losses, group.log.note(1, 1, "a").error, group.status().isClosed], [[], "", false]);
  assert.notEqual(group.composite.digest, digest);
  group.failOver(3, { isLossy: false, revision: 5 * JUMP });
  assert.equal(group.revision, 5 * JUMP);
});

for (const lacksStandby of [undefined, true]) {
  test(`standby rule 10: a loss ends all sessions, is told to the machines, and closes a keyed group (lacksStandby: ${lacksStandby})`, () => {
    const { seen, witness } = createWitness();
    const group = new Group({ machines: [witness] });
    group.failOver(1, { lacksStandby });
    assert.deepEqual(
      [group.log.notes().ended, group.log.note(1, 1, "a").error, seen.losses],
      [[1], "SESSION_ENDED", [[1, 1 + JUMP]]],
    );
    assert.deepEqual(group.status().closing, {
      at: 1 + JUMP,
      lastRevision: 1,
      mayLackEntries: true,
      mayLackReceipts: lacksStandby === true,
    });
    assert.deepEqual(group.faults, []);
  });
}

test("a group that cannot be repaired yet stays open after a loss", () => {
  const group = new Group({ versions: { session: 3, "quorate.ranges": 1, rooms: 1 } });
  group.failOver();
  assert.equal(group.call("a", "x", group.log.open(1_000)), "x");
});

for (const [what, lockPauseMs, locksFromMs] of [
  ["the longest lifetime of a session", null, 3_600_100],
  ["the given time", 50, 150],
  ["no time", 0, 0],
] as const) {
  test(`after a loss, locks pause for ${what}, until the next clock step from then on`, () => {
    const { seen, witness } = createWitness();
    const group = new Group({ machines: [witness] });
    group.log.pass(100);
    group.failOver(1, { lockPauseMs });
    group.failOver(2, { lockPauseMs: lockPauseMs === 0 ? 0 : 1 });
    group.restart();
    for (const logTimeMs of locksFromMs === 0 ? [] : [locksFromMs - 1, locksFromMs]) {
      assert.equal(seen.context.locksFromMs, locksFromMs);
      group.log.nowMs = logTimeMs;
      group.send("alarms", encodeCbor(["now", 0]), group.log.open(1_000));
      group.log.pass(0);
    }
    assert.equal(seen.context.locksFromMs, 0);
  });
}

test("a log that has lost everything tells the machines that it then begins with, once", () => {
  const { seen, witness } = createWitness();
  const empty = compose([witness]);
  repliesOf(empty, encodeTimelineBatch(1, { revision: 0, isLossy: true, lockPauseMs: null }));
  begun(begun(restored(empty)));
  assert.deepEqual(seen.losses, [[0, JUMP]]);
});
