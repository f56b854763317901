import assert from "node:assert/strict";
import { test } from "node:test";
import { AttemptCalls } from "../../../packages/cluster/src/transactions/attempt-calls.ts";
import { Releases } from "../../../packages/cluster/src/transactions/releases.ts";
import { failure, fakeCluster, fakeNode, gate } from "../fakes.ts";
import { TestClock } from "../../test-clock.ts";

const RELEASABLE = { upTo: 5, groups: [3, 4] };
const SLICES = [{ id: "s", target: 5 }] as never;

/** The standby lags in group `lagging`. */
function start(lagging = 0) {
  const [clock, cluster] = [new TestClock(), fakeCluster()];
  const check = { isStored: async (groups: number[]) => !groups.includes(lagging) };
  return { clock, cluster, releases: new Releases(clock, new AttemptCalls(fakeNode(clock, cluster)), check as never) };
}

test("receipts and kept slices go only when the standby has all groups that they concern", async () => {
  for (const [lagging, expected] of [
    [0, "release@3 release@4 release-slice@2 release@2"],
    [1, "release-slice@2"],
    [2, ""],
    [4, "release-slice@2"],
    [5, "release@3 release@4 release@2"],
  ] as const) {
    const { cluster, releases } = start(lagging);
    await releases.tryRound(2, RELEASABLE, SLICES);
    assert.equal(cluster.trace(), expected);
  }
});

test("the coordinator keeps its list of partners until all of them have released", async () => {
  for (const answer of [failure("DEADLINE"), { kind: "declined" }]) {
    const { cluster, releases } = start();
    cluster.on.release = ({ at }) => (at === 4 ? answer : {});
    await releases.tryRound(2, RELEASABLE, []);
    assert.equal(cluster.trace(), "release@3 release@4");
  }
});

test("a group has one round at a time, and then pauses", async () => {
  const { clock, cluster, releases } = start();
  const released = (cluster.on.release = gate());
  void releases.tryRound(2, RELEASABLE, []);
  const triesAfter = async (ms: number) => {
    await clock.pass(ms);
    cluster.take();
    await releases.tryRound(2, null, SLICES);
    return cluster.trace();
  };
  assert.equal(await triesAfter(5_000), "");
  released.open();
  assert.deepEqual([await triesAfter(500), await triesAfter(5_000)], ["", "release-slice@2"]);
});
