import assert from "node:assert/strict";
import { test } from "node:test";
import { RecordType } from "../../../packages/log/src/wal/format.ts";
import { GroupFacts } from "../../../packages/log/src/wal/group-facts.ts";
import { FAULTY_SLOTS_MAX } from "../../../packages/log/src/wal/record-payload.ts";
import { SlotIndex } from "../../../packages/log/src/wal/slot-index.ts";
import { accepted, entry, FORMED, promised } from "./logs.ts";

const epoch = (slot, floor = 0, leaseMs = 0) => ({ members: { ...FORMED.members, leaseMs }, slot, floor });
const members = (...values) => ({ kind: "members", membership: epoch(...values) });
const chosen = (slot) => ({ kind: "chosen", slot });
const trim = (base, membership = FORMED, hasLeft = false) => ({ kind: "trim", base, membership, hasLeft });
const lease = (leaseMsMax, membershipSlot = 0) => ({ kind: "lease", leaseMsMax, membershipSlot });

/** Applies the first record in segment 1, the second in segment 2, and so on. */
function factsOf(...records) {
  const facts = new GroupFacts();
  records.forEach((record, at) => facts.applyRecord(record, false, at + 1));
  return facts;
}

function durableOf(facts, votes = [], coveredTo = 0) {
  const index = new SlotIndex();
  for (const vote of votes) index.add(typeof vote === "number" ? entry(vote, 1, "") : vote);
  return facts.toDurable(index, coveredTo, 0);
}

const lose = (facts, type, subject = 0) => facts.noteLostRecord({ type: RecordType[type], subject, summary: null });

test("a vote, a ballot floor, a summary and a damaged promise each promise their ballot", () => {
  const [summarized, damaged] = [factsOf(), factsOf()];
  summarized.applySummary({ promised: 7, promisedLost: false, slotLast: 0 });
  lose(damaged, "promised", 7);
  for (const facts of [
    factsOf(accepted(1, 7)),
    factsOf(members(1, 7)),
    factsOf(trim(1, epoch(1, 7))),
    summarized,
    damaged,
  ])
    assert.equal(facts.promised, 7);
});

test("the highest slot follows votes, summaries, damaged votes and doubts", () => {
  const facts = factsOf(accepted(3, 1));
  const seen = [facts.slotLast];
  for (const step of [
    () => facts.applySummary({ promised: 1, promisedLost: false, slotLast: 4 }),
    () => lose(facts, "accepted", 5),
    () => facts.noteUnknownLoss(),
    () => facts.markLostTailVotes(2),
  ]) {
    step();
    seen.push(facts.slotLast);
  }
  assert.deepEqual(seen, [3, 4, 5, 5, 7]);
});

for (const [kind, recordOf] of Object.entries({ promised, chosen, trim }))
  test(`of two ${kind} records, the log needs the higher one, and the later one if they are equal`, () => {
    for (const [second, needed] of [
      [4, 1],
      [5, 2],
      [6, 2],
    ]) {
      const facts = factsOf(recordOf(5), recordOf(second));
      assert.deepEqual([facts.factsIn(needed), facts.factsIn(3 - needed)], [[recordOf(Math.max(5, second))], []]);
    }
  });

test("a ballot that only votes promise is written down before any segment is removed", () => {
  assert.deepEqual(factsOf(promised(5), accepted(1, 6)).factsIn(2), [promised(6)]);
});

test("the first record of a chosen slot is kept, even if a membership is known beyond it", () => {
  assert.deepEqual(factsOf(members(5), chosen(3)).factsIn(2), [chosen(3)]);
});

test("a copy of a record does not replace a newer original", () => {
  const facts = factsOf(lease(200));
  facts.applyRecord(lease(100), true, 2);
  assert.equal(durableOf(facts).leaseMsMax, 200);
});

test("a membership is kept only if it is newer than that of the checkpoint", () => {
  const facts = factsOf(trim(5, epoch(3)), members(3), members(4));
  assert.deepEqual(durableOf(facts).memberships, [epoch(3), epoch(4)]);
});

