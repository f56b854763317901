import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCbor } from "@quorate/base";
import { BACKLOG_FULL, EFFECTS_MACHINE, QuorateError } from "@quorate/machine";
import { Courier } from "../../../packages/cluster/src/effects/courier.ts";
import { bugs, failure, fakeCluster, fakeReplica, gate, inTurn, membershipOf, TestClock } from "../fakes.ts";

const channelTo = (machine: string, key: string): string => JSON.stringify(["carts", "a", machine, key]);
const CHANNEL = channelTo("stock", "k");

function effect(id: number, more: object = {}) {
  return { id, channel: CHANNEL, bytes: encodeCbor(1), awaits: null, failures: 0, reason: "", retryMs: 0, ...more };
}

/** Group 2 has `effects`. A settlement removes those that are done or must wait, with the rest of their channel. */
function start(
  effects: ReturnType<typeof effect>[],
  { state = {}, machines = [] as object[], backlog = undefined as object | undefined } = {},
) {
  const clock = new TestClock();
  const cluster = fakeCluster();
  cluster.router.locate = async () => cluster.rangeOf("");
  const replica = fakeReplica({ versions: new Map([[EFFECTS_MACHINE, 1]]), ...state });
  const log = { effects, sources: [] as number[], isStored: true, failures: [] as unknown[] };
  replica.on.next = ({ busy }) => {
    const channels = log.effects.filter(({ id }) => busy.includes(id)).map(({ channel }) => channel);
    const ready = log.effects.filter(({ channel }) => !channels.includes(channel));
    const backlogs = backlog && ready.map(() => backlog);
    return { sources: log.sources, effects: ready, backlogs, pending: log.effects.length, failed: 1, revision: 77 };
  };
  cluster.on.settle = ({ doneTo, failure: failed }) => {
    const { channel } = log.effects.find(({ id }) => id === (failed?.id ?? doneTo))!;
    log.effects = log.effects.filter((each) => each.channel !== channel || (failed === null && each.id > doneTo));
  };
  const context = {
    bugs,
    ...{ node: 1, clock, client: cluster.ownClient, machines },
    longExchanges: { note() {} },
    standbyCheck: { isStored: async () => log.isStored },
    onFailure: (group, { id }, reason) => log.failures.push([group, id, reason]),
  };
  const courier = new Courier(context as never, replica as never);
  courier.wake();
  return { clock, cluster, replica, log, courier };
}

test("the effects of a channel are sent together, each naming the one before it, and are then settled", async () => {
  const { clock, cluster, log, courier } = start([effect(3), effect(5), effect(8)]);
  await clock.pass();
  const sent = cluster.take();
  assert.deepEqual(
    sent.slice(0, 3).map(({ at, group, id, after, asOf }) => [at, group, id, after, asOf]),
    [
      [9, 2, 3, 0, 77],
      [9, 2, 5, 3, 77],
      [9, 2, 8, 5, 77],
    ],
  );
  assert.deepEqual(sent.slice(3), [{ kind: "settle", at: 2, doneTo: 8, failure: null, timeoutMs: 5_000 }]);
  assert.deepEqual([courier.backlog.pending, clock.timers, log.failures], [0, 0, []]);
  log.effects = [effect(9)];
  courier.wake();
  await clock.pass();
  assert.equal(cluster.trace(), "deliver@9 settle@2");
});

test("a job goes to the main group", async () => {
  const { clock, cluster } = start([effect(1, { channel: channelTo("", "mails") })]);
  await clock.pass();
  assert.equal(cluster.trace(), "deliver@1 settle@2");
});

test("only the leader delivers, and only it shows a backlog", async () => {
  const { clock, cluster, replica, courier } = start([effect(1)], { state: { leader: 2 } });
  cluster.on.deliver = "later";
  await clock.pass(1_000);
  assert.equal(replica.trace(), "");
  replica.set({ leader: 1 });
  await clock.pass();
  assert.deepEqual([cluster.trace(), courier.backlog], ["deliver@9", { pending: 1, failed: 1 }]);
  replica.set({ leader: 3 });
  await clock.pass(1_000);
  assert.deepEqual([cluster.trace(), courier.backlog], ["", { pending: 0, failed: 0 }]);
});

test("an answer of the log is ignored if the leadership or the node has ended meanwhile", async () => {
  for (const end of ["deposed", "closed"]) {
    const { clock, cluster, replica, courier } = start([]);
    const answer = (replica.on.next = gate());
    await clock.pass();
    if (end === "closed") courier.close();
    else replica.set({ leader: 2 });
    answer.open({ pending: 1, effects: [effect(1)] });
    await clock.pass();
    assert.deepEqual([cluster.trace(), courier.backlog.pending], ["", 0]);
  }
});

test("all wakes of a turn cause one look, and a closed courier neither looks nor keeps a timer", async () => {
  const { clock, cluster, replica, log, courier } = start([]);
  const delivered = (cluster.on.deliver = gate());
  log.sources = [3];
  courier.wake();
  await clock.pass();
  assert.equal(replica.trace(), "next");
  log.effects = [effect(1)];
  courier.wake();
  await clock.pass();
  replica.take();
  courier.close();
  courier.wake();
  delivered.open("later");
  await clock.pass();
  assert.deepEqual([replica.trace(), clock.timers], ["", 0]);
});

