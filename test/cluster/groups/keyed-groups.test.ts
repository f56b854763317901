import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { catalogMachine } from "@quorate/catalog";
import { GroupsFile } from "../../../packages/cluster/src/groups/groups-file.ts";
import { KeyedGroups } from "../../../packages/cluster/src/groups/keyed-groups.ts";
import { knownGroupsOf } from "../../../packages/cluster/src/groups/known-groups.ts";
import {
  catalogOf,
  diskOf,
  failure,
  fakeCluster,
  fakeNode,
  fakeReplica,
  gate,
  membershipOf,
  type Message,
  nodeOf,
  nothing,
} from "../fakes.ts";
import { TestClock } from "../../test-clock.ts";
import { fakeDisk } from "./fake-disk.ts";

const registered = (...keyed: string[][]) => ({
  nodes: keyed.map((names, index) => nodeOf(index + 1, { keyed: names })),
});
const READY = registered(["rooms"], ["rooms"]);
const catalogVersion = (version: number) => ({ versions: new Map([[catalogMachine.name, version]]) });
const LEADER = { role: "leader", openBallot: 5 };

/**
 * Node 1, which follows in a main group of two voters, and has the keyed machine "rooms". Its copy of the catalog
 * is at revision 5. `saved` is the content of its file.
 */
async function begin(catalog: object, setup: Message = {}) {
  const {
    state = {},
    context = {},
    keyedNames = ["rooms"],
    saved = null,
    stored = [],
    host: hostState = {},
    replica = {},
  } = setup;
  const [clock, cluster, { disk, faults }] = [new TestClock(), fakeCluster(), fakeDisk()];
  const file = new GroupsFile(disk, clock);
  if (saved !== null) await file.write({ incarnation: 101, machines: [], ...saved });
  const main = fakeReplica({
    group: 1,
    role: "follower",
    openBallot: 0,
    membership: membershipOf([1, 2]),
    ...catalogVersion(2),
    ...state,
  });
  const node = { opened: [] as Message[], warnings: [] as string[], watchers: 0, wake: nothing };
  main.on = {
    watch: ({ wake }) => (Object.assign(node, { wake }).watchers++, { close: () => node.watchers-- }),
    catalog: Object.assign(catalog, { revision: 5 }),
  };
  const groups = new KeyedGroups({
    ...fakeNode(clock, cluster),
    ...{ disk, zone: "", groupCount: null, upgradesAutomatically: true },
    ...{
      machines: { keyedNames, composeKeyedGroup: nothing },
      warn: (_kind: string, what: string) => node.warnings.push(what),
    },
    ...{ beforeOpen: (options: unknown) => options, observe: (opened: unknown) => opened, report: nothing },
    ...context,
  } as never);
  const status = { state: "formed", incarnation: 101, life: 1, fetching: [], silences: [], ...hostState };
  const open = (options: Message, done) => {
    node.opened.push(Object.assign(fakeReplica({ group: options.group, ...replica }), { leave: options.onLeft }));
    done(replica.error ?? null, node.opened.at(-1));
  };
  groups.begin({ status: () => status, storedGroups: () => stored, open } as never);
  await clock.pass();
  return {
    ...{ clock, cluster, faults, main, node, status, groups },
    opened: (): number[] => node.opened.map(({ group }) => group),
    readFile: () => file.read(101),
    serve: () => clock.finish(groups.start(main as never)).then(() => clock.pass(100)),
    async change(next: object, revision: number) {
      main.on.catalog = { ...next, revision };
      node.wake();
      await clock.pass();
    },
  };
}

async function start(...setup: Parameters<typeof begin>) {
  const run = await begin(...setup);
  await run.serve();
  return run;
}

test("a node says why the keyed groups do not exist yet", async () => {
  for (const [nodes, expected] of [
    [registered(), /^the leader of the main group has not registered/],
    [registered([], []), /run: quorate upgrade activate$/],
    [registered(["rooms"]), /^node 2 must run this release first$/],
    [registered(["rooms"], ["carts"]), /^node 1 has the keyed machines "rooms", and node 2 has "carts"/],
  ] as const) {
    const { cluster, groups, serve } = await begin(catalogOf(0, {}, nodes), {
      context: { upgradesAutomatically: false },
    });
    assert.equal(groups.problem, "the catalog of the cluster cannot be read yet");
    await serve();
    assert.match(groups.problem, expected);
    assert.equal(cluster.trace(), "");
  }
});

