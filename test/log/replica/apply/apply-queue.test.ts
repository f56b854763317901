import assert from "node:assert/strict";
import { test } from "node:test";
import { SESSION_MACHINE } from "@quorate/machine";
import { ENTRY_OVERHEAD_BYTES } from "@quorate/paxos";
import { ApplyQueue } from "../../../../packages/log/src/replica/apply/apply-queue.ts";
import { Health } from "../../../../packages/log/src/replica/apply/health.ts";
import { assertCases, Calls, entryOf, failureOf, membersOf, nothing, OWN_BALLOT } from "../fakes.ts";

const WITH = membersOf([1, 2, 3]);
const WITHOUT = membersOf([2, 3]);

/** Node 1 has applied slot 10. The members are `before` up to there, and `after` from slot 11 on. */
function start({
  version = 3,
  durableSlot = 99,
  startSlot = 0,
  before = WITH,
  after = before,
  lost = null,
  ...context
} = {}) {
  const calls = new Calls();
  const world = {
    failure: null as Error | null,
    skipped: [] as number[],
    undecided: undefined as unknown,
    resumed: null,
  };
  const applier = {
    appliedTo: 10,
    composite: { versions: new Map([[SESSION_MACHINE, version]]) },
    apply: ({ slot }, _skipped, resume) => {
      world.resumed = resume;
      if (world.failure !== null) throw world.failure;
      applier.appliedTo = slot;
    },
  };
  const memberships = [{ members: before }, { members: after }];
  const health = new Health();
  const queue = new ApplyQueue({
    context: {
      node: 1,
      incarnation: 7,
      isTrusted: false,
      timelineNumber: () => 1,
      areMembersLost: (members) => members === lost,
      ...context,
    },
    applier,
    health,
    agreement: {
      startSlot,
      findUndecided: () => world.undecided,
      skippedIn: () => world.skipped,
      noteFailure: nothing,
    },
    dispatcher: { durableSlot },
    membershipHistory: { membershipAt: (slot: number) => memberships[slot <= 10 ? 0 : 1] },
    mayApply: () => true,
    onFailure: calls.of("failed"),
    onSkipped: calls.of("skipped"),
    onJoined: calls.of("joined"),
  } as never);
  return { queue, health, applier, world, calls };
}

test("rule 28: a replica is the first to run an entry only as a member whose disk will show that it may have", () => {
  const runs = ({ entry = {}, replaces = false, ...setup }): boolean => {
    const { queue } = start(setup);
    queue.replacesLostMembers = replaces;
    queue.add([entryOf(11, entry)]);
    return queue.run(0);
  };
  assertCases(runs, [
    [{ durableSlot: 11 }, true],
    [{ durableSlot: 10 }, false],
    [{ durableSlot: 10, entry: { origin: OWN_BALLOT } }, true],
    [{ durableSlot: 10, startSlot: 11 }, true],
    [{ durableSlot: 10, entry: { kind: "noop" } }, true],
    [{ durableSlot: 10, version: 2 }, true],
    [{ durableSlot: 10, isTrusted: true }, true],
    [{ before: WITHOUT, after: WITH }, false],
    [{ before: membersOf([2], [1]) }, true],
    [{ incarnation: 8 }, false],
    [{ before: WITHOUT, after: WITH, lost: WITHOUT, replaces: true }, true],
    [{ before: WITHOUT, lost: WITHOUT }, false],
    [{ before: WITHOUT, replaces: true }, false],
    [{ before: WITHOUT, lost: WITHOUT, replaces: true, durableSlot: 10 }, false],
  ]);
});

test("other entries run as far as a peer has run them itself", () => {
  const runsTo = (reports: readonly (readonly [from: number, to: number])[]): number => {
    const { queue, applier } = start({ durableSlot: 0 });
    queue.add([11, 12, 13].map((slot) => entryOf(slot)));
    for (const [from, to] of reports) queue.confirm(from, to);
    queue.run(0);
    return applier.appliedTo;
  };
  const [one, two, later] = [
    [10, 11],
    [0, 12],
    [11, 13],
  ] as const;
  assertCases(runsTo, [
    [[one], 11],
    [[later], 10],
    [[two, one], 12],
    [[one, two], 12],
    [[two, later], 12],
  ]);
});

