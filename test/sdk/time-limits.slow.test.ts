import assert from "node:assert/strict";
import { test } from "node:test";
import { queue, room, table, typed } from "@quorate/app";
import { operation } from "@quorate/kv";
import { election } from "@quorate/lock";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { actor, actorsMachine, jobQueue, registers, serveActors } from "@quorate/sdk";
import { sampleRows } from "../abridged.ts";
import {
  announce,
  discover,
  liveConfig,
  oncePer,
  rateLimiter,
  whileLeader,
} from "../../packages/sdk/src/recipes/index.ts";
import { collect, startApp } from "../cluster/app/app-cluster.ts";
import { gate, NO_BYTES, nothing } from "../cluster/fakes.ts";

const sum = { version: 1, initial: 0, apply: (state, add) => [state + add, state + add] };
const [total, counters] = [fromReducer({ name: "total", ...sum }), keyed(fromReducer({ name: "counters", ...sum }))];
const wallets = room({ name: "wallets", state: 0, methods: { add: (c) => ++c.state } });
const items = table({ name: "items", record: typed(), key: "id", indexes: { byColor: ["color"] } });
const mails = queue({ name: "mails", job: typed() });
const echo = actor({ name: "echo", initial: 0, handle: (count) => [count + 1, count] });
const EACH_MINUTE = { cron: "* * * * *", timeZone: "UTC" };
const ALL = { prefix: "" };

async function start(t) {
  const app = await startApp(t, { wallets, mails }, {}, [total, counters, actorsMachine()]);
  await app.q.keyspace("k").put("a", "1");
  return app;
}

/** Calls that end by themselves if the cluster answers. `id` differs between all calls. */
const CALLS = {
  "kv.put": (q, options) => q.kv.put("a", "1", options),
  "kv.get": (q, options) => q.kv.get("a", options),
  "kv.scan": (q, options) => collect(q.kv.scan(ALL, options)),
  "kv.transaction": (q, options) => q.kv.transaction().do(operation.put("a", "1")).commit(options),
  "kv.watch": (q, options) => q.kv.watch(ALL, options).started(),
  "keyspace.put": (q, options, id) => q.keyspace("k").put(id, "1", options),
  "keyspace.range": (q, options) => q.keyspace("k").range(ALL, options),
  "keyspace.count": (q, options) => q.keyspace("k").count(ALL, options),
  "keyspace.deleteRange": (q, options) => q.keyspace("k").deleteRange({ prefix: "z" }, { ...options, limit: 1 }),
  "keyspace.watch": (q, options) => q.keyspace("k").watch(ALL, options).started(),
  keyspaces: (q, options) => q.keyspaces(options),
  "tenants.list": (q, options) => collect(q.tenants("k").list(options)),
  "lock.withLock": (q, options, id) => q.lock.withLock(id, nothing, options),
  "lock.tryAcquire": (q, options, id) => q.lock.tryAcquire(id, options),
  "lock.list": (q, options) => q.lock.list(options),
  "machine.call": (q, options) => q.machine(total).call(1, options),
  "election.campaign": (q, options, id) => election(id, q.client, q.lock).campaign(NO_BYTES, options),
  "keyed.call": (q, options) => q.keyed(counters).at("a").call(1, options),
  "keyed.keys": (q, options) => collect(q.keyed(counters).keys(options)),
  "room method": (q, options) => q.room(wallets).at("a", options).add(),
  atomic: (q, options, id) => q.atomic().do(q.keyed(counters).at(id), 1).commit(options),
  transact: (q, options, id) => q.transact(async (tx) => tx.room(wallets).at(id).read(), options),
  "table.put": (q, options, id) => q.table(items).at(id, options).put({ id, color: "red" }),
  "table.find": (q, options, id) => q.table(items).at(id, options).find("color", "red"),
  "table.buildIndexes": (q, options) => q.table(items).buildIndexes(options),
  "queue.add": (q, options) => q.queue(mails).add("a", options),
  "queue.add with a key": (q, options) => q.queue(mails).add("a", { ...options, key: "k" }),
  "queue.cancel": (q, options) => q.queue(mails).cancel("k", options),
  "queue.retryFailed": (q, options) => q.queue(mails).retryFailed(options),
  "log.append": (q, options) => q.log("l").append(1, options),
  "jobQueue.add": (q, options) => jobQueue(q, "j").add("a", options),
  "oncePer a period": (q, options, id) => oncePer(q, id, 60_000, nothing, options),
  "oncePer a calendar": (q, options, id) => oncePer(q, id, EACH_MINUTE, nothing, options),
};

