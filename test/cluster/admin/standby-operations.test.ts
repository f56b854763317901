import assert from "node:assert/strict";
import { test } from "node:test";
import { StandbyOperator } from "@quorate/cluster";
import { nodeReportCodec, standbyReportCodec, TOPICS } from "@quorate/placement";
import {
  arbiterIdCodec,
  failoverCodecs,
  forceCodec,
  STANDBY_TOPICS,
} from "../../../packages/cluster/src/standby/messages.ts";
import { failure, fakeCluster, inTurn, NO_BYTES, nodeOf, nodeReportOf } from "../fakes.ts";
import { TestClock } from "../../test-clock.ts";
import { membersOf, SETTINGS, sitesCatalog } from "../standby/fake-sites.ts";

const NODES = [nodeOf(1, { site: "east" }), nodeOf(5, { site: "west" }), nodeOf(4, { site: "west" })];
const DONE = { kind: "standby", settings: SETTINGS };

/** Node 1 leads the main group, which is in sync. The time limit is one second. */
function start(settings: object = {}, ...moreNodes: object[]) {
  const [clock, cluster] = [new TestClock(), fakeCluster([1, 4, 5, 6])];
  const world = {
    catalog: sitesCatalog({ nodes: [...NODES, ...moreNodes], standby: { ...SETTINGS, arbiterId: "1", ...settings } }),
    ...{ leader: 1, voters: [1], state: "in-sync", lagMs: 0, down: [6], reports: {} },
  };
  const unlessDown = (answer) => (request) =>
    world.down.includes(request.at) ? failure("NO_REPLICA") : answer(request.at);
  cluster.on = {
    catalog: () => world.catalog,
    [TOPICS.report]: unlessDown((node: number) => {
      const { mode, arbiter } = world.catalog["standby"];
      const membership = {
        members: membersOf(world.voters, [], { mode, arbiter: arbiter && "a#1" }),
        slot: 1,
        floor: 0,
      };
      return nodeReportCodec.encode(
        nodeReportOf(node, [{ role: node === world.leader ? "leader" : "follower", membership }]),
      );
    }),
    [TOPICS.standby]: unlessDown((node: number) => {
      const groups = [{ group: 1, state: world.state, lagSlots: 0, lagMs: world.lagMs }];
      const flags = { isPaused: false, mayFallBack: false, isForced: false, lacksArbiter: false };
      return standbyReportCodec.encode({ timeline: 0, ...flags, problem: "", groups, ...world.reports[node] });
    }),
    [STANDBY_TOPICS.tryArbiter]: arbiterIdCodec.encode({ id: "7" }),
    [STANDBY_TOPICS.fallBack]: NO_BYTES,
    "set-standby": DONE,
    "switch-over": ({ to }) => {
      world.catalog = { ...world.catalog, standby: { ...world.catalog["standby"], primary: to } } as never;
      return DONE;
    },
  };
  const operator = new StandbyOperator(cluster.quorate, clock, 1_000);
  const outcomeOf = (call: Promise<unknown>) =>
    clock.finish(call).then(
      () => "ok",
      ({ code, message }) => `${code}: ${message}`,
    );
  return { clock, cluster, world, operator, outcomeOf };
}

test("each running node tries a new arbiter first, and the settings name its record", async () => {
  const { cluster, operator } = start({}, nodeOf(6, { site: "west" }));
  assert.deepEqual(await operator.set({ arbiter: "b" }), SETTINGS);
  assert.deepEqual(cluster.sent.at(-1).change, { arbiter: "b", arbiterId: "7" });
  assert.equal(cluster.take(STANDBY_TOPICS.tryArbiter).length, 3);
  await operator.set({ mode: "protection" });
  assert.deepEqual(cluster.sent.at(-1).change, { mode: "protection" });
  cluster.on[STANDBY_TOPICS.tryArbiter] = failure("DEADLINE");
  await assert.rejects(operator.set({ arbiter: "b" }), /because node 1 cannot use the arbiter/);
});

test("a refusal of the catalog, or an answer of another kind, is an error", async () => {
  const { cluster, operator } = start();
  cluster.on["remove-standby"] = inTurn({ ...DONE, refusal: "there is none" }, { kind: "sites" });
  await assert.rejects(operator.remove(), { code: "BAD_OPTION", message: /not changed: there is none$/ });
  await assert.rejects(operator.remove(), TypeError);
});

test("the status needs no leader, but other errors and a missing standby are reported", async () => {
  const { cluster, world, operator } = start();
  cluster.on.catalog = inTurn(
    failure("NO_LEADER"),
    world.catalog,
    failure("DENIED"),
    sitesCatalog({ standby: undefined }),
  );
  assert.deepEqual([(await operator.status()).isReady, cluster.take("catalog")[1].level], [true, "stale"]);
  await assert.rejects(operator.status(), { code: "DENIED" });
  await assert.rejects(operator.status(), /the cluster has no standby site/);
});

test("a switchover ends when the voters have moved and have a leader, or at the time limit", async () => {
  for (const [change, expected, tookMs] of [
    [{ voters: [4], leader: 4 }, /^ok$/, 250],
    [{ voters: [4], leader: 0 }, /^DEADLINE: the switchover has not finished yet/, 1_000],
    [{}, /^DEADLINE/, 1_000],
    [{ state: "waiting" }, /^DEADLINE.*the voters or the mode are being changed/s, 1_000],
    [{ catalog: start().world.catalog }, /^DEADLINE/, 1_000],
  ] as const) {
    const { clock, world, operator, outcomeOf } = start();
    clock.after(250, () => Object.assign(world, change));
    assert.match(await outcomeOf(operator.switchOver("west")), expected);
    clock.assertSoonAfter(tookMs);
  }
});

