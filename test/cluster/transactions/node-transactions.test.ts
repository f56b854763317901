import assert from "node:assert/strict";
import { test } from "node:test";
import { FREEZE_TOPIC, freezeCodec } from "@quorate/cluster";
import {
  COMMIT_ADDRESS,
  commitRequests,
  PARTS_MAX,
  RANGES_ADDRESS,
  RANGES_MACHINE,
  rangesCommands,
} from "@quorate/keyed";
import { FIRST_KEYED_GROUP, GROUPS_MAX } from "@quorate/ranges";
import { NodeTransactions } from "../../../packages/cluster/src/transactions/node-transactions.ts";
import {
  aborting,
  callback,
  failure,
  fakeCluster,
  fakeNode,
  fakeReplica,
  gate,
  inTurn,
  membershipOf,
  NO_BYTES,
  nothing,
} from "../fakes.ts";
import { TestClock } from "../../test-clock.ts";

const WITH_STANDBY = { membership: membershipOf([1], { standby: { mode: "performance", arbiter: "" } }) };
const SPAN = { from: "a", end: "b" };
const PART = { kind: "read", index: 0, machine: "m", span: SPAN, keys: 0, revision: 1 };

/** This node leads group 2 of the groups 2 and 3. */
function start(state: object = {}, { isStandbySet = false, mainState = {} } = {}) {
  const [clock, cluster] = [new TestClock(), fakeCluster()];
  const replica = fakeReplica({ versions: new Map([[RANGES_MACHINE, 2]]), ...state });
  const main = fakeReplica({ group: 1, ...mainState });
  const transactions = new NodeTransactions({
    ...fakeNode(clock, cluster, { mainReplica: () => main }),
    ...{ isStandbySet: () => isStandbySet, countGroups: () => 2 },
  } as never);
  const served = transactions.serve(replica as never, replica as never);
  cluster.on.reserve = { kind: "reserved", results: [] };
  replica.on.decide = ({ attempt: { id }, abort }) =>
    abort === null ? { kind: "committed", id, votes: [], results: [] } : aborting(abort.cause);
  const submit = (address: string, bytes: Uint8Array) => {
    const done = callback();
    served.submit({ session: 4, number: 1 }, 0, address, bytes, done);
    return done;
  };
  const commit = (groups: readonly (number | object)[], more: object = {}) => {
    const parts = groups.map((group) => (typeof group === "number" ? { group, parts: [PART] } : group));
    const request = { kind: "commit", groups: parts, claimant: null, patienceMs: 1, ...more };
    return submit(COMMIT_ADDRESS, commitRequests.encode(request as never));
  };
  return { clock, cluster, replica, main, transactions, served, submit, commit };
}

test("a commit is decided under the request id of its client, with at least the least patience", async () => {
  const { clock, cluster, replica, transactions, commit } = start();
  const calls = [commit([2, 3]), commit([2, 3], { patienceMs: 3_000 })];
  await clock.pass();
  const [first, second] = replica.take("decide");
  assert.deepEqual([first.requestId, first.attempt.beganAt], [{ session: 4, number: 1 }, 10]);
  assert.deepEqual([first.attempt.patienceMs, second.attempt.patienceMs], [2_000, 3_000]);
  assert.notEqual(first.attempt.id, second.attempt.id);
  assert.deepEqual(
    [calls.flatMap(({ codes }) => codes), [...transactions.outcomes]],
    [["ok", "ok"], [["committed", 2]]],
  );
  await transactions.close();
  assert.equal(cluster.open, 0);
});

test("other groups reserve keys only for an open leader that knows them, under version 2", async () => {
  for (const [state, groups, reserves] of [
    [{}, [2, 3], 1],
    [{}, [2, 4], 0],
    [{ openBallot: 0 }, [2, 3], 0],
    [{ versions: new Map([[RANGES_MACHINE, 1]]) }, [2, 3], 0],
  ] as const) {
    const { clock, cluster, commit } = start(state);
    commit(groups);
    await clock.pass();
    assert.equal(cluster.take("reserve").length, reserves);
  }
});

test("a commit must begin with its coordinator, name keyed groups in order, and have parts in each", async () => {
  const last = FIRST_KEYED_GROUP + GROUPS_MAX - 1;
  const withParts = (length: number) => ({ group: 3, parts: Array.from({ length }, () => PART) });
  for (const [groups, code] of [
    [[], "BAD_COMMAND"],
    [[3], "BAD_COMMAND"],
    [[2, 2], "BAD_COMMAND"],
    [[2, 4, 3], "BAD_COMMAND"],
    [[2, last], "ok"],
    [[2, last + 1], "BAD_COMMAND"],
    [[2, withParts(0)], "BAD_COMMAND"],
    [[2, withParts(PARTS_MAX - 1), 9], "BAD_COMMAND"],
    [[2, withParts(PARTS_MAX - 2), 9], "ok"],
  ] as const) {
    const { clock, commit } = start();
    const done = commit(groups);
    await clock.pass();
    assert.deepEqual(done.codes, [code]);
  }
});

