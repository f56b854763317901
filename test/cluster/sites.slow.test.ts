import assert from "node:assert/strict";
import { test } from "node:test";
import { catalogMachine } from "@quorate/catalog";
import { changeSiteSettings } from "@quorate/cluster";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { describeSurvival } from "@quorate/placement";
import { startSites } from "./site-cluster.ts";
import { startCluster } from "./virtual-cluster.ts";

const counter = keyed(
  fromReducer<number, number, number>({
    name: "counter",
    version: 1,
    initial: 0,
    apply: (sum, add) => [sum + add, sum + add],
  }),
);
const LIMIT = { timeoutMs: 10_000 };
const RTT_MS = 150;
const KEYS = ["a", "b", "c", "d", "e", "f"];

test("a cluster over three sites loses the site of its leaders and its controller, and continues by itself", async (t) => {
  const sites = ["east", "east", "west", "west", "north", "north"];
  const options = { sites, rttMs: RTT_MS, machines: [counter], groups: 3, repairAfterMs: 10_000 };
  const { cluster, operator, inSite, untilStatus } = await startSites(t, options);
  const { world } = cluster;
  const addToAll = (): Promise<number[]> => Promise.all(KEYS.map((key) => operator.keyed(counter).at(key).call(1)));
  await addToAll();
  await changeSiteSettings(operator, { replicas: 5, leaders: ["east"] }, LIMIT);
  await world.until(async () => cluster.nodes.some((node) => node.assembled.status().groupsLackingCopies! > 0), 3_000);
  const before = await untilStatus(({ sites: [east], now }) => east!.leads === 4 && now.spareNodes === 2);
  assert.deepEqual(describeSurvival(before), ["The cluster survives the loss of any one site, or of any 2 nodes."]);
  assert.equal(before.sites[0]!.voters, 8);
  for (const { rttMs } of before.links) assert.ok(rttMs! >= RTT_MS && rttMs! < RTT_MS + 5, `${rttMs} ms`);
  const held = await operator.lock.acquire("kept");
  await operator.kv.put("key", "before");
  const sentMs = world.nowMs;
  await operator.kv.put("key", "before");
  assert.ok(world.nowMs - sentMs < 1.3 * RTT_MS, "a write needs one round trip");

  const lostMs = world.nowMs;
  for (const node of inSite("east")) node.losePower();
  const [sums, entry] = await Promise.all([addToAll(), operator.kv.get("key")]);
  assert.deepEqual([new Set(sums), entry?.text], [new Set([2]), "before"]);
  assert.ok(world.nowMs - lostMs < 4_000, `calls waited for ${world.nowMs - lostMs} ms`);
  held.assertHeld();
  const during = await untilStatus(() => true);
  assert.deepEqual([during.sites[0]!.silent, during.now.stopped, during.survivesAnySite], [[1, 2], [], false]);
  assert.match(describeSurvival(during)[0]!, /does not survive the loss of north or west/);

  await Promise.all(inSite("east").map((node) => node.start()));
  await untilStatus(({ sites: [east], survivesAnySite }) => east!.leads === 4 && survivesAnySite);
  assert.deepEqual(new Set(await addToAll()), new Set([3]));
});

test("groups over distant sites hold no needless election, idle or busy", async (t) => {
  const options = { sites: ["east", "west", "north"], rttMs: RTT_MS, machines: [counter], groups: 2 };
  const { cluster, operator } = await startSites(t, options);
  await Promise.all(KEYS.map((key) => operator.keyed(counter).at(key).call(1)));
  const ballots = (): unknown => [1, 2, 3].map((group) => cluster.node(1).replica(group)!.state().ballot);
  const before = ballots();
  for (let call = 0; call < 30; call++) {
    await Promise.all([
      operator.kv.put("key", "value"),
      operator
        .keyed(counter)
        .at(KEYS[call % 6]!)
        .call(1),
    ]);
    await cluster.world.sleep((call % 5) ** 2 * 100);
  }
  assert.deepEqual(ballots(), before);
});

test("the status shows a cut link, and that the cluster then depends on the third site", async (t) => {
  const { cluster, inSite, status } = await startSites(t, { sites: ["east", "west", "north"], rttMs: 80 });
  cluster.world.cut(inSite("east"), inSite("west"));
  const { links, sites, now } = await status();
  assert.deepEqual(
    links.filter(({ rttMs }) => rttMs === null),
    [{ sites: ["east", "west"], rttMs: null }],
  );
  assert.deepEqual(now, { stopped: [], spareNodes: 0 });
  assert.deepEqual(
    sites.map(({ ifLost }) => ifLost.stopped),
    [[], [1], []],
  );
});

test("a main group with half of its votes in one site is reported, and mended by choosing the replicas", async (t) => {
  const sites = ["east", "east", "east", "west", "north"];
  const { operator, status, untilStatus } = await startSites(t, { sites, repairAfterMs: 5_000 });
  assert.match(describeSurvival(await status()).join(" "), /not survive the loss of east\..*site set --replicas 3/);
  await assert.rejects(changeSiteSettings(operator, { replicas: 5 }, LIMIT), {
    code: "BAD_OPTION",
    message: /site east would have the majority/,
  });
  await changeSiteSettings(operator, { replicas: 3 }, LIMIT);
  const mended = await untilStatus(({ survivesAnySite }) => survivesAnySite);
  assert.deepEqual(
    mended.sites.map(({ voters }) => voters),
    [1, 1, 1],
  );
});

test("the settings can change while a site is lost", async (t) => {
  const cluster = await startCluster(t);
  const operator = cluster.connect();
  const registered = (count: number): Promise<unknown> =>
    cluster.world.until(async () => {
      const { nodes } = await operator.machine(catalogMachine).read();
      return nodes.length === 3 && nodes.filter(({ site }) => site !== undefined).length === count;
    });
  for (const node of cluster.nodes.toReversed()) await node.restart({ site: `site-${node.id}` });
  await registered(3);
  cluster.node(3).kill();
  assert.deepEqual(await changeSiteSettings(operator, { leaders: ["site-2"] }, LIMIT), { leaders: ["site-2"] });
  await cluster.leader(1, [cluster.node(2)]);
});

test("a distant node catches up while the leader fills its window", async (t) => {
  const { cluster, operator } = await startSites(t, { sites: ["east", "west", "north"], rttMs: RTT_MS });
  const { world } = cluster;
  const leader = await cluster.leader();
  const behind = cluster.others(leader)[0]!;
  let isWriting = true;
  const writes: Promise<unknown>[] = [];
  const writer = (async () => {
    for (; isWriting; await world.sleep(1)) writes.push(operator.kv.put("key", "value"));
  })();
  behind.kill();
  const killedAt = leader.replica()!.state().chosenTo;
  await world.until(() => leader.replica()!.state().chosenTo > killedAt + 600);
  await behind.start();
  const lag = (): number => leader.replica()!.state().chosenTo - behind.replica()!.state().chosenTo;
  assert.ok(lag() > 500, `the node lacks only ${lag()} slots`);
  await world.until(async () => lag() < 150, 3_000);
  isWriting = false;
  await writer;
  await Promise.all(writes);
});
