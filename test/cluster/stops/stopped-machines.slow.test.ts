import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { decodeCbor, encodeCbor, type QuorateError } from "@quorate/base";
import { findStops, listEffects, openLocalState, RangeOperator, resumeMachine } from "@quorate/cluster";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { MachineReader, readingStopped, UntypedRooms } from "@quorate/sdk";
import { downloadCluster } from "@quorate/server/portable";
import { collect, counter, names } from "../ranges/range-cluster.ts";
import { type ClusterOptions, startCluster, type VirtualClient, type VirtualCluster } from "../virtual-cluster.ts";

const LIMIT = { timeoutMs: 10_000 };

/** The command "sign" stores the id of the node that runs it. */
function signerOf(node: number, name: string = "signer") {
  return fromReducer({
    name,
    version: 1,
    initial: 0,
    apply: (sum, command: "sign" | number) => (command === "sign" ? [node, node] : [sum + command, sum + command]),
  });
}
const roomsOf = (node: number) => keyed(signerOf(node, "rooms"));
const [signer, rooms] = [signerOf(0), roomsOf(0)];
const sender = keyed(
  fromReducer({
    name: "sender",
    version: 1,
    effects: true,
    initial: null,
    apply(state, [key, amount]: [string, number], _at, room) {
      room.send(rooms, key, amount);
      return [state, null];
    },
  }),
);

async function start(t: TestContext, options: ClusterOptions = {}) {
  const cluster = await startCluster(t, {
    perNode: ({ id }) => ({ machines: [signerOf(id), roomsOf(id), counter, sender] }),
    ...options,
  });
  return { cluster, world: cluster.world, quorate: cluster.connect() };
}

/** Returns the stop of a group once all nodes have it, and its dispute has this keeper. */
async function untilStopped(cluster: VirtualCluster, group: number, keeper: number | null = null) {
  const states = () => cluster.nodes.map((node) => node.replica(group)?.state());
  await cluster.world.until(() => states().every((state) => state?.stops?.length === 1 && state.keeper === keeper));
  const { machine, revisionFrom, revisionTo } = states()[0]!.stops![0]!;
  return { machine, revisionFrom, revisionTo };
}

async function assertStopped({ world }: VirtualCluster, stop: object, what: string, call: () => Promise<unknown>) {
  const beganMs = world.nowMs;
  await assert.rejects(call(), ({ code, outcome, message, detail }: QuorateError) => {
    const { machine, revisionFrom, revisionTo } = detail;
    const seen = [code, outcome, { machine, revisionFrom, revisionTo }];
    assert.deepEqual(seen, ["MACHINE_STOPPED", "not-applied", stop], `${what}: ${message}`);
    assert.match(message, /is stopped, because its replicas have computed .* are in doubt/u, what);
    return true;
  });
  assert.ok(world.nowMs - beganMs < 1_000, `${what} fails at once`);
}

const resume = (quorate: VirtualClient, machine: string, acceptsLoss = false) =>
  resumeMachine(quorate, quorate.process.clock, machine, acceptsLoss, LIMIT);

async function saveBackup(cluster: VirtualCluster, quorate: VirtualClient): Promise<void> {
  const options = { endpoints: cluster.endpoints, file: "backup", ...LIMIT };
  const writer = { write: async () => undefined, restart: () => undefined };
  await downloadCluster(
    quorate,
    quorate.process.clock,
    options,
    () => "backup",
    async (downloads) => {
      for (const download of downloads) await download(writer);
    },
  );
}

