import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { test } from "node:test";
import { connect, createNode, startTestCluster } from "quorate";
import { createClient } from "quorate/client";
import { connect as connectLite } from "quorate/lite";
import { createNodeClock } from "quorate/log/node";
import { findFailure } from "quorate/sim";
import { findChunk } from "../../quorate/built-internals.ts";
import { limitMs } from "../../real-time.ts";

const { dialWebSocket } = createRequire(import.meta.url)(findChunk("dialWebSocket"));
const ONE_RUN = { faults: [], seeds: 1, nodes: 1, seconds: 1, settleSeconds: 0, shrinkSeconds: 0, print() {} };
const runAlone = (client, options = {}) => findFailure({ ...ONE_RUN, clients: [client], ...options });
const OWN_LINE = String.raw`at \S+\.slow\.test\.ts(?:\.mjs)?:\d+`;

test("connect() reaches the simulated nodes, shares the faults of its process, and ends with it", async () => {
  async function client(q, { faults, number }) {
    const own = connect({ endpoints: ["db.invalid:1"], cluster: "prod", token: "t", tls: "none", sessionTtlMs: 900 });
    await own.lock.acquire("held until the end");
    if (number === 1) await faults.crash();
    await connectLite("db.invalid:1").kv.put("count", "1");
    faults.loseReply();
    await assert.rejects(own.kv.increment("count", 1, { timeoutMs: 200 }), { outcome: "unknown" });
    assert.equal((await q.kv.get("count")).text, "2");
    assert.throws(() => connect("no address"), { code: "BAD_OPTION" });
  }
  const isFree = async () => ((await connect("db.invalid:1").lock.tryAcquire("held until the end")) ? null : "held");
  const { failure, counts } = await runAlone(client, { invariants: [isFree] });
  assert.equal(failure?.text, undefined);
  assert.deepEqual([counts.calls, counts["unknown outcomes"]], [5, 1]);
});

test("a connection that outlives its process fails the run, and names both lines", async () => {
  let shared;
  const { failure } = await runAlone(async (_q, { faults, number }) => {
    shared ??= connect("db.invalid:1");
    await shared.kv.put("a", "1");
    if (number === 1) await faults.crash();
  });
  assert.match(failure.witness, new RegExp(`has ended ${OWN_LINE}\\. client 1 opened it ${OWN_LINE}`, "u"));
  await shared.close();
});

test("a run cannot start real nodes", async () => {
  for (const start of [createNode, startTestCluster]) {
    const { failure } = await runAlone(() => start({ nodes: -1 }).catch(() => null));
    assert.match(failure.witness, new RegExp(`calls ${start.name} ${OWN_LINE}`, "u"));
  }
});

test("a call through a real connection fails the run, and is not sent later either", async () => {
  await using cluster = await startTestCluster({ nodes: 1, groups: 1 });
  const options = { endpoints: cluster.endpoints, defaultTimeoutMs: limitMs(60_000) };
  await using real = connect(options);
  await using unused = connectLite(options);
  const [space, log] = [real.keyspace("space"), real.log("events")];
  await space.put("warm", "1");
  await log.append("warm");
  const calls = [
    () => real.kv.put("leak", "1"),
    () => unused.kv.put("leak", "1"),
    () => real.transact((tx) => tx.kv.put("leak", "1")),
    () => real.lock.acquire("leak"),
    () => space.put("leak", "1"),
    () => log.append("leak"),
    async () => {
      const clock = createNodeClock();
      const endpoints = cluster.endpoints.map((address) => address.replace(/^(?:ws:\/\/)?/u, "ws://"));
      await createClient({ endpoints, dial: dialWebSocket({ clock }), clock, seed: 1 }).session();
    },
  ];
  for (const call of calls) {
    const { failure } = await runAlone(async () => {
      await call().catch(() => null);
    });
    assert.match(
      failure?.witness,
      new RegExp(`uses a real connection, node or clock of Quorate ${OWN_LINE}`, "u"),
      String(call),
    );
  }
  assert.deepEqual([await unused.kv.get("leak"), await space.get("leak")], [null, null]);
  assert.notEqual(await unused.lock.tryAcquire("leak"), null);
  await log.append("last");
  assert.doesNotMatch(JSON.stringify(await log.read()), /leak/u);
});
