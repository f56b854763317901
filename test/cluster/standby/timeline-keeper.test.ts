import assert from "node:assert/strict";
import { test } from "node:test";
import { TimelineKeeper } from "../../../packages/cluster/src/standby/timeline-keeper.ts";
import { fakeArbiter, FIRST, MARK, membersOf } from "./fake-sites.ts";

const OWN = { number: 2, id: 7 };
const RIVAL = { number: 2, id: 8 };

function start({ recorded = OWN, own = OWN, leads = true, rivalServes = false, standby = [] as number[] }) {
  const locks = new Set(rivalServes ? ["timeline/2/8"] : []);
  const arbiter = Object.assign(fakeArbiter({ timeline: recorded }), {
    isLocked: async (name: string) => locks.has(name),
    async tryLock(name: string) {
      locks.add(name);
      return { signal: { aborted: false }, release: async () => locks.delete(name) };
    },
  });
  const state = { openBallot: leads ? 5 : 0, membership: { members: membersOf([4], standby) }, isStopped: false };
  const timelines = { current: { ...own, isOpen: true }, yieldTo: () => (state.isStopped = true) };
  const keeper = new TimelineKeeper({ host: { timelines }, main: { state: () => state } } as never);
  return { arbiter, locks, state, keeper };
}

test("a leader records its timeline, and a tie stops only the unrecorded side (standby rules 20 and 21)", async () => {
  for (const { what, writes = false, stops = false, ...setup } of [
    { what: "the arbiter has missed the failover", recorded: FIRST, writes: true },
    { what: "the same, at a follower", recorded: FIRST, leads: false },
    { what: "a switchover keeps the timeline", recorded: OWN, standby: [1] },
    { what: "a restored cluster is in the first timeline", recorded: RIVAL, own: FIRST, rivalServes: true },
    { what: "the winner of a tie", recorded: OWN, rivalServes: true },
    { what: "the loser of a tie", recorded: RIVAL, rivalServes: true, stops: true },
    { what: "a follower of the loser", recorded: RIVAL, rivalServes: true, leads: false, stops: true },
    { what: "the winner is down, or holds an election", recorded: RIVAL },
    { what: "the winner's site has joined as the standby", recorded: RIVAL, standby: [1], writes: true },
  ]) {
    const { arbiter, state, keeper } = start(setup);
    await keeper.reconcile(arbiter as never, setup.recorded);
    assert.deepEqual(arbiter.record.timeline, writes ? OWN : setup.recorded, what);
    assert.deepEqual(arbiter.record.marks, writes ? [] : [MARK], what);
    assert.equal(state.isStopped, stops, what);
  }
});

test("a leader leaves a record alone that has changed since its read", async () => {
  const { arbiter, keeper } = start({ recorded: RIVAL });
  await keeper.reconcile(arbiter as never, FIRST);
  assert.deepEqual(arbiter.record.timeline, RIVAL);
});

test("a node holds the lock of its timeline only while it leads", async () => {
  const { arbiter, locks, state, keeper } = start({});
  await keeper.reconcile(arbiter as never, OWN);
  await keeper.releaseStaleLock(arbiter as never);
  assert.deepEqual([...locks], ["timeline/2/7"]);
  state.openBallot = 0;
  await keeper.releaseStaleLock(arbiter as never);
  assert.deepEqual([...locks], []);
});
