import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { PersistentMap } from "@quorate/base";
import { callEffects, listEffects, queryGroup } from "@quorate/cluster";
import { cursorKey, encodeMark, entryKey } from "@quorate/kv";
import { fromReducer, LOG, refuse } from "@quorate/machine";
import { keyed } from "@quorate/keyed";
import { routerOf } from "@quorate/client";
import { KEYSPACE_MACHINE, spanOfKey, tenantPrefix } from "@quorate/ranges";
import { callRanges, queryEffects } from "../../../packages/cluster/src/runtime/group-calls.ts";
import { keysIn } from "../transactions/accounts.ts";
import { startCluster } from "../virtual-cluster.ts";
import { cutFromStandby } from "../../../sim/src/campaign/scenarios/losses/cuts.ts";
import { startTwoSites } from "../standby/start.ts";
import { move } from "./shop.ts";

const PREFIX = tenantPrefix("log.feed", "");

interface Order {
  readonly values?: readonly unknown[];
  readonly log?: string;
  readonly afterMs?: number;
  readonly refuses?: boolean;
}

const writerNamed = (name: string) =>
  fromReducer({
    name,
    version: 1,
    effects: true,
    initial: Infinity,
    apply(dueMs, { values = [], log = "feed", afterMs, refuses }: Order, at, room) {
      for (const value of values) room.append(log, value);
      if (refuses === true) refuse("no");
      return [afterMs === undefined ? dueMs : at.logTimeMs + afterMs, null];
    },
    timer: {
      dueMs: (dueMs) => dueMs,
      fire(_dueMs, _at, room) {
        room.append("feed", "fired");
        return Infinity;
      },
    },
  });
const plain = writerNamed("plain");
const writers = keyed(writerNamed("writers"));

async function start(t: TestContext, hooks = {}) {
  const cluster = await startCluster(t, { machines: [plain, writers], limitMs: 600_000, hooks });
  const { world } = cluster;
  const q = cluster.connect();
  const feed = q.log("feed");
  const list = async (group: number, onlyFailed = false) => {
    const effects = [];
    for await (const effect of listEffects(q, group, onlyFailed, {})) effects.push(effect);
    return effects;
  };
  /** Returns the values of the log, once no append is pending. */
  const delivered = async () => {
    await world.until(async () => (await Promise.all([list(1), list(2), list(3)])).flat().length === 0, 30_000);
    const values: unknown[] = [];
    for (let page = await feed.read(); page.length > 0; page = await feed.read({ after: page.at(-1)!.position }))
      values.push(...page.map(({ value }) => value));
    return values;
  };
  const groupOf = async (key: string) =>
    (await routerOf(cluster.connect().client).locate(KEYSPACE_MACHINE, PREFIX + key, {})).group;
  /** A key that is no entry, at the end of the log, makes it refuse all appends. */
  const jam = async () => {
    await q.keyspace("log.feed").put("entry/x", "");
    return () => q.keyspace("log.feed").delete("entry/x");
  };
  const append = (...values: unknown[]) => q.machine(plain).call({ values });
  return { cluster, world, q, feed, list, delivered, groupOf, jam, append };
}

const numbers = (from: number, count: number): number[] => Array.from({ length: count }, (_, index) => from + index);

test("commands, timers and transactions append only if they take effect, and keep the values as they are", async (t) => {
  const { world, q, feed, delivered, append } = await start(t);
  const rich = { big: 1n << 70n, date: new Date(5), map: new Map([[1, new Set(["a"])]]), bytes: Uint8Array.of(1) };
  await feed.append("of a client");
  await append(rich, null, undefined);
  await assert.rejects(q.machine(plain).call({ values: ["refused"], refuses: true }), { code: "REFUSED" });
  await q.machine(plain).call({ afterMs: 10 });
  await world.sleep(100);
  assert.deepEqual(await delivered(), ["of a client", rich, null, undefined, "fired"]);
  const [one, other] = [keysIn(2)[0]!, keysIn(4)[0]!].map((key) => q.keyed(writers).at(key));
  const aborted = q
    .atomic()
    .call(one!, { values: ["aborted"] })
    .call(other!, { refuses: true });
  assert.equal((await aborted.commit()).succeeded, false);
  await q
    .atomic()
    .call(one!, {})
    .call(other!, { values: ["a"] })
    .call(other!, { values: ["b"], afterMs: 200 })
    .commit();
  await world.sleep(500);
  assert.deepEqual((await delivered()).slice(5), ["a", "b", "fired"]);
});

