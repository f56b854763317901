import assert from "node:assert/strict";
import { test } from "node:test";
import { type PromiseMessage, quorumOf, SLOT_MAX } from "@quorate/paxos";
import { PreparePhase } from "../../packages/paxos/src/election/prepare-phase.ts";
import { PrepareRequests } from "../../packages/paxos/src/election/prepare-requests.ts";
import { promiseOf } from "./lone-engine.ts";
import { incarnationOf } from "./nodes.ts";
import { chooseTo, coreOf, entryOf, HIGH, LOW, OWN, takeSent, THREE } from "./parts.ts";

function createCandidate() {
  const core = coreOf();
  const prepare = new PreparePhase(OWN, 0);
  const merge = (node: number, page: Partial<PromiseMessage> = {}) =>
    prepare.merge(node, incarnationOf(node), { ...promiseOf(OWN, []), ...page });
  const hasQuorumFrom = (slot: number) => prepare.hasQuorumFrom(quorumOf(THREE), slot);
  return { core, prepare, merge, hasQuorumFrom, requests: new PrepareRequests(core, OWN, prepare) };
}

test("a promise counts only once all its pages have arrived, in order, up to the highest possible slot", () => {
  const { prepare, merge, hasQuorumFrom } = createCandidate();
  merge(1);
  assert.deepEqual([merge(2, { slotTo: 4 }), merge(2, { slotTo: 4 }), merge(2, { slotFrom: 6 })], [5, -1, -1]);
  assert.equal(merge(2, { slotFrom: 5, slotTo: SLOT_MAX - 1 }), SLOT_MAX);
  assert.deepEqual([hasQuorumFrom(1), prepare.isComplete(2, incarnationOf(2))], [false, false]);
  assert.equal(merge(2, { slotFrom: SLOT_MAX }), 0);
  assert.deepEqual(
    [hasQuorumFrom(1), prepare.isComplete(2, incarnationOf(2)), prepare.isComplete(2, 5)],
    [true, true, false],
  );
});

test("a promise does not count for an unreadable slot, which the leader must fill", () => {
  const { prepare, merge, hasQuorumFrom } = createCandidate();
  merge(1, { votes: [entryOf(2)] });
  merge(2, { faulty: [1, 4] });
  assert.deepEqual([hasQuorumFrom(4), hasQuorumFrom(5), prepare.highestReportedSlot], [false, true, 4]);
});

test("the vote with the highest ballot is kept until its slot is chosen", () => {
  const { prepare, merge } = createCandidate();
  [LOW, HIGH, OWN].forEach((ballot, index) => merge(index + 1, { votes: [entryOf(1, ballot), entryOf(2, ballot)] }));
  prepare.forgetTo(1);
  assert.deepEqual([prepare.valueAt(1), prepare.valueAt(2)], [null, entryOf(2, HIGH)]);
});

test("missing pages are requested again every heartbeat interval", () => {
  const { core, merge, requests } = createCandidate();
  const isDueAt = (nowMs: number) => ((core.nowMs = nowMs), requests.isDue);
  chooseTo(core, 2);
  merge(1);
  merge(2, { slotTo: 6 });
  assert.deepEqual([49, 50].map(isDueAt), [false, true]);
  requests.askMissing();
  assert.deepEqual(
    [core.loopback, takeSent(core).map(({ to, slotFrom }) => [to, slotFrom])],
    [
      [],
      [
        [[2], 7],
        [[3], 3],
      ],
    ],
  );
  assert.deepEqual([99, 100].map(isDueAt), [false, true]);
});

test("slots that a promise reports as chosen are fetched from the best informed node, every heartbeat interval", () => {
  const { core, merge, requests } = createCandidate();
  merge(3, { chosenTo: 4 });
  merge(2, { chosenTo: 3 });
  chooseTo(core, 3);
  const learnAt = (nowMs: number) => ((core.nowMs = nowMs), [requests.learnReportedSlots(), takeSent(core)]);
  const fetching = [false, [{ to: [3], kind: "fetch", slotFrom: 4 }]];
  assert.deepEqual([0, 49, 50].map(learnAt), [fetching, [false, []], fetching]);
  chooseTo(core, 4);
  assert.deepEqual(learnAt(100), [true, []]);
});

test("two nodes promise separately even if their disks have the same number", () => {
  const { prepare } = createCandidate();
  assert.deepEqual(
    [2, 3, 3].map((node) => prepare.merge(node, 5, promiseOf(OWN, []))),
    [0, 0, -1],
  );
});