/** Calls that do not succeed in this cluster, or never end by themselves. */
const LONE_CALLS = {
  "kv.watch, to its end": (q, options) => collect(q.kv.watch(ALL, { ...options, fromRevision: 1 })),
  "election.observe": (q, options) => collect(election("e", q.client, q.lock).observe(options)),
  "room.watch": (q, options) => collect(q.room(wallets).at("a", options).watch()),
  "room.watchAll": (q, options) => collect(q.room(wallets).watchAll(options)),
  "actor.call": (q, options) =>
    q
      .actor(echo, { send: () => assert.fail("no worker") })
      .at("a")
      .call(1, options),
  "registers.get": (q, options) => registers({ name: "r", stores: [q] }).get("a", options),
  "registers.repair": (q, options) => registers({ name: "r", stores: [q] }).repair(options),
};

/** Each returns the function that ends the outage. */
const OUTAGES = {
  "all nodes are down": ({ nodes }) => {
    for (const node of nodes) node.kill();
    return () => Promise.all(nodes.map((node) => node.start()));
  },
  "the clients are cut off": ({ world, nodes }, clients) => world.cut(clients, nodes),
  "no group has a quorum": ({ world, nodes: [one, two, three] }) => {
    const heals = [world.cut(one, [two, three]), world.cut(two, three)];
    return () => heals.forEach((heal) => heal());
  },
};

/** Makes each call during an outage, on a new client and on one that has made it before. */
async function callAll(t, beginOutage, calls, optionsOf, outageMs, connectOptions = {}) {
  const { cluster, world } = await start(t);
  // A write that was sent in a session cannot outlive it.
  const q = cluster.connect({ sessionTtlMs: 60_000, ...connectOptions });
  for (const [name, call] of Object.entries(CALLS)) await call(q, {}, `first ${name}`);
  const clients = { used: q, new: cluster.connect(connectOptions) };
  const endOutage = beginOutage(cluster, Object.values(clients));
  const [beganMs, options] = [world.nowMs, optionsOf(world)];
  const ends = Object.entries(clients).flatMap(([client, connection]) =>
    Object.entries(calls).map(async ([name, call]) => {
      const what = `${name} on a ${client} client`;
      const code = await call(connection, options, what).then(
        () => "ok",
        (error) => error.code ?? error,
      );
      return { what, code, tookMs: world.nowMs - beganMs };
    }),
  );
  await world.sleep(outageMs);
  await endOutage();
  return Promise.all(ends);
}

for (const [outage, begin] of sampleRows(Object.entries(OUTAGES))) {
  test(`while ${outage}, each call ends at its signal`, async (t) => {
    const optionsOf = (world) => {
      const controller = new AbortController();
      void world.sleep(3_000).then(() => controller.abort());
      return { signal: controller.signal };
    };
    const ends = await callAll(t, begin, { ...CALLS, ...LONE_CALLS }, optionsOf, 4_000);
    assert.deepEqual(
      ends.filter(({ code, tookMs }) => code !== "ABORTED" || tookMs > 3_100),
      [],
    );
  });

  test(`while ${outage}, each call ends at its deadline`, async (t) => {
    const ends = await callAll(t, begin, { ...CALLS, ...LONE_CALLS }, () => ({ timeoutMs: 3_000 }), 4_000);
    assert.deepEqual(
      ends.filter(({ tookMs }) => Math.abs(tookMs - 3_000) > 250),
      [],
    );
  });

  test(`each call with enough time outlives 25 s in which ${outage}`, async (t) => {
    const ends = await callAll(t, begin, CALLS, () => ({ timeoutMs: 60_000 }), 25_000);
    assert.deepEqual(
      ends.filter(({ code }) => code !== "ok"),
      [],
    );
  });
}

/** Starts `run`, and returns the function that stops it. */
function stoppable(run) {
  const controller = new AbortController();
  const running = run(controller.signal);
  return () => (controller.abort(), running);
}

