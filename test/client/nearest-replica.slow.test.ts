import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { startSites } from "../cluster/site-cluster.ts";

const STALE = { level: "stale" } as const;
const RTT_MS = 100;
const THREE = ["east", "west", "north"];

/** Starts a client in a site that does not lead the main group. It has written, and has made its first stale reads. */
async function start(t: TestContext, { sites = THREE, groups = 1, staysAtOneNode = false } = {}) {
  const { cluster, inSite, siteOf } = await startSites(t, { sites, groups, rttMs: RTT_MS });
  const { world } = cluster;
  const leader = await cluster.leader();
  const near = inSite(THREE.find((site) => site !== siteOf(leader))!);
  const far = cluster.others(...near);
  function connect(options = {}) {
    const client = cluster.connect({ staysAtOneNode, ...options });
    world.delay(client, far, RTT_MS / 2);
    return client;
  }
  const q = connect();
  /** Reads four times a second, and returns how many reads have left the site. */
  async function countFar(count: number, read: () => Promise<unknown> = () => q.kv.get("a", STALE)) {
    let farCount = 0;
    for (let index = 0; index < count; index++) {
      await world.sleep(250);
      const beganMs = world.nowMs;
      await read();
      if (world.nowMs - beganMs >= RTT_MS) farCount += 1;
    }
    return farCount;
  }
  await q.kv.put("a", "old");
  await countFar(8);
  return { world, near, far, q, connect, countFar };
}

for (const staysAtOneNode of [false, true]) {
  test(`stale reads stay in their site, also right after a write (staysAtOneNode: ${staysAtOneNode})`, async (t) => {
    const { q, countFar } = await start(t, { staysAtOneNode });
    // For longer than an unused connection stays open.
    for (let round = 0; round < 10; round++) {
      await q.kv.put("a", "new");
      assert.equal(await countFar(16), 0);
    }
  });
}

test("stale reads find the node of their site that has the keyed group", async (t) => {
  const { q, countFar } = await start(t, { sites: [...THREE, ...THREE], groups: 4 });
  const data = q.keyspace("data");
  const keys = Array.from({ length: 16 }, (_, index) => `key${index}`);
  await Promise.all(keys.map((key) => data.put(key, "1")));
  const readAll = () => Promise.all(keys.map((key) => data.get(key, STALE)));
  await countFar(12, readAll);
  assert.equal(await countFar(8, readAll), 0);
});

test("stale reads leave a replica that is cut off from its peers, and return to it", async (t) => {
  const { world, near, far, q, connect, countFar } = await start(t);
  const reader = connect({ endpoints: [near[0]!.endpoint] });
  const readBoth = () => Promise.all([q, reader].map(async ({ kv }) => (await kv.get("a", STALE))?.text));
  await readBoth();
  const heal = world.cut(near, far);
  await connect({ endpoints: far.map(({ endpoint }) => endpoint) }).kv.put("a", "new");
  await countFar(12, readBoth);
  assert.deepEqual(await readBoth(), ["new", "new"]);
  heal();
  await countFar(24, readBoth);
  assert.equal(await countFar(4, readBoth), 0);
});

test("stale reads leave a replica whose entries arrive seconds late", async (t) => {
  const { world, near, far, q, countFar } = await start(t);
  // Step by step, so that its leader never seems silent.
  for (let step = 0; step < 40; step++) {
    world.delay(far, near, 100, { isOneWay: true });
    await countFar(1);
  }
  await q.kv.put("a", "new");
  await countFar(9);
  assert.equal((await q.kv.get("a", STALE))?.text, "new");
});

test("a site that is cut off with its client answers stale reads at once", async (t) => {
  const { world, near, far, connect, countFar } = await start(t);
  const reader = connect({ endpoints: [near[0]!.endpoint] });
  for (const { id } of far) await reader.kv.get("a", { ...STALE, at: id });
  world.cut([...near, reader], far);
  assert.equal(await countFar(24, () => reader.kv.get("a", STALE)), 0);
});

test("a stale read outlasts the death of the near node", async (t) => {
  const { near, q } = await start(t);
  near[0]!.losePower();
  assert.equal((await q.kv.get("a", { ...STALE, timeoutMs: 2_000 }))?.text, "old");
});

test("a stale read at a revision that the near replica lacks goes the usual way", async (t) => {
  const { world, near, far, q } = await start(t);
  world.cut(near, far);
  const { revision } = await q.kv.put("a", "new");
  assert.equal((await q.kv.get("a", STALE))?.text, "old");
  assert.equal((await q.kv.get("a", { ...STALE, atRevision: revision }))?.text, "new");
});

test("a client that stays at one node reads at no address that it was not given", async (t) => {
  const { far, connect, countFar } = await start(t, { staysAtOneNode: true });
  const { kv } = connect({ endpoints: [far[0]!.endpoint] });
  assert.equal(await countFar(8, () => kv.get("a", STALE)), 8);
});