test("each use of a stopped machine fails at once, an operator reads what was acknowledged, and resumes it", async (t) => {
  const { cluster, world, quorate } = await start(t);
  const client = quorate.machine(signer);
  await client.call(10);
  const [follower] = cluster.others(await cluster.leader());
  const local = await openLocalState<number>(
    { clock: follower!.process!.clock, replica: follower!.replica()!, machines: [signer], onError: assert.fail },
    signer,
  );
  const told: (number | string)[] = [];
  local.subscribe(
    (state) => told.push(state),
    ({ code }) => told.push(code),
  );
  const watched = collect(client.watch()).catch((error: unknown) => error);
  const signed = await client.call("sign");
  const stop = await untilStopped(cluster, 1);

  const relayed = cluster.connect({ endpoints: [follower!.endpoint] });
  world.cut(relayed, cluster.others(follower!));
  await relayed.kv.put("goes", "on");
  const uses = {
    "an open watch": () => watched.then((error) => Promise.reject(error)),
    "a new watch": () => collect(client.watch()),
    "a command": () => client.call(1),
    "an idempotent command": () => client.call(1, { idempotencyKey: "once" }),
    "a forwarded command": () => relayed.machine(signer).call(1),
    "a query": () => client.read(),
    "a stale query": () => client.read(null, { level: "stale" }),
    "a local read": async () => local.state,
    "a local barrier": () => local.barrier(),
  };
  for (const [what, use] of Object.entries(uses)) await assertStopped(cluster, stop, what, use);
  assert.equal(told.at(-1), "MACHINE_STOPPED");

  const statuses = cluster.nodes.map(({ assembled }) => assembled.status());
  assert.deepEqual(new Set(statuses.map(({ stoppedMachines }) => stoppedMachines)), new Set(["signer"]));
  assert.match(statuses.flatMap(({ stopProblems }) => stopProblems ?? []).join("\n"), /^group 1: .*resume signer$/u);
  const reader = new MachineReader(quorate.client, LIMIT);
  assert.equal((await reader.readState(await reader.describe("signer"))).state, signed);
  const besideFollower = new MachineReader(cluster.connect({ endpoints: [follower!.endpoint] }).client, LIMIT);
  const logged = await collect(besideFollower.readLog("signer", 0, () => assert.fail("the keeper has all commands")));
  assert.deepEqual(
    logged.map(({ bytes }) => decodeCbor(bytes)),
    [10, "sign"],
  );
  await saveBackup(cluster, quorate);

  await assert.rejects(resume(quorate, "singer"), { code: "UNKNOWN_MACHINE" });
  assert.equal((await resume(relayed, "signer")).length, 1);
  assert.deepEqual(await resume(quorate, "signer"), []);
  assert.equal(await client.call(100), signed + 100);
  await world.until(() => told.at(-1) === signed + 100);
});

test("during a dispute, operators and backups get only the keeper's state, whichever node they ask", async (t) => {
  const { cluster, world, quorate } = await start(t);
  world.drop((packet) => packet.kind === "peer" && packet.message.kind === "snapshot-chunk");
  const keeper = await quorate.machine(signer).call("sign");
  await untilStopped(cluster, 1, keeper);
  const [other] = cluster.others(cluster.node(keeper));
  const query = encodeCbor(null);
  const { bytes } = await readingStopped(quorate.client, () => undefined).read("signer", query, {
    level: "stale",
    at: other!.id,
  });
  assert.equal(decodeCbor(bytes), keeper);
  const part = { group: 1, slot: 0, position: 0, minRevision: 0 };
  await assert.rejects(quorate.client.snapshotPart(other!.endpoint, part), { code: "TOO_STALE" });
});

