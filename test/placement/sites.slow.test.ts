import assert from "node:assert/strict";
import { test } from "node:test";
import { catalogMachine, chooseFirstMembers, type SiteSettings } from "@quorate/catalog";
import { describeSurvival, Links, type SiteStatus, siteStatusOf } from "@quorate/placement";
import * as fc from "fast-check";
import { ModelCluster, type ModelGroup } from "./model-cluster.ts";

const NAMES = ["east", "west", "north", "south"];
const GROUPS = Array.from({ length: 7 }, (_, index) => ({ bytes: index * 1e6, commandsPerSecond: 50 }));

/** Returns a cluster whose groups were placed before its nodes got sites. All nodes are members of group 1. */
function clusterOf(sites: readonly string[], settings: SiteSettings, zones = sites.map(() => "")): ModelCluster {
  const cluster = new ModelCluster({ zones, groups: GROUPS, firstGroup: 1 });
  for (const [index, node] of cluster.nodes.entries()) node.site = sites[index]!;
  const main = cluster.groups[0]!;
  main.members = { ...main.members, nonVoters: cluster.nodes.slice(3).map((node) => cluster.memberOf(node)) };
  cluster.sites = settings;
  cluster.replicas = settings.replicas ?? 3;
  return cluster;
}

function statusOf(cluster: ModelCluster): SiteStatus {
  const roundTrips = cluster.nodes.map(({ node }) => ({ node, rttMs: 80 }));
  return siteStatusOf(
    cluster.view(),
    GROUPS.length,
    new Links(new Map(roundTrips.map(({ node }) => [node, roundTrips]))),
  );
}

const sitesOf = ({ nodes }: ModelCluster, { members }: ModelGroup): string[] =>
  members.voters.map(({ node }) => nodes[node - 1]!.site!).sort();

const count = (names: readonly (string | undefined)[], name: string): number =>
  names.filter((each) => each === name).length;

function refusalOf(sites: readonly (string | undefined)[], change: SiteSettings): string {
  const nodes = sites.map((site, index) => {
    const node = { node: index + 1, incarnation: 1, life: 1, zone: "", keyed: [], state: "up" as const };
    return site === undefined ? node : { ...node, site };
  });
  const before = { ...catalogMachine.reducer.initial, nodes };
  const at = { revision: 1, logTimeMs: 0, session: 1, version: 2 };
  const [after, result] = catalogMachine.reducer.apply(before, { kind: "set-sites", change }, at);
  assert.ok(result.kind === "sites");
  assert.deepEqual(after.sites, result.refusal === "" ? change : undefined);
  return result.refusal;
}

const layouts = fc
  .record({
    sites: fc.array(fc.constantFrom(...NAMES), { minLength: 3, maxLength: 9 }),
    replicas: fc.constantFrom(3, 5),
    leaders: fc.subarray(NAMES, { maxLength: 2 }),
    zones: fc.array(fc.constantFrom("rack1", "rack2"), { minLength: 9, maxLength: 9 }),
    hasZones: fc.boolean(),
  })
  .map((layout) => ({ ...layout, leaders: layout.leaders.filter((site) => layout.sites.includes(site)) }))
  .filter(({ sites, replicas }) => refusalOf(sites, { replicas }) === "");

test("every accepted layout comes to rest spread over sites, then zones, and with its leaders where they should be", async () => {
  await fc.assert(
    fc.property(layouts, ({ sites, replicas, leaders, zones, hasZones }) => {
      const cluster = clusterOf(sites, { replicas, leaders }, hasZones ? zones.slice(0, sites.length) : undefined);
      cluster.settle();
      for (const group of cluster.groups) {
        const used = sitesOf(cluster, group);
        assert.equal(used.length, replicas);
        const voters = cluster.nodes.filter(({ node }) => group.members.voters.some((voter) => voter.node === node));
        for (const free of cluster.nodes.filter((node) => !voters.includes(node))) {
          assert.ok(used.every((site) => count(used, site) <= count(used, free.site!) + 1));
          const zonesThere = voters.filter(({ site }) => site === free.site).map(({ zone }) => zone);
          assert.ok(new Set(zonesThere).size === zonesThere.length || zonesThere.includes(free.zone));
        }
        assert.ok(leaders.length === 0 || leaders.includes(cluster.nodes[group.leader - 1]!.site!));
      }
      assert.equal(statusOf(cluster).survivesAnySite, new Set(sites).size >= 3);
    }),
    { numRuns: 20 },
  );
});

test("at any moment, the status names exactly the groups that the loss of a site stops", async () => {
  await fc.assert(
    fc.property(layouts, fc.nat(8), fc.nat(12), ({ sites, replicas }, rounds, stopped) => {
      const cluster = clusterOf(sites, { replicas });
      cluster.control(rounds * 5_000);
      for (const node of cluster.nodes.slice(stopped, stopped + 1)) cluster.stop(node);
      cluster.pass(2_000);
      for (const { nodes, ifLost } of statusOf(cluster).sites) {
        const running = cluster.nodes.filter(({ node, isRunning }) => isRunning && nodes.includes(node));
        for (const node of running) node.isRunning = false;
        cluster.pass(0);
        const withoutLeader = cluster.groups.filter(({ leader }) => leader === 0).map(({ group }) => group);
        assert.deepEqual(ifLost.stopped, withoutLeader);
        for (const node of running) node.isRunning = true;
      }
    }),
    { numRuns: 100 },
  );
});