test("rule 53: a channel that is under way is not sent again, and 128 of them fill the lane of their range", async () => {
  const effects = Array.from({ length: 128 }, (_, index) => effect(index + 1, { channel: channelTo("m", `${index}`) }));
  const { clock, cluster, replica, log, courier } = start(effects.slice(1));
  cluster.rangeOf = () => ({ from: "4000/", end: "8000/", group: 9 });
  cluster.on.deliver = gate();
  await clock.pass();
  assert.deepEqual(replica.take().at(-1).fullSpans, []);
  log.effects = effects;
  courier.wake();
  await clock.pass();
  assert.deepEqual(replica.take().at(-1).fullSpans, [{ machine: "m", from: "4000/", end: "8000/" }]);
  assert.equal(cluster.take().length, 128);
});

test("a target without budgets gets a delivery again, without its load and exchange", async () => {
  const exchange = { origin: "carts@a", hops: 3 };
  const { clock, cluster, log } = start([effect(1, { exchange })], { backlog: { load: 0.5, exchangeSize: 1 } });
  cluster.on.deliver = ({ sender }) => (sender === undefined ? "done" : failure("NOT_ACTIVE"));
  await clock.pass();
  assert.deepEqual(
    cluster.take("deliver").map(({ sender }) => sender),
    [{ load: 0.5, exchange }, undefined],
  );
  assert.deepEqual([log.effects, log.failures], [[], []]);
});

test("an effect of a long exchange waits, and is not sent if it was dropped meanwhile", async () => {
  for (const [dropped, trace] of [
    [[], "finished@2 deliver@9 settle@2"],
    [[1], "finished@2"],
  ] as const) {
    const { clock, cluster, log } = start([effect(1, { exchange: { origin: "carts@a", hops: 20_000 } })]);
    await clock.pass(19);
    assert.equal(cluster.trace(), "");
    cluster.on.finished = { ids: dropped };
    if (dropped.length > 0) log.effects = [];
    await clock.pass(1);
    assert.equal(cluster.trace(), trace);
  }
});

test("an effect that waits for space is retried soon, and reported only if that lasts", async () => {
  for (const [failures, pauseMs, reports] of [
    [0, 100, 0],
    [6, 4_000, 1],
  ]) {
    const { clock, cluster, log } = start([effect(1, { failures })]);
    cluster.on.deliver = new QuorateError("REFUSED", "not-applied", `refused: ${BACKLOG_FULL}`);
    await clock.pass();
    assert.deepEqual([cluster.take("settle")[0].failure.pauseMs, log.failures.length], [pauseMs, reports]);
  }
});

test("a look that fails is repeated, unless the replica has stopped or its log has no effects", async () => {
  for (const [change, looks, pending] of [
    [{}, 3, 1],
    [{ versions: new Map() }, 1, 1],
    [{ error: failure("CLOSED") }, 1, 0],
  ] as const) {
    const { clock, cluster, replica, courier } = start([effect(1)]);
    cluster.on.deliver = gate();
    await clock.pass();
    replica.take();
    replica.set(change);
    replica.on.next = failure("OVERLOADED");
    courier.wake();
    await clock.pass(200);
    assert.deepEqual([replica.take().length, courier.backlog.pending], [looks, pending]);
  }
});

test("an effect that the target has applied settles those before it, whatever their answers", async () => {
  const { clock, cluster, log } = start([effect(1), effect(2), effect(3)]);
  cluster.on.deliver = inTurn(failure("DEADLINE"), "done", "later");
  await clock.pass();
  assert.deepEqual(
    cluster.take("settle").map(({ doneTo, failure: failed }) => [doneTo, failed]),
    [[2, null]],
  );
  assert.deepEqual(log.failures, []);
});

test("an effect is sent again after 100 ms if the target says later, or if its settlement is not stored", async () => {
  for (const [kind, answer, trace] of [
    ["deliver", "later", "deliver@9"],
    ["settle", "later", "deliver@9 settle@2"],
    ["settle", failure("NO_LEADER"), "deliver@9 settle@2"],
  ] as const) {
    const { clock, cluster } = start([effect(1)]);
    const usual = cluster.on[kind];
    cluster.on[kind] = () => ((cluster.on[kind] = usual), answer);
    await clock.pass(99);
    assert.equal(cluster.trace(), trace);
    await clock.pass(1);
    assert.equal(cluster.trace(), "deliver@9 settle@2");
  }
});

