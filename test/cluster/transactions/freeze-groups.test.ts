import assert from "node:assert/strict";
import { test } from "node:test";
import { FREEZE_TOPIC, freezeCodec, freezeGroups } from "@quorate/cluster";
import { failure, fakeCluster, gate, nodeReportOf } from "../fakes.ts";
import { TestClock } from "../../test-clock.ts";

const frozen = ({ content }) => freezeCodec.encode(10 * freezeCodec.decode(content));

/** Node 1 is silent. Node 2 leads group 1, and node 3 leads group 2. */
function start(on: object = {}) {
  const [cluster, clock] = [fakeCluster(), new TestClock()];
  cluster.on = { [FREEZE_TOPIC]: frozen, ...on };
  const sources = new Map([
    ["node:2", nodeReportOf(2, [{ group: 1, role: "leader" }, { group: 2 }])],
    ["node:3", nodeReportOf(3, [{ group: 1 }, { group: 2, role: "leader" }])],
  ]);
  const freeze = (groups: number[], misses = 0) =>
    clock.finish(
      freezeGroups(
        cluster.quorate,
        groups.filter((group) => group !== 1),
        { clock, id: "p", sources, timeoutMs: 10_000, misses, pausesMain: groups.includes(1) },
      ),
    );
  return { cluster, clock, freeze };
}

test("all groups are reached before any pauses, and pause before any is frozen; the main group freezes first and resumes last (rule 43)", async () => {
  const { cluster, clock, freeze } = start();
  assert.deepEqual(await freeze([1, 2]), [
    { endpoint: "node:2", slot: 10 },
    { endpoint: "node:3", slot: 20 },
  ]);
  assert.equal(cluster.trace(), "resume@2 resume@1 pause@2 pause@1 freeze-group@2 freeze-group@3 resume@2 resume@1");
  assert.equal(clock.timers, 0);
});

test("no group pauses if one cannot be reached", async () => {
  const { cluster, freeze } = start({ resume: ({ at }) => (at === 2 ? failure("DEADLINE") : undefined) });
  await assert.rejects(freeze([1, 2]), { code: "DEADLINE" });
  assert.deepEqual(cluster.take("pause"), []);
});

test("a pause may last longer in a slow cluster, and after a failed try", async () => {
  const ttlAfter = async (roundMs: number, misses: number): Promise<number> => {
    const { cluster, clock, freeze } = start();
    cluster.on.resume = () => new Promise<void>((resolve) => clock.after(roundMs, resolve));
    await freeze([2], misses);
    return cluster.take("pause")[0].ttlMs;
  };
  const usualMs = await ttlAfter(10, 0);
  assert.equal(await ttlAfter(3_000, 0), 12_000);
  assert.equal(await ttlAfter(10, 2), 4 * usualMs);
  assert.equal(await ttlAfter(9_000, 2), 60_000);
});

test("a pause that has expired before the freeze fails the backup", async () => {
  for (const [group, resume] of [
    [1, "absent"],
    [2, { kind: "declined" }],
  ] as const)
    await assert.rejects(start({ resume }).freeze([group]), { code: "TOO_STALE" });
});

test("a node that falls silent during the pause delays it by less than a second", async () => {
  const { clock, freeze } = start({ [FREEZE_TOPIC]: (request) => (request.at === 3 ? gate() : frozen(request)) });
  assert.deepEqual((await freeze([2]))[1], { endpoint: "node:2", slot: 20 });
  assert.ok(clock.nowMs() < 1_000);
});

for (const code of ["NO_LEADER", "OVERLOADED", "TOO_STALE"] as const)
  test(`a brief ${code} of all running nodes does not make the pause wait for a silent one`, async () => {
    const { cluster, clock, freeze } = start();
    cluster.on[FREEZE_TOPIC] = (request) =>
      request.at === 1 ? gate() : clock.nowMs() < 150 ? failure(code) : frozen(request);
    assert.deepEqual((await freeze([2]))[0], { endpoint: "node:2", slot: 10 });
    assert.ok(clock.nowMs() < 1_000);
    assert.equal(clock.timers, 0);
  });

test("each node is asked to freeze a group, silent ones last, and after a failure the groups are resumed", async () => {
  for (const [error, expected, asked] of [
    [failure("NO_LEADER"), { code: "NO_REPLICA" }, "freeze-group@2 freeze-group@3 freeze-group@1"],
    [new TypeError("a bug"), TypeError, "freeze-group@2"],
  ] as const) {
    const { cluster, freeze } = start({ [FREEZE_TOPIC]: error });
    await assert.rejects(freeze([2]), expected);
    assert.equal(cluster.trace(), `resume@2 pause@2 ${asked} resume@2`);
  }
});