test("a bad name or value fails the command, with all its appends", async (t) => {
  const { q, delivered } = await start(t);
  const rows = [
    { order: { log: "a/b", values: [1] }, message: /name of 1 to 60 characters, without a slash/ },
    { order: { log: "x".repeat(61), values: [1] }, message: /name of 1 to 60/ },
    {
      order: { values: [1, "x".repeat(40_000)] },
      message: /room.append: the effect has 40003 bytes, and 32768 are allowed/,
    },
    { order: { values: [1, PersistentMap.empty()] }, message: /room.append: the value cannot be stored in a log/ },
    { order: { values: numbers(0, 1_001) }, message: /at most 1000 effects/ },
  ];
  for (const { order, message } of rows)
    await assert.rejects(q.machine(plain).call(order), { code: "MACHINE_FAULT", message });
  await q.machine(plain).call({ log: "x".repeat(60), values: ["longest"] });
  assert.deepEqual(await delivered(), []);
  assert.equal((await q.log("x".repeat(60)).read())[0]!.value, "longest");
});

test("whenever a leader dies, each append arrives once and in order", async (t) => {
  const { cluster, world, delivered, groupOf, append } = await start(t);
  const groups = [1, await groupOf(entryKey(1))];
  for (const [round, afterMs] of [0, 1, 2, 3, 4, 5, 6, 8].entries()) {
    const leader = await cluster.leader(groups[round % 2]);
    await append(...numbers(round * 600, 600));
    await world.sleep(afterMs);
    leader.kill();
    await leader.start();
  }
  assert.deepEqual(await delivered(), numbers(0, 8 * 600));
});

test("appends go on wherever the log is split, also between its end and the cursor", async (t) => {
  const { cluster, delivered, groupOf, append } = await start(t);
  await append(0, 1);
  await delivered();
  const from = await groupOf(entryKey(1));
  const spans = [
    spanOfKey(PREFIX + cursorKey(1)),
    { from: PREFIX + entryKey(1_500), end: PREFIX + cursorKey(1) },
    { from: PREFIX + entryKey(2), end: PREFIX + entryKey(1_500) },
  ];
  for (const [round, span] of spans.entries()) {
    const moved = await cluster.node(1).moveSlice({ machine: KEYSPACE_MACHINE, span, from, to: 5 - from });
    assert.equal(moved.kind, "moved");
    await append(...numbers(2 + round * 900, 900));
    assert.deepEqual(await delivered(), numbers(0, 2 + (round + 1) * 900));
  }
});

test("rule 71: a room that moves keeps the order of its appends", async (t) => {
  const { cluster, world, q, list, delivered, jam } = await start(t);
  const room = q.keyed(writers).at(keysIn(2)[0]!);
  const mend = await jam();
  await room.call({ values: ["a"] });
  await world.until(async () => ((await list(2))[0]?.failures ?? 0) > 2, 30_000);
  assert.equal(await move(cluster, writers.name, room.key, 2), "moved");
  await mend();
  await room.call({ values: ["b"] });
  assert.deepEqual(await delivered(), ["a", "b"]);
});

test("a log that refuses is reported, holds up no other target, and its appends can be dropped by sender", async (t) => {
  const { cluster, world, q, list, delivered, jam } = await start(t);
  const [one, other] = keysIn(2, 2).map((key) => q.keyed(writers).at(key));
  const mend = await jam();
  for (const value of [1, 2]) for (const room of [one!, other!]) await room.call({ values: [`${room.key} ${value}`] });
  await one!.call({ log: "free", values: [1] });
  await world.until(async () => (await list(2, true)).length > 0 && (await list(2)).length === 4, 5_000);
  assert.match((await list(2, true))[0]!.reason, /not an entry/);
  await world.sleep(100);
  const leader = await cluster.leader(2);
  const { effectsPending, effectsFailed } = leader.assembled.status();
  assert.deepEqual({ effectsPending, effectsFailed }, { effectsPending: 4, effectsFailed: 1 });
  assert.match(leader.warnings.join(), /from writers .* to log "feed" was not delivered/);
  assert.equal(await callEffects(q, 2, { kind: "drop-all", pattern: [writers.name, one!.key, LOG, "feed"] }, {}), 2);
  await mend();
  assert.deepEqual(await delivered(), [`${other!.key} 1`, `${other!.key} 2`]);
});

test("a log that was trimmed goes on, and one that was emptied begins again", async (t) => {
  const { q, feed, delivered, append } = await start(t);
  await append(1, 2, 3);
  await delivered();
  await feed.trim(3);
  await append(4);
  assert.deepEqual(await delivered(), [3, 4]);
  for (const key of [entryKey(3), entryKey(4), cursorKey(1)]) await q.keyspace("log.feed").delete(key);
  await append(5);
  assert.deepEqual([await delivered(), (await feed.end()).index], [[5], 1]);
});