test("a node registers once and waits for its copy of the catalog, with a site only under version 2", async () => {
  for (const [site, version, expected] of [
    ["east", 2, { site: "east" }],
    ["east", 1, {}],
    [undefined, 2, {}],
  ] as const) {
    const { clock, cluster, serve } = await begin(catalogOf(0, {}, registered()), {
      context: { site },
      state: catalogVersion(version),
    });
    cluster.on.register = { revision: 6 };
    await serve();
    await clock.pass(100);
    const entry = { ...diskOf(1), life: 1, zone: "", keyed: ["rooms"], ...expected };
    assert.deepEqual([cluster.take().map(({ node }) => node), cluster.open], [[entry], 0]);
  }
  assert.equal((await start(catalogOf(0, {}, registered()), { state: { role: "removed" } })).cluster.trace(), "");
});

test("a node that has read the catalog before it became a member registers soon afterwards", async () => {
  const { clock, cluster, main } = await start(catalogOf(1, {}, registered()), { state: { role: "removed" } });
  cluster.on.register = { revision: 6 };
  main.set({ role: "follower" });
  await clock.pass(1_000);
  assert.equal(cluster.take("register").length, 1);
});

test("a command that fails is shown, and repeated until it succeeds", async () => {
  const { clock, cluster, groups, serve } = await begin(catalogOf(0, {}, READY), { state: LEADER });
  cluster.on["create-groups"] = failure("DISK_FULL");
  await serve();
  assert.equal(groups.problem, "failed with DISK_FULL");
  cluster.on["create-groups"] = {};
  await clock.until(() => groups.problem === "");
});

test("the leader creates one group for few voters, 64 under version 1, or as many as its option says", async () => {
  for (const [version, groupCount, expected] of [
    [2, null, 1],
    [1, null, 64],
    [2, 5, 5],
  ] as const) {
    const { cluster } = await start(catalogOf(0, {}, READY), {
      state: { ...LEADER, ...catalogVersion(version) },
      context: { groupCount },
    });
    assert.equal(cluster.take("create-groups")[0].count, expected);
  }
});

test("a keyspace lets any node create the groups, but only under version 2", async () => {
  for (const [state, isAccepted, creates] of [
    [catalogVersion(2), true, true],
    [catalogVersion(1), false, false],
    [{ versions: new Map() }, true, false],
  ] as const) {
    const { clock, cluster, groups } = await start(catalogOf(0, {}, registered([], [])), { state, keyedNames: [] });
    assert.equal(groups.requestGroups(), isAccepted);
    await clock.pass();
    assert.equal(cluster.take("create-groups").length > 0, creates);
  }
  const { groups } = await begin(catalogOf(0), { keyedNames: [] });
  assert.deepEqual([groups.problem, groups.requestGroups(), groups.problem !== ""], ["", true, true]);
});

test("a node that expects groups refuses to give a map, but not one whose machines wait for an activation", async () => {
  const { clock, cluster, groups, serve } = await begin(catalogOf(0, {}, registered([], [])), {
    context: { upgradesAutomatically: false },
  });
  assert.throws(() => groups.encodeMap(), { code: "NOT_FORMED" });
  await serve();
  assert.equal(groups.encodeMap().length, 0);
  groups.activateMachines();
  await clock.pass();
  assert.deepEqual(cluster.take("register")[0].node.keyed, ["rooms"]);
  assert.throws(() => groups.encodeMap(), { code: "NOT_FORMED" });
});

test("a node opens the groups that it has stored, or in which its disk is a first member, unless it has left", async () => {
  const [own, other] = [{ firstMembers: [diskOf(1)] }, { firstMembers: [{ node: 1, incarnation: 9 }, diskOf(2)] }];
  const catalog = {
    ...catalogOf(5, {}, READY),
    groups: [own, other, other, own, { ...other, standby: { replicas: [diskOf(1)] } }],
  };
  const stored = [4, 5].map((group) => ({ group, hasLeft: group === 5 }));
  const { groups, opened } = await start(catalog, { stored });
  assert.deepEqual(opened(), [2, 4, 6]);
  groups.openUnknown(3);
  await groups.close();
  groups.openUnknown(5);
  assert.deepEqual(opened(), [2, 4, 6, 3]);
});

test("an added group is opened and saved, but not one that has left since the start", async () => {
  const { node, opened, readFile, change } = await start(catalogOf(1, {}, READY), { context: { groupCount: 4 } });
  node.opened[0].leave();
  await change(catalogOf(2, { initialCount: 1 }, READY), 6);
  assert.deepEqual([opened(), (await readFile())!.groups.length, node.warnings.length], [[2, 3], 2, 1]);
  assert.match(node.warnings[0]!, /with 4 groups, and this cluster has 1 initial groups/);
  assert.deepEqual((await start(catalogOf(1, {}, READY), { context: { groupCount: 1 } })).node.warnings, []);
});

