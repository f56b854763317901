import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { MAIN_GROUP } from "@quorate/ranges";
import { fakeCluster, fakeNode, gate } from "../fakes.ts";
import { TestClock } from "../../test-clock.ts";
import { FailoverWatch } from "../../../packages/cluster/src/standby/failover-watch.ts";
import { arbiterNamed } from "./fake-sites.ts";

/** Node 1, in the primary site "east", is the only voter. Node 2 is its standby in "west". */
function start(node: 1 | 2, settings: object = {}) {
  const clock = new TestClock();
  const world = { hasLeader: true, isOpen: true, answer: async (): Promise<void> => undefined };
  const known = {
    record: { id: "1", timeline: { number: 1 }, decision: null as unknown },
    reads: 0,
    silences: [] as object[],
    actions: [] as string[],
  };
  const locks = new Map<string, AbortController>();
  const tried: string[] = [];
  const arbiter = {
    addresses: "arbiter:7401",
    read: async () => (known.reads++, known.record),
    async tryLock(site: string) {
      tried.push(site);
      await world.answer();
      if (locks.has(site)) return null;
      locks.set(site, new AbortController());
      return { signal: locks.get(site)!.signal, release: async () => locks.delete(site) };
    },
  };
  const membership = { members: { voters: [{ node: 1 }], standby: { arbiter: arbiter.addresses } } };
  const state = { role: node === 1 ? "follower" : "non-voter", leader: 0, openBallot: 0, membership };
  const main = { group: MAIN_GROUP, state: () => state };
  const catalog = {
    nodes: ["east", "west"].map((site, index) => ({ node: index + 1, site, state: "up" })),
    standby: { primary: "east", standby: "west", mode: "protection", failoverAfterMs: 8_000, ...settings },
  };
  const context = {
    ...fakeNode(clock, fakeCluster(), { node }),
    main,
    host: {
      leaders: () => new Map(world.hasLeader ? [[MAIN_GROUP, 1]] : []),
      status: () => ({ silences: known.silences }),
      timelines: {
        current: { number: 1, isOpen: true },
        yieldTo: (number: number) => known.actions.push(`yield to ${number}`),
      },
    },
    pauseMs: () => 500,
    changeCatalog: async ({ kind, id }) => known.actions.push(`${kind} ${id}`),
    replicas: () => [main],
    arbiter: arbiterNamed(arbiter, arbiter.addresses),
    readCatalog: async () => catalog,
  };
  const participant = {
    async detach() {
      known.actions.push("detach");
      world.isOpen = false;
    },
    get timeline() {
      return { number: 1, isOpen: world.isOpen };
    },
  };
  const watch = new FailoverWatch(context as never, participant as never);
  watch.duty.start();
  /** Returns the sites whose lock is held afterwards. */
  const pass = async (seconds: number): Promise<string[]> => {
    await clock.pass(1_000 * seconds);
    return [...locks.keys()];
  };
  return { clock, world, known, state, catalog, watch, locks, tried, warnings: context.warnings, pass };
}

test("a voter holds the lock of its site through an election, but not without a leader or on a closed timeline", async () => {
  const { world, tried, pass } = start(1);
  assert.deepEqual(await pass(1), ["east"]);
  world.hasLeader = false;
  assert.deepEqual(await pass(1), ["east"]);
  assert.deepEqual(await pass(20), []);
  world.hasLeader = true;
  assert.deepEqual(await pass(1), ["east"]);
  world.isOpen = false;
  assert.deepEqual(await pass(1), []);
  assert.deepEqual(tried, ["east", "east"]);
});

test("a lock that was lost is acquired again", async () => {
  const { locks, pass } = start(1);
  await pass(1);
  locks.get("east")!.abort();
  locks.clear();
  assert.deepEqual(await pass(1), ["east"]);
});

test("a standby asks for the primary's lock only after `failoverAfterMs` without a leader, if it may fail over", async () => {
  for (const [settings, asks] of [
    [{}, true],
    [{ failoverAfterMs: 0 }, false],
    [{ mode: "performance" }, false],
  ] as const) {
    const { world, watch, locks, tried, pass } = start(2, settings);
    locks.set("east", new AbortController());
    await pass(10);
    world.hasLeader = false;
    await pass(7);
    assert.deepEqual(tried, ["west"]);
    assert.deepEqual(await pass(2), ["east", "west"]);
    assert.deepEqual([tried.includes("east"), watch.duty.problem], [asks, ""]);
  }
});

