import assert from "node:assert/strict";
import { test } from "node:test";
import { FREEZE_TOPIC, freezeCodec, freezeGroups } from "@quorate/cluster";
import { failure, fakeCluster } from "../fakes.ts";

function start(on: object = {}) {
  const cluster = fakeCluster();
  cluster.on = { [FREEZE_TOPIC]: ({ content }) => freezeCodec.encode(10 * freezeCodec.decode(content)), ...on };
  return cluster;
}

test("all groups pause before any is frozen, and the nodes share the work (rule 43)", async () => {
  const cluster = start();
  assert.deepEqual(await freezeGroups(cluster.quorate, [1, 2], "p"), [
    { endpoint: "node:2", slot: 10 },
    { endpoint: "node:3", slot: 20 },
  ]);
  assert.equal(cluster.trace(), "pause@1 pause@2 freeze-group@2 freeze-group@3 resume@1 resume@2");
});

test("a pause that has expired before the freeze fails the backup", async () => {
  for (const [group, resume] of [
    [1, "absent"],
    [2, { kind: "declined" }],
  ] as const)
    await assert.rejects(freezeGroups(start({ resume }).quorate, [group], "p"), { code: "TOO_STALE" });
});

test("each node is asked to freeze a group, and after a failure the groups are resumed", async () => {
  for (const [error, expected, trace] of [
    [failure("NO_LEADER"), { code: "NO_REPLICA" }, "pause@2 freeze-group@3 freeze-group@1 freeze-group@2 resume@2"],
    [new TypeError("a bug"), TypeError, "pause@2 freeze-group@3 resume@2"],
  ] as const) {
    const cluster = start({ [FREEZE_TOPIC]: error });
    await assert.rejects(freezeGroups(cluster.quorate, [2], "p"), expected);
    assert.equal(cluster.trace(), trace);
  }
});
