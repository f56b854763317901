import assert from "node:assert/strict";
import { test } from "node:test";
import { startCluster } from "../virtual-cluster.ts";
import { failOver, losePrimary, startTwoSites } from "./start.ts";

/** A status is expensive, so the conditions that read it are async: those are not checked after every step. */
const differencesOf = (node): string => node.assembled.status().differences;

function connectWithWarnings(cluster, options = {}) {
  const warnings: string[] = [];
  return Object.assign(cluster.connect({ ...options, onWarning: (line) => warnings.push(line) }), { warnings });
}

/** West has taken over. East is emptied, and `formAgain` starts it without `join`. */
async function afterFailover(t) {
  const sites = await startTwoSites(t, { mode: "protection", hasArbiter: false, sizes: [1, 1], groups: 1 });
  await sites.connect().kv.put("a", "1");
  const [east, west] = [sites.east[0]!, sites.west[0]!];
  const formAgain = async (): Promise<void> => {
    losePrimary(sites);
    await sites.world.sleep(1_000);
    await failOver(sites, { isForced: true });
    await sites.world.until(() => !west.assembled.mustReach(east.id));
    await sites.world.sleep(7_000);
    east.wipe();
    await east.start({ initialNodes: [1] });
  };
  return { sites, world: sites.world, cluster: sites.cluster, east, west, formAgain };
}

test("new clients refuse two clusters of one name at once, and continue when only one is left", async (t) => {
  const { world, cluster, east, formAgain } = await afterFailover(t);
  await formAgain();
  const clients = Array.from({ length: 6 }, () => cluster.connect());
  const startMs = world.nowMs;
  for (const { kv, keyspace } of clients) {
    const refusal = { code: "WRONG_CLUSTER", outcome: "not-applied", message: /several clusters.*--join/ };
    await assert.rejects(kv.get("a"), refusal);
    await assert.rejects(kv.put("b", ""), refusal);
    await assert.rejects(keyspace("k").get("a"), refusal);
  }
  for (let count = 0; count < 6; count++)
    await assert.rejects(cluster.connect().client.activateVersions(east.endpoint, false), { code: "WRONG_CLUSTER" });
  assert.ok(world.nowMs - startMs < 1_000);
  east.kill();
  await world.sleep(3_000);
  for (const { kv } of clients) assert.equal((await kv.get("a"))?.text, "1");
});

test("a client stays with its cluster when it meets a second one, also while its own is down", async (t) => {
  const { world, cluster, east, west, formAgain } = await afterFailover(t);
  const client = connectWithWarnings(cluster, { endpoints: [east.endpoint] });
  await client.kv.get("a");
  await formAgain();
  await client.client.status(east.endpoint);
  assert.equal((await client.kv.get("a"))?.text, "1");
  await world.until(() => client.warnings.some((line) => /refuses cluster \w+ at ws:..test-1:7401/.test(line)));
  const transfer = { action: "transfer", node: 1, force: false };
  await assert.rejects(client.client.changeMembers(east.endpoint, transfer), { code: "WRONG_CLUSTER" });
  west.kill();
  await assert.rejects(client.kv.get("a"), { code: "WRONG_CLUSTER" });
  await west.start();
  assert.equal((await client.kv.get("a"))?.text, "1");
});

test("a short outage of the new primary does not send its clients to the emptied site", async (t) => {
  const { world, cluster, east, west, formAgain } = await afterFailover(t);
  const client = cluster.connect({ endpoints: [west.endpoint, east.endpoint] });
  await client.kv.get("a");
  await formAgain();
  await client.kv.get("a");
  west.kill();
  await assert.rejects(client.kv.put("a", "2"), { code: "WRONG_CLUSTER" });
  await west.start();
  await world.sleep(1_000);
  assert.notEqual(await client.kv.get("a"), null);
});

test("the nodes of both clusters warn until the emptied node has joined", async (t) => {
  const { sites, world, east, west, formAgain } = await afterFailover(t);
  await formAgain();
  await world.until(async () => differencesOf(west) !== "", 7_000);
  assert.match(differencesOf(west), /two clusters with the same name: .* node 1 at ws:..test-1:7401 .* --join/);
  assert.match(differencesOf(east), /two clusters with the same name: node 1 .* node 2 /);
  east.wipe();
  await east.start({ initialNodes: [1, 2], join: true });
  await world.until(async () => differencesOf(west) === "", 5_000);
  assert.equal((await sites.connect().kv.get("a"))?.text, "1");
});

test("a member that has formed a cluster by itself gets no link, and misleads no client", async (t) => {
  const cluster = await startCluster(t, { nodes: 3 });
  const { world } = cluster;
  await cluster.connect().kv.put("a", "1");
  const emptied = cluster.node(3);
  emptied.wipe();
  const mend = world.isolate(emptied);
  await emptied.start({ initialNodes: [3] });
  mend();
  await world.until(async () => cluster.nodes.every((node) => differencesOf(node) !== ""));
  assert.deepEqual(
    cluster.others(emptied).map((node) => node.hasLinkTo(emptied)),
    [false, false],
  );
  const answers = new Set();
  for (let count = 0; count < 12; count++) {
    const reading = cluster.connect().kv.get("a");
    answers.add(await reading.then((entry) => entry?.text).catch(({ code }) => code));
  }
  assert.deepEqual(answers, new Set(["1", "WRONG_CLUSTER"]));
});

test("a client of an ordinary cluster dials no further node to check it", async (t) => {
  const cluster = await startCluster(t, { nodes: 3 });
  const { client } = cluster.connect();
  await client.status(cluster.node(1).endpoint);
  await cluster.world.sleep(1_000);
  assert.equal(client.endpoints().filter(({ state }) => state !== "idle").length, 1);
});

test("new clients use the newer of two timelines, and say so, whichever node they dial first", async (t) => {
  const sites = await startTwoSites(t, { mode: "performance", hasArbiter: false, sizes: [1, 1], groups: 1 });
  const { world, cluster, east, west } = sites;
  world.cut(east, west);
  await failOver(sites, { acceptsLoss: true, isForced: true });
  await sites.connect(east).kv.put("site", "east");
  await sites.connect(west).kv.put("site", "west");
  for (const nodes of [east, west, ...Array.from({ length: 6 }, () => cluster.nodes)]) {
    const client = connectWithWarnings(cluster, { endpoints: nodes.map(({ endpoint }) => endpoint) });
    assert.equal((await client.kv.get("site"))?.text, "west");
    assert.ok((await client.kv.put("b", "")).revision > 1e9);
    if (nodes !== west) assert.match(client.warnings.join("\n"), /^node 1 .* in timeline 0, but .* timeline 1[^\n]*$/);
  }
});