test("a slow arbiter gets one request at a time, and a silent one is reported once for each outage", async () => {
  const { world, watch, locks, tried, warnings, pass } = start(1);
  const slow = gate();
  world.answer = () => slow;
  await pass(3);
  assert.deepEqual(tried, ["east"]);
  slow.open();
  await pass(1);
  for (const count of [1, 2]) {
    locks.get("east")!.abort();
    locks.clear();
    world.answer = () => Promise.reject(new QuorateError("DEADLINE", "timed out", { outcome: "unknown" }));
    await pass(3);
    assert.equal(watch.duty.problem, "the arbiter arbiter:7401 does not answer: timed out");
    world.answer = () => slow;
    assert.deepEqual([await pass(1), watch.duty.problem, warnings.length], [["east"], "", count]);
  }
});

test("a voter that hears its leader keeps the lock although the leader is not open, but a standby does not count it", async () => {
  for (const { role, leader, silentMs, held } of [
    { role: "leader", leader: 1, silentMs: 9_000, held: ["east"] },
    { role: "follower", leader: 3, silentMs: 500, held: ["east"] },
    { role: "follower", leader: 3, silentMs: 5_000, held: [] },
    { role: "non-voter", leader: 3, silentMs: 0, held: ["west"] },
  ]) {
    const { world, known, state, locks, tried, pass } = start(role === "non-voter" ? 2 : 1);
    Object.assign(state, { role, leader });
    [world.hasLeader, known.silences] = [false, [{ node: 3, silentMs }]];
    assert.deepEqual(await pass(6), held);
    locks.set("east", new AbortController());
    await pass(4);
    assert.equal(tried.includes("east"), true);
  }
});

test("a node that was removed, or whose cluster has no standby any more, asks the arbiter nothing", async () => {
  for (const change of [{ nodes: [{ node: 1, site: "east", state: "removed" }] }, { standby: undefined }]) {
    const { known, catalog, pass } = start(1);
    Object.assign(catalog, change);
    assert.deepEqual([await pass(1), known.reads], [[], 0]);
  }
});

test("a standby whose lock is taken tries again only as often as it reads the record", async () => {
  const { clock, known, locks, tried } = start(2);
  locks.set("west", new AbortController());
  await clock.until(() => known.reads === 3);
  assert.equal(tried.length, 3);
});

test("a participant joins a newer decision at the arbiter, and then starts no failover of its own", async () => {
  for (const { number, participant, actions, takesOver } of [
    { number: 2, participant: 2, actions: ["detach"], takesOver: false },
    { number: 2, participant: 3, actions: [], takesOver: true },
    { number: 1, participant: 2, actions: [], takesOver: true },
  ]) {
    const { world, known, locks, tried, pass } = start(2, { failoverAfterMs: 1_000 });
    locks.set("east", new AbortController());
    world.hasLeader = false;
    known.record.timeline = { number };
    known.record.decision = { number, participants: [{ node: participant }] };
    await pass(2);
    assert.deepEqual([known.actions, tried.includes("east")], [actions, takesOver]);
  }
});

test("a node stops for a newer timeline at the arbiter that is open, or accepts a loss (standby rule 11)", async () => {
  const participants = [{ node: 2 }];
  for (const { number, decision, actions } of [
    { number: 2, decision: null, actions: ["yield to 2"] },
    { number: 2, decision: { participants, acceptsLoss: true }, actions: ["yield to 2"] },
    { number: 2, decision: { participants, acceptsLoss: false }, actions: [] },
    { number: 1, decision: { participants, acceptsLoss: true }, actions: [] },
    { number: 0, decision: null, actions: [] },
  ]) {
    const { known, pass } = start(1);
    Object.assign(known.record, { timeline: { number }, decision });
    await pass(1);
    assert.deepEqual(known.actions, actions);
  }
});

test("a node reads the catalog's arbiter while the members of its new timeline name none (standby rule 20)", async () => {
  const { known, state, pass } = start(1, { arbiter: "arbiter:7401" });
  Object.assign(state.membership.members, { standby: undefined, timeline: 1 });
  known.record.timeline = { number: 2 };
  await pass(1);
  assert.deepEqual(known.actions, ["yield to 2"]);
});

test("only the open leader adopts a new record, and only of the arbiter in the settings (standby rule 3)", async () => {
  for (const { openBallot = 5, arbiter = "arbiter:7401", arbiterId = "0", actions } of [
    { actions: ["adopt-arbiter 1"] },
    { arbiterId: "1", actions: [] },
    { arbiter: "other:7401", actions: [] },
    { openBallot: 0, actions: [] },
  ]) {
    const { known, state, pass } = start(1, { arbiter, arbiterId });
    state.openBallot = openBallot;
    await pass(1);
    assert.deepEqual(known.actions, actions);
  }
});