test("a switchover begins only if all nodes of the standby that are up answer, and it is soon ready", async () => {
  for (const [site, change, node, expected, tookMs] of [
    ["west", {}, { site: "west" }, /no answer from node 6 in site west/, 0],
    ["west", {}, { site: "west", state: "leaving" }, /^begun$/, 0],
    ["west", { lagMs: 2_000 }, { site: "east" }, /^begun$/, 0],
    ["west", { lagMs: 20_000 }, { site: "east" }, /site west is not ready/, 5_000],
    ["west", { state: "catching-up" }, { site: "east" }, /site west is not ready/, 5_000],
    ["west", { state: "catching-up", voters: [1, 4] }, { site: "east" }, /^begun$/, 0],
    ["east", { state: "catching-up" }, { site: "east" }, /^begun$/, 0],
  ] as const) {
    const { clock, cluster, world, operator } = start({}, nodeOf(6, node));
    Object.assign(world, change);
    cluster.on["switch-over"] = new Error("begun");
    await assert.rejects(clock.finish(operator.switchOver(site)), { message: expected });
    assert.ok(clock.nowMs() >= tookMs && clock.nowMs() <= 2 * tookMs);
  }
});

const resultOf = (isOpen: boolean) =>
  failoverCodecs.result.encode({ timeline: 1, participants: [4], isOpen, losses: [] });

test("a failover asks the nodes of the site in order, and again if it may have begun", async () => {
  for (const [answers, expected, asked] of [
    [[resultOf(false)], /^ok$/, [4]],
    [[failure("BAD_OPTION"), resultOf(false)], /^ok$/, [4, 5]],
    [[failure("BAD_OPTION"), failure("NO_REPLICA")], /^BAD_OPTION/, [4, 5]],
    [[failure("DEADLINE", "unknown"), failure("BAD_OPTION"), resultOf(false)], /^ok$/, [4, 5, 4]],
  ] as const) {
    const { cluster, world, operator, outcomeOf } = start({}, nodeOf(6, { site: "west", state: "removed" }));
    world.down = [];
    cluster.on[STANDBY_TOPICS.failover] = inTurn(...answers);
    assert.match(await outcomeOf(operator.failOver("west")), expected);
    assert.deepEqual(
      cluster.take(STANDBY_TOPICS.failover).map(({ at }) => at),
      asked,
    );
  }
  const stalled = start();
  stalled.cluster.on[STANDBY_TOPICS.failover] = failure("DEADLINE", "unknown");
  assert.match(await stalled.outcomeOf(stalled.operator.failOver("west")), /^DEADLINE/);
  stalled.clock.assertSoonAfter(1_000);
  const { world, operator } = start();
  await assert.rejects(operator.failOver("north"), /no node is in site north/);
  world.down = [4, 5];
  await assert.rejects(operator.failOver("west"), { message: /no node of site west answers/, detail: { mayPass: 1 } });
});

test("an open failover is reported only when the catalog has recorded it", async () => {
  for (const [later, expected, tookMs] of [
    [[failure("NO_LEADER"), { timeline: { number: 0 } }, { timeline: { number: 1 } }], /^ok$/, 200],
    [[{}], /^DEADLINE: timeline 1 is open, but the catalog does not name it/, 1_000],
    [[failure("NO_LEADER")], /is open, but failed with NO_LEADER/, 1_000],
  ] as const) {
    const { clock, cluster, world, operator, outcomeOf } = start();
    cluster.on.catalog = inTurn(world.catalog, ...later);
    cluster.on[STANDBY_TOPICS.failover] = resultOf(true);
    assert.match(await outcomeOf(operator.failOver("west")), expected);
    clock.assertSoonAfter(tookMs);
  }
});

test("a fall-back is refused if no write waits, or if it could make two primaries", async () => {
  for (const [settings, change, isForced, expected] of [
    [{}, {}, false, /^ok$/],
    [{}, { catalog: sitesCatalog({ standby: undefined }) }, false, /no write waits/],
    [{ mode: "performance" }, {}, false, /no write waits/],
    [{ arbiter: "" }, {}, false, /without an arbiter, site west may have taken over/],
    [{ arbiter: "" }, {}, true, /^ok$/],
    [{}, { reports: { 4: { isPaused: true } } }, true, /node 4 has begun a failover/],
    [{}, { reports: { 5: { timeline: 1 } } }, true, /node 5 has begun a failover/],
  ] as const) {
    const { cluster, world, operator, outcomeOf } = start(settings);
    Object.assign(world, change);
    const outcome = await outcomeOf(operator.fallBack(isForced));
    const permits = cluster.take(STANDBY_TOPICS.fallBack).map(({ content }) => forceCodec.decode(content).isForced);
    assert.match(outcome, expected);
    assert.deepEqual(permits, outcome === "ok" ? [isForced, isForced, isForced] : []);
  }
});

test("a node that is busy at the start of a fall-back gets its permit later", async () => {
  for (const topics of [[TOPICS.report, TOPICS.standby], [STANDBY_TOPICS.fallBack]]) {
    const { clock, cluster, world, operator, outcomeOf } = start();
    world.state = "waiting";
    cluster.on[STANDBY_TOPICS.fallBack] = ({ at }) => (at === 1 && (world.state = "fallen-back"), NO_BYTES);
    for (const topic of topics) {
      const answer = cluster.on[topic];
      cluster.on[topic] = (request) =>
        request.at === 1 && clock.nowMs() < 500 ? failure("DEADLINE") : answer(request);
    }
    assert.equal(await outcomeOf(operator.fallBack(false)), "ok");
    clock.assertSoonAfter(500);
  }
});