test("a failed effect pauses with exponential backoff: up to 5 min if refused, 4 s if not reached", async () => {
  for (const [answer, failures, pauseMs, reason] of [
    [failure("REFUSED"), 0, 1_000, /^REFUSED: failed/],
    [failure("REFUSED"), 4, 16_000, /^REFUSED/],
    [failure("MACHINE_FAULT"), 20, 300_000, /^MACHINE_FAULT/],
    [failure("NO_LEADER"), 4, 4_000, /^NO_LEADER/],
    ["skipped", 0, 100 * 365 * 86_400_000, /its step was skipped/],
  ] as const) {
    const { clock, cluster, log } = start([effect(1), effect(2, { failures }), effect(3)]);
    cluster.on.deliver = inTurn("done", answer, "later");
    await clock.pass();
    const [{ doneTo, failure: failed }] = cluster.take("settle");
    assert.deepEqual([doneTo, failed.id, failed.pauseMs], [1, 2, pauseMs]);
    assert.match(failed.reason, reason);
    assert.deepEqual(log.failures, [[2, 2, failed.reason]]);
  }
});

test("effects after a barrier wait until the previous group has finished its own (rule 49)", async () => {
  const { clock, cluster } = start([effect(1), effect(2, { awaits: { group: 4, id: 60 } }), effect(3)]);
  cluster.on.finished = inTurn({ ids: [] }, { ids: [60] });
  await clock.pass(99);
  assert.equal(cluster.trace(), "deliver@9 settle@2 finished@4");
  await clock.pass(1);
  assert.equal(cluster.trace(), "finished@4 settle@2 deliver@9 settle@2");
});

test("a barrier counts as failed after 50 looks, and is not polled by a closed courier", async () => {
  const barrier = effect(2, { awaits: { group: 4, id: 60 } });
  const waiting = start([barrier]);
  await waiting.clock.pass(6_000);
  assert.equal(waiting.cluster.take("finished").length, 50);
  assert.deepEqual(waiting.log.failures, [[2, 2, "DEADLINE: it waits for effect 4:60, from before a move"]]);
  const { clock, cluster, courier } = start([barrier]);
  await clock.pass();
  courier.close();
  await clock.pass(1_000);
  assert.equal(cluster.take("finished").length, 1);
});

test("an effect leaves only when the standby has its cause (standby rule 12)", async () => {
  const { clock, cluster, replica } = start([effect(1)], {
    state: { standby: { lagSlots: 1, standbyTo: 9, lagMs: 0 } },
  });
  await clock.pass(100);
  assert.equal(cluster.trace(), "");
  replica.set({ standby: { lagSlots: 0 } });
  await clock.pass(10);
  assert.equal(cluster.trace(), "deliver@9 settle@2");
});

test("a delivery names the version that its command needs, or else the newest that this node has", async () => {
  for (const [target, expected] of [
    [{ name: "other", version: 3 }, 1],
    [{ version: 1 }, 1],
    [{ version: 3 }, 3],
    [{ version: 3, versionFor: () => 0 }, 3],
    [{ version: 3, versionFor: () => 1 }, 1],
    [{ version: 3, versionFor: () => 1.5 }, 2],
    [{ version: 3, versionFor: () => 4 }, 3],
  ] as const) {
    const { clock, cluster } = start([effect(1)], { machines: [{ name: "stock", ...target }] });
    await clock.pass();
    assert.equal(cluster.take("deliver")[0].version, expected);
  }
});

/** Group 2 has receipts of group 3, which has finished as many as `counts` says at each question. */
function startForgetting(counts: readonly number[], state: object = {}) {
  const run = start([], { state });
  run.log.sources = [3];
  run.cluster.on.finished = inTurn(...counts.map((length) => ({ ids: [...Array(length).keys()], revision: 40 })));
  return run;
}

test("every 2 s, the leader deletes the receipts of effects that their source has finished (rule 48)", async () => {
  const { clock, cluster, replica, courier } = startForgetting([2, 0]);
  await clock.pass(1_000);
  courier.wake();
  await clock.pass(999);
  assert.equal(cluster.trace(), "");
  await clock.pass(1);
  assert.deepEqual(cluster.take().slice(2), [
    { kind: "forget", at: 2, group: 3, asOf: 40, ids: [0, 1], timeoutMs: 5_000 },
  ]);
  await clock.pass(2_000);
  assert.equal(cluster.trace(), "receipts@2 finished@3");
  replica.set({ leader: 2 });
  await clock.pass(5_000);
  assert.equal(cluster.trace(), "");
});

test("receipts are deleted without a pause while they pile up, and otherwise wait for a lagging standby", async () => {
  const withStandby = { membership: membershipOf([1], { standby: { mode: "performance", arbiter: "" } }) };
  for (const [counts, state, isStored, answer, expected] of [
    [[1_000, 999, 5, 0], {}, true, "done", [1_000, 999]],
    [[1_000, 5, 0], {}, true, "later", [1_000]],
    [[5, 0], {}, false, "done", [5]],
    [[5, 0], withStandby, true, "done", [5]],
    [[1_000, 999, 0], withStandby, false, "done", [1_000]],
  ] as const) {
    const { clock, cluster, log } = startForgetting(counts, state);
    log.isStored = isStored;
    cluster.on.forget = answer;
    await clock.pass(2_000);
    assert.deepEqual(
      cluster.take("forget").map(({ ids }) => ids.length),
      expected,
    );
  }
});