test("the rooms of a stopped machine stay in place, its effects wait, and other machines go on", async (t) => {
  const { cluster, world, quorate } = await start(t);
  const at = (key: string) => quorate.keyed(rooms).at(key);
  const keyIn = async (group: number): Promise<string> => {
    for (const key of names(20)) if ((await at(key).location()).group === group) return key;
    return assert.fail(`no key is in group ${group}`);
  };
  const [ann, bob] = [await keyIn(2), await keyIn(3)];
  const count = (key: string) => quorate.keyed(counter).at(key);
  for (const key of [ann, bob]) await count(key).call(1);
  const signed = [await at(ann).call("sign"), await at(bob).call("sign")];
  const [stop] = [await untilStopped(cluster, 2), await untilStopped(cluster, 3)];

  const uses = {
    "a command": () => at(ann).call(1),
    "a query": () => at(ann).read(),
    "a watch": () => collect(at(ann).watch()),
    "a transaction in one group": () => quorate.atomic().call(count(ann), 1).call(at(ann), 1).commit(),
    "a transaction in two groups": () => quorate.atomic().call(count(bob), 1).call(at(ann), 1).commit(),
    "a read in a transaction": () => quorate.transact((tx) => tx.in(at(ann)).read()),
  };
  for (const [what, use] of Object.entries(uses)) await assertStopped(cluster, stop, what, use);
  await assert.rejects(collect(quorate.keyed(rooms).watchAll()), { code: "MACHINE_STOPPED" });
  const inspected = new UntypedRooms(quorate.client, "rooms", () => undefined);
  assert.deepEqual(
    new Map(await collect(inspected.rooms.entries())),
    new Map([
      [ann, signed[0]],
      [bob, signed[1]],
    ]),
  );
  assert.equal((await findStops(quorate, true, LIMIT)).stops.length, 2);

  await quorate.keyed(sender).at(ann).call([bob, 100]);
  await world.sleep(20_000);
  const [waiting] = await collect(listEffects(quorate, 2, true, LIMIT));
  assert.match(waiting!.reason, /^MACHINE_STOPPED/u);

  const operator = new RangeOperator(quorate, { clock: quorate.process.clock, ...LIMIT });
  const { problems } = await operator.mergeGroups(1);
  assert.match(problems.join(), /the rooms of machine "rooms" stay because it is stopped$/u);
  assert.deepEqual([await count(ann).read(), await count(bob).read()], [1, 1]);
  assert.equal((await count(ann).location()).group, (await count(bob).location()).group);

  assert.deepEqual(
    (await resume(quorate, "rooms")).map(({ group }) => group),
    [2, 3],
  );
  for await (const state of at(bob).watch(LIMIT)) if (state === signed[1]! + 100) break;
  assert.deepEqual((await operator.mergeGroups(1)).problems, []);
  assert.deepEqual(
    cluster.nodes.flatMap(({ warnings }) => warnings),
    [],
  );
});

test("the cluster plans no second move for a stopped machine, and splits its group after the resume", async (t) => {
  const rangeLimits = { rangeRoundMs: 300, moveRetryMs: 2_000, splitBytes: 2_000, splitLateBytes: 2_000 };
  const { cluster, world, quorate } = await start(t, { groups: 1 });
  await Promise.all(names(200).map((key) => quorate.keyed(rooms).at(key).call("sign")));
  await untilStopped(cluster, 2);
  for (const node of cluster.nodes) await node.restart({ rangeLimits });
  const operator = new RangeOperator(quorate, { clock: quorate.process.clock, ...LIMIT });
  const listProblems = async () => (await operator.read()).catalog.ranges!.ended.map(({ problem }) => problem);
  await world.sleep(15_000);
  assert.deepEqual(await listProblems(), ['the rooms of machine "rooms" stay because it is stopped']);
  await resume(quorate, "rooms");
  while (!(await listProblems()).includes("")) await world.sleep(500);
});

test("if no replica has the acknowledged state, a backup and a plain resume are refused with advice", async (t) => {
  const { cluster, world, quorate } = await start(t, { perNode: { machines: [signerOf(1)] } });
  await quorate.machine(signer).call("sign");
  await world.sleep(5_000);
  for (const node of cluster.nodes) node.kill();
  await Promise.all(cluster.nodes.map((node) => node.start({ machines: [signerOf(2)] })));
  await untilStopped(cluster, 1, 0);

  const { stopProblems } = (await cluster.leader()).assembled.status();
  assert.match(stopProblems!, /take no checkpoints, and its log grows.* old code.* --accept-loss$/u);
  await assert.rejects(saveBackup(cluster, quorate), /Copy the data folders instead/u);
  await assert.rejects(resume(quorate, "signer"), { code: "BAD_OPTION", message: /add --accept-loss$/u });
  const reader = new MachineReader(quorate.client, LIMIT);
  const { state } = await reader.readState(await reader.describe("signer"));
  await resume(quorate, "signer", true);
  assert.deepEqual([state, await quorate.machine(signer).read()], [2, 2]);
});