/** Starts `run` with a function that ends at the stop, and waits until that runs. */
async function stoppableAtWork(run) {
  const [begun, stopped] = [gate(), gate()];
  const stop = stoppable((signal) => run(signal, () => (begun.open(), stopped)));
  await begun;
  return () => (stopped.open(), stop());
}

const closing = (closable) => () => closable.close();

/** Each begins something that runs until it is stopped, and returns the function that stops it. */
const SERVICES = {
  "a connection": async (q) => (await q.lock.acquire("held"), closing(q)),
  "kv.follow": async (q) => closing(await q.kv.follow("a")),
  "keyspace.follow": async (q) => closing(await q.keyspace("k").follow("a")),
  liveConfig: async (q) => closing(await liveConfig(q, "config", nothing)),
  discover: async (q) => closing(await discover(q, "web")),
  announce: async (q) => closing(await announce(q, "web", "a:1")),
  "a rate limiter": async (q) => {
    const limiter = rateLimiter(q, "rate", { limit: 1, periodMs: 600_000 });
    await limiter.acquire();
    return stoppable((signal) => assert.rejects(limiter.acquire({ signal }), { code: "ABORTED" }));
  },
  withLock: (q) => stoppableAtWork((signal, work) => q.lock.withLock("with", work, { signal })),
  whileLeader: (q) => stoppableAtWork((signal, work) => whileLeader(q, "leader", work, { signal })),
  "an idle schedule": (q) => stoppable((signal) => q.schedule("idle", { ...EACH_MINUTE, signal }, nothing)),
  "a schedule that runs": (q) =>
    stoppableAtWork((signal, work) => q.schedule("runs", { ...EACH_MINUTE, signal, onFailed: nothing }, work)),
  "an idle worker": (q) => stoppable((signal) => jobQueue(q, "idle").work(nothing, { signal })),
  "a worker whose job succeeds": async (q) => {
    await q.queue(mails).add("a");
    return stoppableAtWork((signal, work) => q.queue(mails).work(work, { signal, onFailed: nothing }));
  },
  "a worker whose job fails": async (q) => {
    await jobQueue(q, "fails").add("a");
    return stoppableAtWork((signal, work) =>
      jobQueue(q, "fails").work(() => work().then(() => assert.fail("no")), { signal, onFailed: nothing }),
    );
  },
  "a worker of actors": async (q) => {
    const worker = await serveActors(q, [echo], { url: "https://worker/" });
    await q
      .actor(echo, { send: (_url, request) => worker.receive(request) })
      .at("a")
      .call(1);
    return closing(worker);
  },
};

for (const [outage, begin] of sampleRows(Object.entries(OUTAGES))) {
  test(`while ${outage}, everything that is told to stop ends within five seconds`, async (t) => {
    const { cluster, world } = await start(t);
    const stops = [];
    for (const [what, run] of Object.entries(SERVICES)) {
      const client = cluster.connect();
      stops.push({ what, client, stop: await run(client) });
    }
    begin(
      cluster,
      stops.map(({ client }) => client),
    );
    await world.sleep(500);
    const stoppedMs = world.nowMs;
    const ends = stops.map(async ({ what, stop }) => {
      const error = await stop().then(nothing, String);
      return { what, error, tookMs: world.nowMs - stoppedMs };
    });
    assert.deepEqual(
      (await Promise.all(ends)).filter(({ error, tookMs }) => error !== undefined || tookMs > 5_000),
      [],
    );
  });
}

const withoutWatches = (calls) =>
  Object.fromEntries(Object.entries(calls).filter(([name]) => !/watch|observe/u.test(name)));

test("each call without a limit of its own ends at the default limit of its connection", async (t) => {
  const calls = withoutWatches({ ...CALLS, ...LONE_CALLS });
  const ends = await callAll(t, OUTAGES["the clients are cut off"], calls, () => ({}), 4_000, {
    defaultTimeoutMs: 3_000,
  });
  assert.deepEqual(
    ends.filter(({ tookMs }) => Math.abs(tookMs - 3_000) > 250),
    [],
  );
});

test("each call of a connection without a default limit outlives an outage of 25 s", async (t) => {
  const ends = await callAll(t, OUTAGES["the clients are cut off"], CALLS, () => ({}), 25_000, { defaultTimeoutMs: 0 });
  assert.deepEqual(
    ends.filter(({ code }) => code !== "ok"),
    [],
  );
});
