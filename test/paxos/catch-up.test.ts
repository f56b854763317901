import assert from "node:assert/strict";
import { test } from "node:test";
import type { DurableState, Entry } from "@quorate/paxos";
import { CatchUp } from "../../packages/paxos/src/learner/catch-up.ts";
import { majorityOf } from "./nodes.ts";
import {
  Actions,
  changeOf,
  chooseMembers,
  chooseTo,
  coreOf,
  entryOf,
  HIGH,
  limitsOf,
  LOW,
  OWN,
  peerOf,
  slotsOf,
  takeEvents,
  takeKinds,
  takeSent,
  THREE,
} from "./parts.ts";

function createNode(durable: Partial<DurableState> = {}) {
  const core = coreOf(THREE, durable, limitsOf({ messageBytesMax: 100, messageEntriesMax: 3 }));
  const actions = new Actions();
  const catchUp = new CatchUp(core, actions, durable.chosenTo ?? 0);
  const learn = (entries: Entry[], chosenTo = 0, floors: number[] = []) =>
    catchUp.onLearn(peerOf(core, 2), { kind: "learn", entries, floors, chosenTo });
  const serve = (slotFrom: number) => (
    catchUp.onFetch(peerOf(core, 2), { kind: "fetch", slotFrom }),
    takeSent(core).flatMap(({ entries }) => slotsOf(entries))
  );
  return { core, actions, catchUp, learn, serve };
}

test("a fetch is answered with chosen entries within the limits of a message, and at least one", () => {
  const { core, serve } = createNode({
    accepted: [60, 40, 1, 101, 1, 1, 1, 1, 1].map((bytes, index) => entryOf(index + 1, OWN, bytes)),
  });
  chooseTo(core, 8);
  assert.deepEqual([1, 3, 4, 5, 8, 9].map(serve), [[1, 2], [3], [4], [5, 6, 7], [8], []]);
  assert.deepEqual([takeEvents(core), core.supplyRequests.length], [["already known"], 0]);
});

test("the host supplies an entry that is no longer in memory, or whose floor is forgotten", () => {
  const { core, serve } = createNode();
  chooseTo(core, 1);
  chooseMembers(core, majorityOf(1, 2));
  chooseMembers(core, THREE);
  core.votes.dropTo(1);
  core.learner.forgetMembershipsBelow(3);
  assert.deepEqual([1, 2, 3].map(serve), [[], [], [3]]);
  assert.deepEqual(
    core.supplyRequests.takeAll(),
    [1, 2].map((slotFrom) => ({ to: 2, slotFrom, slotTo: 3 })),
  );
});

test("a node fetches once per heartbeat interval, but at once after it has learned a part of what it lacks", () => {
  const { core, catchUp, learn } = createNode();
  const fetchesAt = (nowMs: number) => ((core.nowMs = nowMs), catchUp.fetch(2), takeKinds(core).length);
  assert.deepEqual([0, 49, 50].map(fetchesAt), [1, 0, 1]);
  learn([entryOf(1)], 2);
  assert.deepEqual(takeSent(core), [{ to: [2], kind: "fetch", slotFrom: 2 }]);
  learn([entryOf(2)], 2);
  assert.deepEqual([takeSent(core), takeEvents(core)], [[], []]);
});

test("entries that are known, above a gap, or against a vote teach nothing", () => {
  const { core, actions, learn } = createNode({ base: 1, accepted: [entryOf(2, HIGH)] });
  for (const slot of [1, 3, 2]) learn([entryOf(slot)], 9);
  assert.deepEqual(
    [takeEvents(core), takeSent(core), actions.learnedCount],
    [["already known", "already known", "contradiction"], [], 0],
  );
});

test("each learned change gets its own floor, also after known ones", () => {
  const { core, learn } = createNode({ base: 1 });
  learn([changeOf(1, THREE), entryOf(2), changeOf(3, majorityOf(1, 2))], 3, [LOW, HIGH]);
  assert.equal(core.learner.membership.floor, HIGH);
});

test("an unreadable slot holds up the recovered slots above it until it is learned", () => {
  const { core, catchUp, learn } = createNode({
    accepted: [1, 2, 3, 4].map((slot) => entryOf(slot)),
    faulty: [2],
    chosenTo: 3,
  });
  catchUp.markRecovered(assert.fail);
  assert.deepEqual([core.learner.chosenTo, catchUp.lacksRecovered], [1, true]);
  learn([entryOf(2)]);
  assert.deepEqual([core.learner.chosenTo, catchUp.lacksRecovered], [3, false]);
});

test("a recovered slot without an entry is not marked as chosen", () => {
  const { core, catchUp } = createNode({ chosenTo: 1 });
  catchUp.markRecovered(assert.fail);
  assert.equal(core.learner.chosenTo, 0);
});