test("the saved groups open before the main group does, and only a newer catalog with other ranges replaces them", async () => {
  const saved = knownGroupsOf(catalogOf(2) as never, 8)!;
  const { groups, opened, change, serve } = await begin(catalogOf(1, {}, READY), { saved });
  assert.deepEqual(opened(), [2, 3]);
  await serve();
  for (const [catalog, revision, version] of [
    [catalogOf(1, {}, READY), 8, 8],
    [catalogOf(2, { changedAt: 8 }, READY), 9, 8],
    [catalogOf(2, { changedAt: 9 }, READY), 10, 10],
  ] as const) {
    await change(catalog, revision);
    assert.equal(groups.known!.map.version, version);
  }
});

test("a change during a check is not missed, and a node that has stopped keeps no timer or watch", async () => {
  const { clock, cluster, node, groups, change, serve } = await begin(catalogOf(1, {}, registered()));
  const registration = (cluster.on.register = gate());
  await serve();
  await change(catalogOf(2, {}, READY), 6);
  registration.open();
  await clock.pass();
  assert.equal(groups.known!.groups.length, 2);
  await groups.close();
  assert.deepEqual({ timers: clock.timers, watchers: node.watchers }, { timers: 0, watchers: 0 });
});

test("the file is written only when the groups change or their logs get a machine, and again after a failure", async () => {
  const { clock, faults, node, groups, readFile } = await start(catalogOf(1, {}, READY));
  faults.attempts = 0;
  await clock.pass(60_000);
  assert.equal(faults.attempts, 0);
  node.opened[0].set({ versions: new Map([["rooms", 1]]) });
  faults.error = failure("DISK_FULL");
  await clock.until(() => groups.status()["groups-not-saved"] === 1);
  faults.error = null;
  await clock.until(() => groups.status()["groups-not-saved"] === undefined);
  assert.deepEqual((await readFile())!.machines, ["rooms"]);
});

test("of the errors of keyed groups, only a missing machine or version prevents the start", async () => {
  for (const [code, detail, starts] of [
    ["LOG_OLDER", { keys: 1 }, false],
    ["LOG_OLDER", {}, false],
    ["LOG_NEWER", {}, false],
    ["UNKNOWN_MACHINE", {}, false],
    ["LOG_CORRUPT", { keys: 1 }, true],
  ] as const) {
    const error = new QuorateError(code, "the replica has stopped", { outcome: "not-applied", detail });
    const { groups, serve } = await begin(catalogOf(1, {}, READY), { replica: { error } });
    const outcome = await serve().catch((thrown) => thrown);
    assert.deepEqual([outcome, groups.problem], [starts ? undefined : error, error.message]);
  }
});

test("a node serves only while all its groups have a leader, even if it has only keyspaces", async () => {
  const { node, groups } = await start(catalogOf(2, {}, registered([], [])), { keyedNames: [] });
  assert.equal(groups.whyNotReady, "");
  node.opened[1].set({ leader: 0 });
  assert.deepEqual([groups.whyNotReady, groups.problem], ["some groups have no leader", "group 3 has no leader"]);
});

test("a node is not ready while a replica is halted by damage to its own disk", async () => {
  const { node, groups } = await start(catalogOf(2, {}, registered([], [])), { keyedNames: [] });
  node.opened[0].set({ halt: new QuorateError("DIVERGED", "the replicas differ", { outcome: "not-applied" }) });
  assert.equal(groups.whyNotReady, "");
  node.opened[1].set({ halt: new QuorateError("LOG_CORRUPT", "a block is damaged", { outcome: "not-applied" }) });
  assert.match(groups.whyNotReady, /waits for the repair/u);
});

for (const refused of ["watch", "catalog"])
  test(`a node whose replica has refused the request "${refused}" soon learns of new groups`, async () => {
    const run = await start(catalogOf(0, {}, registered([], [])), { keyedNames: [] });
    const answer = run.main.on.watch;
    run.main.on[refused] = failure("OVERLOADED");
    run.node.wake();
    await run.clock.pass();
    run.main.on = { watch: answer, catalog: { ...catalogOf(1, {}, registered([], [])), revision: 6 } };
    await run.clock.pass(1_000);
    assert.notEqual(run.groups.known, null);
  });