for (const [type, records] of [
  ["accepted", [{ kind: "faulty", slots: [9] }]],
  ["lease", [{ kind: "faulty", slots: [] }, lease(9)]],
  ["promisedLost", [{ kind: "faulty", slots: [] }, { kind: "promised-lost" }]],
  ["faulty", [{ kind: "faulty", slots: [] }]],
  ["unknown", [{ kind: "faulty", slots: [] }, { kind: "promised-lost" }]],
] as const)
  test(`the loss of a record of type ${type} must be recorded, even if the record of another loss follows`, () => {
    const facts = factsOf();
    lose(facts, type, 9);
    facts.applyRecord({ kind: "faulty", slots: [] }, false, 1);
    assert.deepEqual([facts.mustRecordLoss, facts.createLossRecords()], [true, records]);
  });

test("a promise stays lost once a record or a summary has said so", () => {
  const summary = { promised: 1, promisedLost: false, slotLast: 0 };
  const summarized = factsOf();
  summarized.applySummary({ ...summary, promisedLost: true });
  for (const facts of [summarized, factsOf({ kind: "promised-lost" })]) {
    facts.applySummary(summary);
    assert.equal(facts.promisedLost, true);
  }
});

test("a replica no longer counts as having left if a lost record may have said that it is back", () => {
  for (const [type, base] of [
    ["trim", 8],
    ["unknown", 3],
  ]) {
    const facts = factsOf(trim(3, FORMED, true));
    lose(facts, type, 8);
    assert.deepEqual([facts.hasLeft, facts.base], [false, base]);
  }
});

test("an unknown loss damages the slots above those that were chosen before it, up to the next summary", () => {
  for (const record of [chosen(2), members(2)]) {
    const facts = factsOf(record);
    facts.beginDamagedPart();
    facts.applyRecord(chosen(4), false, 1);
    facts.noteUnknownLoss();
    facts.applySummary({ promised: 1, promisedLost: false, slotLast: 5 });
    assert.deepEqual(facts.faultySlots(), [3, 4, 5]);
  }
});

test("more damaged slots than the log can list cost the promise instead", () => {
  const doubted = factsOf();
  lose(doubted, "faulty");
  doubted.applyRecord({ kind: "faulty", slots: [] }, false, 1);
  doubted.markLostTailVotes(FAULTY_SLOTS_MAX + 1);
  const holed = factsOf(chosen(FAULTY_SLOTS_MAX + 1));
  for (const facts of [doubted, holed]) {
    const { faulty, promisedLost } = durableOf(facts);
    assert.deepEqual([faulty.length, promisedLost, facts.mustRecordLoss], [0, true, true]);
  }
});

test("a slot that a checkpoint or snapshot covers is not damaged", () => {
  const facts = factsOf({ kind: "faulty", slots: [2, 3, 4] }, trim(2));
  assert.deepEqual([facts.faultySlots(), durableOf(facts, [], 3).faulty], [[3, 4], [4]]);
});

test("a chosen slot without a vote is damaged, and that is recorded once", () => {
  const facts = factsOf(chosen(4));
  assert.deepEqual(
    [durableOf(facts, [3], 1).faulty, facts.faultySlots(), facts.mustRecordLoss],
    [[2, 4], [2, 4], true],
  );
  const recorded = factsOf(chosen(1), { kind: "faulty", slots: [1] });
  durableOf(recorded);
  assert.equal(recorded.mustRecordLoss, false);
});

test("a change of the members counts as chosen only once its membership is recorded", () => {
  const votes = [1, { ...entry(2, 1, ""), kind: "members" }, 3];
  assert.equal(durableOf(factsOf(chosen(3)), votes).chosenTo, 1);
  assert.equal(durableOf(factsOf(members(2), chosen(3)), votes).chosenTo, 3);
});

test("the longest lease includes those of the memberships from the recorded slot on", () => {
  const leaseMsFrom = (slot) => durableOf(factsOf(members(2, 0, 900), lease(100, slot))).leaseMsMax;
  assert.deepEqual([2, 3].map(leaseMsFrom), [900, 100]);
});

test("a copy of a lost promise that lands after the regained vote is dropped, also at the next start", () => {
  const [lost, regained] = [{ kind: "promised-lost" } as const, { kind: "faulty", slots: [], regainedAt: 1 }];
  const running = factsOf(lost, regained);
  running.recordMovedFact(lost, 1, 3);
  assert.deepEqual(running.factsIn(3), []);
  const restarted = factsOf(regained);
  restarted.applyRecord(lost, true, 3);
  assert.equal(restarted.promisedLost, false);
});