test("only commits of the same line wait for each other", async () => {
  const { clock, replica, commit } = start();
  const decided = (replica.on.decide = gate());
  for (const line of [7, 7, 8, undefined, undefined, undefined]) commit([2], { line });
  await clock.pass();
  assert.equal(replica.take().length, 5);
  decided.open(aborting("changed"));
  await clock.pass();
  assert.equal(replica.take().length, 1);
});

test("a step of an attempt is answered when the standby has it, any other call at once (standby rule 12)", async () => {
  const { clock, submit } = start({ standby: { lagSlots: 1, standbyTo: 9, lagMs: 0 } });
  const calls = [
    submit(RANGES_ADDRESS, rangesCommands.encode({ kind: "unclaim", id: "c" })),
    submit("rooms", NO_BYTES),
  ];
  await clock.pass(100);
  assert.deepEqual([calls[0]!.codes, calls[1]!.codes], [[], ["ok"]]);
  await clock.until(() => calls[0]!.codes[0] === "ok");
});

test("attempts leave receipts as soon as the group or the catalog names a standby", async () => {
  for (const [state, isStandbySet, expected] of [
    [{}, false, undefined],
    [WITH_STANDBY, false, true],
    [{}, true, true],
  ] as const) {
    const { replica, commit } = start(state, { isStandbySet });
    commit([2]);
    assert.equal(replica.take("decide")[0].attempt.hasStandby, expected);
  }
});

test("a move knows of a standby from any source", () => {
  for (const { state = {}, options = {}, hasStandby } of [
    { hasStandby: false },
    { state: WITH_STANDBY, hasStandby: true },
    { options: { mainState: WITH_STANDBY }, hasStandby: true },
    { options: { isStandbySet: true }, hasStandby: true },
  ])
    assert.equal(start(state, options).transactions.contextFor(2).standby !== null, hasStandby);
});

test("a local read or a watch is refused with WRONG_GROUP only after the replica has caught up", async () => {
  const wrong = failure("WRONG_GROUP");
  for (const [level, answers, probe, trace, code] of [
    ["stale", [{}], {}, "m", "ok"],
    ["stale", [wrong, {}], {}, "m probe m", "ok"],
    ["session", [wrong], failure("NO_LEADER"), "m probe", "NO_LEADER"],
    ["linearizable", [wrong], {}, "m", "WRONG_GROUP"],
    ["lease", [wrong], {}, "m", "WRONG_GROUP"],
    ["watch", [wrong], {}, "watch probe watch", "WRONG_GROUP"],
  ] as const) {
    const [{ clock, replica, served }, done] = [start(), callback()];
    replica.on = { m: inTurn(...answers), watch: inTurn(...answers), probe };
    if (level === "watch") served.watch(0, "m", NO_BYTES, nothing, done);
    else served.read(level, 0, "m", NO_BYTES, done);
    await clock.pass();
    assert.deepEqual([replica.trace(), done.codes], [trace, [code]]);
  }
});

test("a replica catches up before it freezes its state for a backup", async () => {
  const { replica, main, transactions } = start();
  const freeze = async (group: number) =>
    freezeCodec.decode(await transactions.topics[FREEZE_TOPIC]!(freezeCodec.encode(group)));
  [main.on.freeze, replica.on.freeze] = [11, 22];
  assert.deepEqual([await freeze(1), await freeze(2), replica.trace()], [11, 22, "probe freeze"]);
  await assert.rejects(freeze(3), { code: "NO_LEADER" });
  replica.on.freeze = failure("DISK_FULL");
  await assert.rejects(freeze(2), { code: "DISK_FULL" });
  replica.on.probe = failure("DEADLINE");
  await assert.rejects(freeze(2), { code: "DEADLINE" });
});

test("a client that does not pause gets no new snapshot of a group that was part of transactions (rule 43)", async () => {
  const status = { isEntangled: true };
  for (const [slot, state, on, code] of [
    [0, {}, {}, "ok"],
    [0, {}, { status }, "BAD_OPTION"],
    [5, {}, { status }, "ok"],
    [0, { versions: new Map() }, { status }, "ok"],
    [0, {}, { status: failure("CLOSED") }, "CLOSED"],
    [0, {}, { snapshot: failure("DISK_FULL") }, "DISK_FULL"],
  ] as const) {
    const [{ clock, replica, served }, done] = [start(state), callback()];
    replica.on = on;
    served.snapshot(slot, 0, 0, done);
    await clock.pass();
    assert.deepEqual(done.codes, [code]);
  }
});
