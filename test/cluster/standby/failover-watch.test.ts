import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { MAIN_GROUP } from "@quorate/ranges";
import { bugs } from "../fakes.ts";
import { FailoverWatch } from "../../../packages/cluster/src/standby/failover-watch.ts";
import { FakeClock } from "../../client/fake-clock.ts";

/** Node 1, in the primary site "east", is the only voter. Node 2 is its standby in "west". */
function start(node: 1 | 2, settings: object = {}) {
  const clock = new FakeClock();
  const world = { hasLeader: true, isOpen: true, answer: async (): Promise<void> => undefined };
  const known = {
    record: { id: "1", timeline: { number: 1 }, decision: null as unknown },
    reads: 0,
    silences: [] as object[],
    actions: [] as string[],
  };
  const stop = new AbortController();
  const locks = new Map<string, AbortController>();
  const tried: string[] = [];
  const warnings: string[] = [];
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
    bugs,
    node,
    clock,
    main,
    host: {
      leaders: () => new Map(world.hasLeader ? [[MAIN_GROUP, 1]] : []),
      status: () => ({ silences: known.silences }),
      timelines: { yieldTo: (number: number) => known.actions.push(`yield to ${number}`) },
    },
    signal: stop.signal,
    changeCatalog: async ({ kind, id }) => known.actions.push(`${kind} ${id}`),
    replicas: () => [main],
    arbiter: () => arbiter,
    warn: (_kind: string, what: string) => warnings.push(what),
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
  /** Returns the sites whose lock is held afterwards. */
  const pass = async (seconds: number): Promise<string[]> => {
    for (let count = 0; count < seconds; count++) await clock.pass(1_000).then(() => watch.tick());
    return [...locks.keys()];
  };
  return { world, known, state, catalog, stop, watch, locks, tried, warnings, pass };
}

test("a voter holds the lock of its site through an election, but not without a leader or on a closed timeline", async () => {
  const { world, tried, pass } = start(1);
  assert.deepEqual(await pass(1), ["east"]);
  world.hasLeader = false;
  assert.deepEqual(await pass(2), ["east"]);
  assert.deepEqual(await pass(1), []);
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
    assert.deepEqual(await pass(1), ["east", "west"]);
    assert.deepEqual([tried.includes("east"), watch.problem], [asks, ""]);
  }
});

test("a slow arbiter gets one request at a time, and a silent one is reported once for each outage", async () => {
  const { world, watch, locks, tried, warnings, pass } = start(1);
  const slow = new Promise<void>(setImmediate);
  world.answer = () => slow;
  await Promise.all([watch.tick(), watch.tick()]);
  assert.deepEqual(tried, ["east"]);
  for (const count of [1, 2]) {
    locks.get("east")!.abort();
    locks.clear();
    world.answer = () => Promise.reject(new QuorateError("DEADLINE", "unknown", "timed out"));
    await pass(3);
    assert.equal(watch.problem, "the arbiter arbiter:7401 does not answer: timed out");
    world.answer = () => slow;
    assert.deepEqual([await pass(1), watch.problem, warnings.length], [["east"], "", count]);
  }
});

test("a voter that hears its leader keeps the lock although the leader is not open, but a standby does not count it", async () => {
  for (const [role, leader, silentMs, held] of [
    ["leader", 1, 9_000, ["east"]],
    ["follower", 3, 999, ["east"]],
    ["follower", 3, 1_000, []],
    ["non-voter", 3, 0, ["west"]],
  ] as const) {
    const { world, known, state, locks, tried, pass } = start(role === "non-voter" ? 2 : 1);
    Object.assign(state, { role, leader });
    [world.hasLeader, known.silences] = [false, [{ node: 3, silentMs }]];
    assert.deepEqual(await pass(4), held);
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

test("the record is read every 5 s, and a standby whose lock is taken tries as often", async () => {
  const { known, locks, tried, pass } = start(2);
  locks.set("west", new AbortController());
  await pass(5);
  assert.deepEqual([known.reads, tried.length], [1, 1]);
  await pass(1);
  assert.deepEqual([known.reads, tried.length], [2, 2]);
});

test("a participant joins a newer decision at the arbiter, and then starts no failover of its own", async () => {
  for (const [number, participant, actions, locked] of [
    [2, 2, ["detach"], ["west"]],
    [2, 3, [], ["west", "east"]],
    [1, 2, [], ["west", "east"]],
  ] as const) {
    const { world, known, locks, tried, pass } = start(2, { failoverAfterMs: 1_000 });
    locks.set("east", new AbortController());
    world.hasLeader = false;
    known.record.timeline = { number };
    known.record.decision = { number, participants: [{ node: participant }] };
    await pass(1);
    assert.deepEqual([known.actions, tried], [actions, locked]);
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

test("only the open leader adopts a new record, and only of the arbiter in the settings (standby rule 3)", async () => {
  for (const [openBallot, arbiter, arbiterId, actions] of [
    [5, "arbiter:7401", "0", ["adopt-arbiter 1"]],
    [5, "arbiter:7401", "1", []],
    [5, "other:7401", "0", []],
    [0, "arbiter:7401", "0", []],
  ] as const) {
    const { known, state, pass } = start(1, { arbiter, arbiterId });
    state.openBallot = openBallot;
    await pass(1);
    assert.deepEqual(known.actions, actions);
  }
});

test("a node that stops does not complain of its arbiter", async () => {
  const { world, stop, warnings, pass } = start(1);
  world.answer = () => Promise.reject(new QuorateError("CLOSED", "unknown", "closed"));
  stop.abort();
  await pass(1);
  assert.deepEqual(warnings, []);
});