test("a lost site is not copied, even if it is small, and gets its leaders back once it has run for a while", () => {
  const cluster = clusterOf([...NAMES, ...NAMES], { replicas: 5, leaders: ["east"] });
  cluster.settle();
  const east = cluster.nodes.filter(({ site }) => site === "east");
  for (const node of east) cluster.stop(node);
  cluster.pass(2_000);
  const copies = cluster.control(1_200_000).filter(({ kind, group }) => kind === "change" && group !== 1);
  assert.deepEqual(copies, []);
  assert.match(cluster.notes(), /all nodes in site "east" are silent/);
  for (const node of east) cluster.start(node);
  cluster.control(50_000);
  assert.equal(statusOf(cluster).sites[0]!.leads, 0, "the site may fail again");
  cluster.settle();
  assert.equal(statusOf(cluster).sites[0]!.leads, GROUPS.length);
});

test("racks of the same name in two sites are two zones", () => {
  const sites = ["east", "west", "north", "east", "west", "north"];
  const cluster = clusterOf(sites, {}, ["a", "a", "a", "b", "b", "b"]);
  cluster.settle();
  cluster.stop(cluster.nodes[0]!);
  cluster.settle();
  for (const group of cluster.groups) assert.deepEqual(sitesOf(cluster, group), ["east", "north", "west"]);
  assert.equal(statusOf(cluster).survivesAnySite, true);
});

test("with two sites, the site of the leaders gets the majority of each group", () => {
  const cluster = clusterOf(["east", "west", "west", "east"], { leaders: ["east"] });
  cluster.settle();
  for (const group of cluster.groups) assert.deepEqual(sitesOf(cluster, group), ["east", "east", "west"]);
  assert.match(describeSurvival(statusOf(cluster)).join(" "), /not survive the loss of east\. .* third site/);
});

test("while a node has no site, nothing moves between sites, and the status assumes the worst", () => {
  const cluster = clusterOf(["east", "east", "west", "north"], {});
  delete cluster.nodes[2]!.site;
  assert.deepEqual(
    cluster.control(600_000).filter(({ kind }) => kind === "change"),
    [],
  );
  assert.match(cluster.notes(), /node 3 has no site/);
  const status = statusOf(cluster);
  assert.ok(status.sites.every(({ ifLost }) => ifLost.stopped.length > 0));
  assert.match(describeSurvival(status).at(-1)!, /node 3 has no site/);
});

test("new groups begin in as many sites as possible", async () => {
  await fc.assert(
    fc.property(layouts, ({ sites, zones }) => {
      const nodes = sites.map((site, index) => ({ node: index + 1, incarnation: 1, site, zone: zones[index]! }));
      for (const { firstMembers } of chooseFirstMembers(nodes, 5))
        assert.equal(new Set(firstMembers.map(({ node }) => sites[node - 1])).size, Math.min(3, new Set(sites).size));
    }),
  );
});

test("the catalog refuses layouts that cannot work", () => {
  const cases: readonly (readonly [readonly (string | undefined)[], SiteSettings, RegExp])[] = [
    [["a", "b", "c"], { replicas: 5 }, /5 replicas need 5 nodes, and the cluster has 3/],
    [["a", "b", "b", "b", "c"], { replicas: 5 }, /site b would have the majority/],
    [["a", "b", "b", "c", "c"], { replicas: 5 }, /^$/],
    [["a", "b", undefined], { replicas: 3 }, /node 3 has no site/],
    [[undefined, undefined, undefined], { replicas: 3, leaders: [] }, /^$/],
    [[undefined, undefined], { leaders: ["a"] }, /nodes 1.* 2 have no site/],
    [["a", "b", "c"], { replicas: 3, leaders: ["a", "d"] }, /no node is in site d. The sites are a, b, c/],
  ];
  for (const [sites, change, refusal] of cases) assert.match(refusalOf(sites, change), refusal);
});

test("a site needs version 2 of the catalog, and a name that fits into lists", () => {
  const node = { node: 1, incarnation: 1, life: 1, zone: "", keyed: [] };
  assert.equal(catalogMachine.versionFor!({ kind: "register", node }), 1);
  assert.equal(catalogMachine.versionFor!({ kind: "register", node: { ...node, site: "eu-1" } }), 2);
  const check = catalogMachine.reducer.checkCommand!;
  for (const site of ["", "a,b", "a=b", "-a", "a".repeat(65), 1])
    assert.throws(() => check({ kind: "register", node: { ...node, site } }), TypeError);
  for (const change of [null, { replicas: 4 }, { leaders: "east" }])
    assert.throws(() => check({ kind: "set-sites", change }), TypeError);
});
