import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { election } from "@quorate/lock";
import type { CallOptions } from "@quorate/machine";
import type { Quorate } from "@quorate/sdk";
import { startCluster } from "../cluster/virtual-cluster.ts";

/** The words for a node that is down name its endpoint and the error of its connection. */
const OUTAGE = /No node answers\. \S.*: \S.*\. Check the addresses/u;

const WAITS: Record<string, (q: Quorate, options: CallOptions) => Promise<unknown>> = {
  acquire: (q, options) => q.lock.acquire("a", options),
  withLock: (q, options) => q.lock.withLock("a", () => undefined, options),
  lease: (q, options) => q.lock.lease("a", { ttlMs: 1_000, ...options }),
  campaign: (q, options) => election("a", q.client, q.lock).campaign(new Uint8Array(0), options),
  observe: (q, options) => Array.fromAsync(election("a", q.client, q.lock).observe(options)),
  watch: (q, options) => Array.fromAsync(q.kv.watch({ key: "a" }, options)),
};
const CALLS: typeof WAITS = {
  put: (q, options) => q.kv.put("a", "1", options),
  get: (q, options) => q.kv.get("a", options),
  keyspace: (q, options) => q.keyspace("orders").get("a", options),
};

async function setUp(t: TestContext) {
  const cluster = await startCluster(t, { nodes: 1, groups: 1 });
  const warnings: string[] = [];
  const q = cluster.connect({ onWarning: (message) => warnings.push(message) });
  await cluster.connect().lock.lease("a", { ttlMs: 3_600_000 });
  return { cluster, world: cluster.world, q, warnings };
}

for (const end of ["time limit", "signal"]) {
  for (const when of ["before", "during"]) {
    test(`a wait that its ${end} ends names the error of a connection that failed ${when} it`, async (t) => {
      const { cluster, world, q } = await setUp(t);
      const stop = new AbortController();
      const options = end === "signal" ? { timeoutMs: 0, signal: stop.signal } : { timeoutMs: 3_000 };
      if (when === "before") cluster.node(1).kill();
      const messages = Object.entries(when === "before" ? { ...WAITS, ...CALLS } : WAITS).map(([name, wait]) =>
        wait(q, options).then(
          () => `${name} has returned`,
          (error: Error) => `${name}: ${error.message}`,
        ),
      );
      await world.sleep(500);
      if (when === "during") cluster.node(1).kill();
      await world.sleep(2_000);
      stop.abort();
      assert.deepEqual(
        (await Promise.all(messages)).filter((message) => !OUTAGE.test(message)),
        [],
      );
    });
  }
}

for (const name of ["campaign", "observe"]) {
  test(`${name} without a time limit warns once of each long outage, and not of a busy lock`, async (t) => {
    const { cluster, world, q, warnings } = await setUp(t);
    const stop = new AbortController();
    const waited = WAITS[name]!(q, { timeoutMs: 0, signal: stop.signal }).catch(() => undefined);
    await world.sleep(20_000);
    assert.deepEqual(warnings, []);
    for (const count of [1, 2]) {
      cluster.node(1).kill();
      await world.sleep(4_000);
      assert.equal(warnings.length, count - 1, "a restart is no reason to warn");
      await world.sleep(60_000);
      assert.equal(warnings.length, count);
      assert.match(warnings.at(-1)!, OUTAGE);
      await cluster.node(1).start();
      await world.sleep(10_000);
    }
    stop.abort();
    await waited;
  });
}

test("a client that waits for nothing does not warn of an outage", async (t) => {
  const { cluster, world, q, warnings } = await setUp(t);
  await q.kv.get("a");
  cluster.node(1).kill();
  await world.sleep(60_000);
  assert.deepEqual(warnings, []);
});
