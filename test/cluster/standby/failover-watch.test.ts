import assert from "node:assert/strict";
import { test } from "node:test";
import { MAIN_GROUP } from "@quorate/ranges";
import { FailoverWatch } from "../../../packages/cluster/src/standby/failover-watch.ts";
import { FakeClock } from "../../client/fake-clock.ts";

/** Node 1, in the primary site "east", is the only voter. Node 2 is its standby in "west". */
function start(node: 1 | 2, settings: object = {}) {
  const clock = new FakeClock();
  const world = { hasLeader: true, isOpen: true, answer: async (): Promise<void> => undefined };
  const locks = new Map<string, AbortController>();
  const tried: string[] = [];
  const warnings: string[] = [];
  const arbiter = {
    addresses: "arbiter:7401",
    read: async () => ({ id: "1", decision: null }),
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
  const context = {
    node,
    clock,
    main,
    host: { leaders: () => new Map(world.hasLeader ? [[MAIN_GROUP, 1]] : []), status: () => ({ silences: [] }) },
    signal: new AbortController().signal,
    replicas: () => [main],
    arbiter: () => arbiter,
    warn: (what: string) => warnings.push(what),
    readCatalog: async () => ({
      nodes: ["east", "west"].map((site, index) => ({ node: index + 1, site, state: "up" })),
      standby: { primary: "east", standby: "west", mode: "protection", failoverAfterMs: 8_000, ...settings },
    }),
  };
  const participant = {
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
  return { world, watch, locks, tried, warnings, pass };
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
    world.answer = () => Promise.reject(new Error("timed out"));
    await pass(3);
    assert.equal(watch.problem, "the arbiter arbiter:7401 does not answer: timed out");
    world.answer = () => slow;
    assert.deepEqual([await pass(1), watch.problem, warnings.length], [["east"], "", count]);
  }
});
