import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeServerFrames } from "@quorate/net/codec";
import { GroupLeaders } from "../../../packages/net/src/server/group-leaders.ts";
import { FakeClock } from "../../client/fake-clock.ts";

function setUp() {
  const clock = new FakeClock();
  const known = { leaders: [[2, 1]], timeline: null, clusterId: 5, reads: 0 };
  const read = () => ((known.reads += 1), new Map(known.leaders));
  const leaders = new GroupLeaders(read, clock, { clusterId: () => known.clusterId, timeline: () => known.timeline });
  leaders.refresh();
  return { clock, known, leaders };
}

test("clients get a new message exactly if a leader, the timeline or the cluster has changed", () => {
  for (const [change, frames] of [
    [{}, null],
    [{ leaders: [] }, "5 0"],
    [{ timeline: { clusterId: 8, number: 2 } }, "5 8 1"],
    [{ clusterId: 6 }, "6 1"],
  ]) {
    const { known, leaders } = setUp();
    const { version, message } = leaders;
    Object.assign(known, change);
    leaders.refresh();
    leaders.refresh();
    const told = decodeServerFrames(leaders.message).map((frame) => frame.clusterId ?? frame.leaders.length);
    assert.equal(leaders.message === message ? null : told.join(" "), frames);
    assert.equal(leaders.version - version, frames === null ? 0 : 1);
  }
});

test("followers of a group hear only of its own changes, with 0 for no leader", () => {
  const { known, leaders } = setUp();
  const heard = [];
  for (const group of [2, 3]) leaders.follow(group, (leader) => heard.push(`${group}:${leader}`));
  for (known.leaders of [
    [
      [2, 1],
      [3, 4],
    ],
    [[3, 4]],
  ])
    leaders.refresh();
  assert.deepEqual([heard, leaders.leaderOf(2), leaders.leaderOf(3)], [["3:4", "2:0"], 0, 4]);
});

test("requests make the node read the leaders at most every 50 ms", () => {
  const { clock, known, leaders } = setUp();
  assert.deepEqual(
    [49, 1, 49].map((ms) => (clock.freeze(ms), leaders.refreshIfOld(), known.reads)),
    [1, 2, 2],
  );
});

test("after a request to an absent replica, the leaders are read every 50 ms for two seconds, or until close", async () => {
  const { clock, known, leaders } = setUp();
  leaders.noteRequest();
  leaders.noteRequest();
  await clock.pass(3000);
  assert.deepEqual([known.reads, clock.timers], [41, 0]);
  leaders.noteRequest();
  assert.equal(clock.timers, 1);
  leaders.close();
  assert.equal(clock.timers, 0);
});
