import assert from "node:assert/strict";
import { test } from "node:test";
import { RANGES_MACHINE } from "@quorate/machine";
import { AttemptCalls } from "../../../packages/cluster/src/transactions/attempt-calls.ts";
import { CleanUp } from "../../../packages/cluster/src/transactions/clean-up.ts";
import { bugs, catalogOf, failure, fakeCluster, fakeNode, fakeReplica, gate, TestClock, track } from "../fakes.ts";

const ATTEMPT = { id: "a", coordinator: 3, beganAt: 1, patienceMs: 2_000 };
const INTENT = { intents: [{ attempt: ATTEMPT, revision: 4, slice: null }] };
const OUTCOME = { id: "b", revision: 7, participants: [3, 4] };

/** The replica of group 2 reports `unfinished`. The first check comes after 200 ms. */
function start(unfinished: object, state: object = {}) {
  const [clock, cluster] = [new TestClock(), fakeCluster()];
  const replica = fakeReplica({ versions: new Map([[RANGES_MACHINE, 2]]), ...state });
  const node = { hasReplica: true, recovered: 0, rounds: [] as unknown[] };
  replica.on.unfinished = unfinished;
  cluster.on = { inquire: { kind: "verdict", committedAt: 9 }, catalog: catalogOf(4) };
  const cleanUp = new CleanUp({
    bugs,
    clock,
    calls: new AttemptCalls(fakeNode(clock, cluster)),
    releases: { tryRound: (...all: unknown[]) => node.rounds.push(all) },
    findReplica: () => (node.hasReplica ? replica : undefined),
    onRecovered: () => node.recovered++,
  } as never);
  cleanUp.flag(2);
  return { clock, cluster, replica, node, cleanUp };
}

test("a group is checked once for all flags, and again only while it has something unfinished", async () => {
  const { clock, replica, node, cleanUp } = start({});
  cleanUp.flag(2);
  await clock.pass(1_000);
  assert.deepEqual([replica.trace(), clock.timers, node.rounds], ["unfinished", 0, []]);
  cleanUp.flag(3);
  await clock.pass(1_000);
  assert.equal(replica.trace(), "unfinished");
});

test("a closed clean-up has no timer", () => {
  const { clock, cleanUp } = start({});
  cleanUp.close();
  assert.equal(clock.timers, 0);
});

test("a group that is flagged after the close is not checked", async () => {
  const { clock, cleanUp } = start({});
  await clock.pass(200);
  cleanUp.close();
  cleanUp.flag(2);
  assert.equal(clock.timers, 0);
});

test("after its patience, an intent gets the verdict of its coordinator (rule 35)", async () => {
  const { clock, cluster, node } = start(INTENT);
  await clock.pass(200 + 1_999);
  assert.equal(cluster.trace(), "");
  await clock.pass(1);
  assert.equal(cluster.sent[1].committedAt, 9);
  assert.deepEqual([cluster.trace(), node.recovered, node.rounds], ["inquire@3 resolve@2", 1, []]);
});

test("a coordinator gets one inquiry at a time, and another if it has given no verdict", async () => {
  for (const answer of [failure("DEADLINE"), { kind: "declined" }]) {
    const { clock, cluster, node } = start(INTENT);
    const inquiry = (cluster.on.inquire = gate());
    await clock.pass(3_000);
    inquiry.open(answer);
    await clock.pass();
    assert.deepEqual([cluster.trace(), node.recovered], ["inquire@3", 0]);
    await clock.pass(200);
    assert.equal(cluster.trace(), "inquire@3");
  }
});

test("a follower only counts the time, so that it need not wait again as the leader", async () => {
  const { clock, cluster, replica } = start(INTENT, { openBallot: 0 });
  await clock.pass(3_000);
  assert.equal(cluster.trace(), "");
  replica.set({ openBallot: 6 });
  await clock.pass(200);
  assert.equal(cluster.trace(), "inquire@3 resolve@2");
});

test("a replica that has left and returned waits anew", async () => {
  const { clock, cluster, node, cleanUp } = start(INTENT);
  await clock.pass(200);
  node.hasReplica = false;
  await clock.pass(3_000);
  node.hasReplica = true;
  cleanUp.flag(2);
  await clock.pass(2_000);
  assert.equal(cluster.trace(), "");
});

test("a commit whose driver has stopped is resolved after a second, and then forgotten (rule 36)", async () => {
  const { clock, cluster, replica, node } = start({ outcomes: [OUTCOME] });
  await clock.pass(200 + 999);
  assert.equal(cluster.trace(), "");
  await clock.pass(1);
  assert.deepEqual([cluster.trace(), node.recovered], ["resolve@3 resolve@4", 1]);
  replica.on.unfinished = {};
  await clock.pass(1_000);
  assert.deepEqual(cluster.take(), [{ kind: "forget", at: 2, ids: ["b"], timeoutMs: 5_000 }]);
});

test("the commits of a coordinator are forgotten together, but not one that a participant has not resolved", async () => {
  const { clock, cluster, cleanUp } = start({});
  cluster.on.resolve = ({ id, at }) => (id === "c" && at === 4 ? failure("DEADLINE") : {});
  const finished = await Promise.all(["b", "c", "d"].map((id) => cleanUp.finishCommit(2, { ...OUTCOME, id })));
  await clock.pass(200);
  assert.deepEqual([finished, cluster.take("forget").map(({ ids }) => ids)], [[true, false, true], [["b", "d"]]]);
});

test("a commit is passed on only when the standby has it (standby rule 12)", async () => {
  const { clock, replica, cleanUp } = start({}, { standby: { lagSlots: 1, standbyTo: 9, lagMs: 0 } });
  const run = track(cleanUp.finishCommit(2, OUTCOME));
  await clock.pass(100);
  assert.equal(run.outcome, "pending");
  replica.set({ standby: { lagSlots: 0 } });
  await clock.pass(10);
  assert.equal(run.outcome, true);
});

test("the leader releases receipts and kept slices at each check", async () => {
  const releasable = { upTo: 5, groups: [3] };
  const keptSlices = [{ id: "s", slice: { machine: "m", span: { from: "a", end: "b" } }, target: 3, revision: 1 }];
  for (const [unfinished, round] of [
    [{ releasable }, [2, releasable, []]],
    [{ keptSlices }, [2, null, keptSlices]],
  ] as const) {
    const { clock, node } = start(unfinished);
    await clock.pass(400);
    assert.deepEqual(node.rounds, [round, round]);
  }
});

test("a check that fails is repeated, unless the replica has stopped or its log has no ranges", async () => {
  for (const [state, checks] of [
    [{}, 3],
    [{ error: failure("CLOSED") }, 1],
    [{ versions: new Map() }, 1],
  ] as const) {
    const { clock, replica } = start(failure("OVERLOADED"), state);
    await clock.pass(600);
    assert.equal(replica.take().length, checks);
  }
});