test("rule 73: the cursor in a log that was copied from another cluster swallows no append", async (t) => {
  const { q, delivered, append } = await start(t);
  await q.keyspace("log.feed").put(cursorKey(1), encodeMark(1e12));
  await append(1, 2);
  assert.deepEqual(await delivered(), [1, 2]);
});

test("a cursor that is no id of an effect holds up no append", async (t) => {
  const { q, delivered, append } = await start(t);
  for (const [round, cursor] of [NaN, -1, 0.5, 1e200].entries()) {
    await q.keyspace("log.feed").put(cursorKey(1), encodeMark(cursor));
    await append(round);
    assert.deepEqual(await delivered(), numbers(0, round + 1));
  }
});

test("appends that a log loses before they are finished are sent again", async (t) => {
  const { world, q, feed, delivered, append } = await start(t);
  await callEffects(q, 1, { kind: "pause", id: "unfinished", ttlMs: 10_000 }, {});
  await append(1);
  await world.until(async () => (await feed.end()).index === 1);
  for (const key of [entryKey(1), cursorKey(1)]) await q.keyspace("log.feed").delete(key);
  await world.sleep(500);
  await callEffects(q, 1, { kind: "resume", id: "unfinished" }, {});
  assert.deepEqual(await delivered(), [1]);
});

test("rule 74: a group that is paused for a backup takes no appends, by command or by transaction", async (t) => {
  const { cluster, world, q, feed, list, delivered, groupOf, append } = await start(t);
  const from = await groupOf(entryKey(1));
  for (const [round, paused] of [from, 5 - from].entries()) {
    await callRanges(q, paused, { kind: "pause", id: "backup", ttlMs: 10_000 }, {});
    await append(round);
    await world.sleep(1_000);
    assert.deepEqual([(await feed.end()).index, await list(1, true)], [round, []]);
    await callRanges(q, paused, { kind: "resume", id: "backup" }, {});
    assert.deepEqual(await delivered(), numbers(0, round + 1));
    const span = spanOfKey(PREFIX + cursorKey(1));
    if (round === 0) await cluster.node(1).moveSlice({ machine: KEYSPACE_MACHINE, span, from, to: 5 - from });
  }
});

test("rule 72: a late copy of a batch is refused", async (t) => {
  const { world, q, delivered, groupOf, append } = await start(t);
  const calls = world.record(
    (packet) => packet.kind === "request" && packet.frame.kind === "call" && packet.frame.machine === KEYSPACE_MACHINE,
  );
  await append(1, 2);
  await delivered();
  const { command } = (calls.packets.at(-1) as { frame: { command: Uint8Array } }).frame;
  const group = await groupOf(entryKey(1));
  const copy = routerOf(q.client).callerOf(group).call(KEYSPACE_MACHINE, command, {});
  await assert.rejects(copy, { code: "REFUSED", message: /has taken other effects/ });
  assert.deepEqual(await delivered(), [1, 2]);
  assert.ok((await queryGroup(q, group, { kind: "status" }, {})).isEntangled, "a backup must pause the group");
});

test("rule 74: an append stays pending while the standby lacks its entry", async (t) => {
  const sites = await startTwoSites(t, { mode: "performance", hasArbiter: false, sizes: [1, 1], machines: [plain] });
  const q = sites.connect(sites.east);
  const countPending = async () => (await queryEffects(q, 1, { kind: "finished", ids: [] }, {})).pending;
  await q.machine(plain).call({ values: [1] });
  await sites.world.until(async () => (await countPending()) === 0);
  await sites.untilReady();
  const { group } = await routerOf(q.client).locate(KEYSPACE_MACHINE, PREFIX + cursorKey(1), {});
  cutFromStandby(sites, group);
  await q.machine(plain).call({ values: [2] });
  await sites.world.until(async () => (await q.log("feed").end()).index === 2);
  await sites.world.sleep(200);
  assert.equal(await countPending(), 1);
});

test("appends wait until the group of their log is upgraded", async (t) => {
  let keyedVersion = 10;
  const beforeOpen = (options) => {
    if (options.group > 1) options.machine.machines[0] = { name: "session", versionMin: 1, versionMax: keyedVersion };
    return options;
  };
  const { cluster, world, q, list, delivered, append } = await start(t, { beforeOpen });
  await assert.rejects(
    q
      .keyed(writers)
      .at("a")
      .call({ values: [0] }),
    { code: "NOT_ACTIVE", message: /upgrade status/ },
  );
  await append(1, 2);
  await world.until(async () => (await list(1, true)).length > 0);
  assert.match((await list(1, true))[0]!.reason, /NOT_ACTIVE: the group of the log may not be upgraded/);
  keyedVersion = 11;
  for (const node of cluster.nodes) {
    node.kill();
    await node.start();
  }
  assert.deepEqual(await delivered(), [1, 2]);
});