test("only entries that are not applied wait and count, also after a snapshot", () => {
  const { queue, applier } = start({ durableSlot: 11 });
  queue.add([9, 10, 11, 12, 13].map((slot) => entryOf(slot)));
  assert.deepEqual([queue.next?.slot, queue.bytes], [11, 3 * (ENTRY_OVERHEAD_BYTES + 1)]);
  queue.run(0);
  assert.deepEqual(
    [queue.next?.slot, queue.bytes, queue.findObstacle(0)],
    [12, 2 * (ENTRY_OVERHEAD_BYTES + 1), "unconfirmed"],
  );
  applier.appliedTo = 13;
  queue.snapshotInstalled();
  assert.deepEqual([queue.next, queue.bytes, queue.findObstacle(0)], [undefined, 0, null]);
});

test("rule 28 applies from the entry after the one that activates version 3 of sessions", () => {
  const { queue, applier } = start({ version: 2, durableSlot: 0 });
  applier.composite.versions.set(SESSION_MACHINE, 3);
  queue.add([entryOf(11), entryOf(12)]);
  queue.run(0);
  assert.equal(applier.appliedTo, 11);
});

test("an entry with a renounced call does not run", () => {
  const { queue, world } = start();
  world.undecided = { slot: 11, index: 1 };
  queue.add([entryOf(11)]);
  assert.deepEqual([queue.run(0), queue.findObstacle(0)], [false, "undecided"]);
});

test("a failed call is reported once, and retried on a rebuilt state with exponential backoff", () => {
  const { queue, health, world, calls } = start();
  world.failure = failureOf(1);
  queue.add([entryOf(11)]);
  let nowMs = 0;
  const fail = (): number => {
    assert.equal(queue.run(nowMs), false);
    const pauseMs = queue.retryAtMs - nowMs;
    nowMs += pauseMs;
    assert.deepEqual([queue.findObstacle(nowMs - 1), queue.findObstacle(nowMs)], ["failed", "torn"]);
    health.rebuilt();
    return pauseMs;
  };
  const pausesMs = Array.from({ length: 12 }, fail);
  assert.deepEqual([pausesMs[1], pausesMs[11], calls.take("failed")], [2 * pausesMs[0]!, pausesMs[10], ["failed"]]);
  world.failure = failureOf(2);
  assert.deepEqual([fail(), calls.take()], [pausesMs[0], ["failed"]], "another call begins anew");
});

test("once its failed call is skipped, an entry resumes at once", () => {
  const { queue, health, world, calls } = start();
  world.failure = Object.assign(failureOf(1), { resume: nothing });
  queue.add([entryOf(11)]);
  queue.run(0);
  Object.assign(world, { failure: null, skipped: [1] });
  assert.equal(queue.run(0), true);
  assert.deepEqual(
    [world.resumed, health.failure, health.isTorn, calls.take()],
    [nothing, null, false, ["failed", "skipped 11"]],
  );
});

test("a replica reports the entry that makes it a member, if rule 28 applies", () => {
  const reports = (setup: object): string[] => {
    const { queue, calls } = start(setup);
    queue.add([entryOf(11, { kind: "members" })]);
    queue.run(0);
    return calls.take();
  };
  assertCases(reports, [
    [{ before: WITHOUT, after: WITH }, ["joined 11"]],
    [{ before: WITHOUT, after: WITH, version: 2 }, []],
    [{ before: WITHOUT }, []],
    [{ before: WITH }, []],
  ]);
});

for (const { what, startSlot, isReplayPaused } of [
  { what: "a backlog is applied until its time is over", startSlot: 12, isReplayPaused: false },
  { what: "the replay at a start pauses when its time is over", startSlot: 13, isReplayPaused: true },
]) {
  test(what, () => {
    const clock = { nowMs: () => 6 * (applier.appliedTo - 10) };
    const { queue, applier } = start({ startSlot, clock });
    queue.add([11, 12, 13, 14, 15].map((slot) => entryOf(slot)));
    queue.run(0, 10);
    assert.deepEqual([applier.appliedTo, queue.canApply(0), queue.isReplayPaused], [12, true, isReplayPaused]);
    queue.run(0);
    assert.deepEqual([applier.appliedTo, queue.isReplayPaused], [15, false]);
  });
}
