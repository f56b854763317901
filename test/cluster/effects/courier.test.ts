/** Answers that are hard to provoke. `../rooms/effects.slow.test.ts` and `hard-effects.slow.test.ts` have whole clusters. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeCbor, errorWithReason } from "@quorate/base";
import { EFFECTS_MACHINE } from "@quorate/keyed";
import { BACKLOG_FULL } from "@quorate/machine";
import { Courier } from "../../../packages/cluster/src/effects/courier.ts";
import { failure, fakeCluster, fakeNode, fakeReplica, gate, inTurn, membershipOf } from "../fakes.ts";
import { TestClock } from "../../test-clock.ts";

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
    ...fakeNode(clock, cluster, { machines }),
    longExchanges: { note() {} },
    standbyCheck: { isStored: async (groups) => (assert.deepEqual(groups, log.sources), log.isStored) },
    onFailure: (group, { id }, reason) => log.failures.push([group, id, reason]),
  };
  const courier = new Courier(context as never, replica as never);
  courier.wake();
  return { clock, cluster, replica, log, courier };
}

test("an answer of the log is ignored if the leadership or the node has ended meanwhile", async () => {
  for (const end of ["deposed", "closed"]) {
    const { clock, cluster, replica, courier } = start([]);
    const answer = (replica.on.next = gate());
    await clock.pass();
    if (end === "closed") void courier.duty.stop();
    else replica.set({ leader: 2 });
    answer.open({ pending: 1, effects: [effect(1)] });
    await clock.pass();
    assert.deepEqual([cluster.trace(), courier.backlog.pending], ["", 0]);
  }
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

test("an effect is sent again if the target says later, if its settlement is not stored, or if a look fails", async () => {
  for (const { kind, answer, problem } of [
    { kind: "deliver", answer: "later", problem: /^$/u },
    { kind: "settle", answer: "later", problem: /^$/u },
    { kind: "settle", answer: failure("NO_LEADER"), problem: /^the effects of group 2 are delayed: failed with NO_L/u },
    { kind: "next", answer: failure("OVERLOADED"), problem: /OVERLOADED/u },
  ]) {
    const { clock, cluster, replica, log, courier } = start([effect(1)]);
    const { on } = kind === "next" ? replica : cluster;
    const usual = on[kind];
    on[kind] = () => ((on[kind] = usual), answer);
    await clock.pass();
    assert.equal(log.effects.length, 1, "it pauses first");
    assert.match(courier.problem, problem);
    await clock.until(() => log.effects.length === 0 && courier.problem === "");
  }
});

test("a failed effect pauses the longer, the less hope there is; a short wait for space is not reported", async () => {
  const full = errorWithReason("backlog-full", `refused: ${BACKLOG_FULL}`);
  let lastPauseMs = 0;
  for (const { answer, failures, reason } of [
    { answer: full, failures: 0, reason: null },
    { answer: failure("REFUSED"), failures: 0, reason: /^REFUSED: failed/u },
    { answer: full, failures: 20, reason: /^REFUSED: refused/u },
    { answer: failure("MACHINE_FAULT"), failures: 20, reason: /^MACHINE_FAULT/u },
    { answer: "skipped", failures: 0, reason: /its step was skipped/u },
  ]) {
    const { clock, cluster, log } = start([effect(1), effect(2, { failures }), effect(3)]);
    cluster.on.deliver = inTurn("done", answer, "later");
    await clock.pass();
    const [{ doneTo, failure: failed }] = cluster.take("settle");
    assert.deepEqual([doneTo, failed.id], [1, 2]);
    assert.ok(failed.pauseMs > lastPauseMs);
    assert.match(failed.reason, reason ?? /^REFUSED/u);
    assert.deepEqual(log.failures, reason === null ? [] : [[2, 2, failed.reason]]);
    lastPauseMs = failed.pauseMs;
  }
});

test("a barrier that lasts counts as failed, and holds back the effects after it (rule 49)", async () => {
  const { clock, cluster, log } = start([effect(2, { awaits: { group: 4, id: 60 } }), effect(3)]);
  await clock.until(() => log.failures.length > 0);
  assert.deepEqual(log.failures, [[2, 2, "DEADLINE: it waits for effect 4:60, from before a move"]]);
  assert.deepEqual(cluster.take("deliver"), []);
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

test("rule 48: the receipt of an effect that a failover may have lost stays while an earlier one is pending", async () => {
  const { clock, cluster } = startForgetting([3]);
  const [delivered, pending, lost, afterFailover] = [90, 100, 200, 1_000_000_150];
  cluster.on.finished = { ids: [delivered, lost, afterFailover], pending: 1, revision: afterFailover + 1 };
  cluster.on.list = { effects: [effect(pending)], revision: afterFailover + 2 };
  await clock.until(() => cluster.sent.length > 0);
  const [{ ids, asOf }] = cluster.take("forget");
  assert.deepEqual(ids, [delivered, afterFailover]);
  assert.equal(asOf, afterFailover + 2);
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
    await clock.until(() => cluster.sent.length > 0);
    assert.deepEqual(
      cluster.take("forget").map(({ ids }) => ids.length),
      expected,
    );
  }
});
