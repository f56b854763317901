import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeServerFrames } from "@quorate/net/codec";
import { GroupLeaders } from "../../../packages/net/src/server/group-leaders.ts";
import { TestClock } from "../../test-clock.ts";

function setUp() {
  const clock = new TestClock();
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

test("requests make the node read the leaders at most every 50 ms", () => {
  const { clock, known, leaders } = setUp();
  assert.deepEqual(
    [49, 1, 49].map((ms) => (clock.freeze(ms), leaders.refreshIfOld(), known.reads)),
    [1, 2, 2],
  );
});
