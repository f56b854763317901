import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { PersistentMap, type QuorateError } from "@quorate/base";
import { type LocalState, openLocalState } from "@quorate/cluster";
import { keyed } from "@quorate/keyed";
import { type CallOptions, failReplica, fromReducer } from "@quorate/machine";
import { type ClusterOptions, startCluster, type VirtualNode } from "./virtual-cluster.ts";

interface State {
  sum: number;
  seen: PersistentMap<number, null>;
  bytes?: Uint8Array;
}

interface Command {
  add: number;
  bytes?: Uint8Array;
  failsOn?: number[];
  differsOn?: number;
  hasHugeResult?: boolean;
}

function adderOf(node: number, onApply = (): void => undefined) {
  return fromReducer({
    name: "adder",
    version: 1,
    initial: { sum: 0, seen: PersistentMap.empty() } as State,
    apply(state, { add, bytes, failsOn, differsOn, hasHugeResult }: Command): [State, string] {
      onApply();
      if (failsOn?.includes(node) === true) failReplica("a test");
      const sum = state.sum + add + (differsOn === node ? 0.5 : 0);
      const result = hasHugeResult === true ? "x".repeat(5 << 20) : String(sum);
      return [{ sum, seen: state.seen.with(add, null), ...(bytes && { bytes }) }, result];
    },
  });
}

const adder = adderOf(0);

function open(node: VirtualNode, options?: CallOptions, machine: { name: string } = adder): Promise<LocalState<State>> {
  const onError = (error: QuorateError): void => void node.errors.push(error);
  const machines = node.assembled.machines.definitions;
  return openLocalState({ clock: node.process!.clock, replica: node.replica()!, machines, onError }, machine, options);
}

/** Returns the sums and error codes that a subscriber gets. */
function record(local: LocalState<State>): (number | string)[] {
  const told: (number | string)[] = [];
  local.subscribe(
    ({ sum }) => told.push(sum),
    ({ code }) => told.push(code),
  );
  return told;
}

async function start(t: TestContext, options: ClusterOptions = {}) {
  const cluster = await startCluster(t, { perNode: ({ id }) => ({ machines: [adderOf(id)] }), ...options });
  const client = cluster.connect().machine(adder);
  await client.call({ add: 1 });
  const leader = await cluster.leader();
  const follower = cluster.others(leader)[0]!;
  const local = await open(follower);
  const told = record(local);
  await cluster.world.until(() => told.length > 0);
  return { cluster, world: cluster.world, client, leader, follower, local, told };
}

test("after a barrier, a slow follower has each acknowledged write, also across an election", async (t) => {
  const { cluster, world, client, leader, follower, local } = await start(t);
  world.delay(follower, cluster.others(follower), 20);
  for (let sum = 2; sum <= 5; sum++) {
    await client.call({ add: 1 });
    assert.equal(local.state.sum, sum - 1);
    if (sum === 5) leader.kill();
    await local.barrier();
    assert.equal(local.state.sum, sum);
  }
});

test("a reader shares the state, and can change nothing in it", async (t) => {
  const { client, local } = await start(t);
  const first = local.state;
  assert.equal(local.state, first);
  assert.throws(() => (first.sum = 7), /read only/u);
  first.seen.with(7, null);
  await client.call({ add: 2, bytes: Uint8Array.of(1) });
  await local.barrier();
  local.state.bytes![0] = 9;
  assert.deepEqual(local.state.bytes, Uint8Array.of(1));
  assert.deepEqual([...local.state.seen.keys()], [1, 2]);
  assert.deepEqual([...first.seen.keys()], [1]);
});

test("a subscriber learns of changes, but not of undone commands, other machines, or anything after its end", async (t) => {
  const { cluster, world, client, local, told } = await start(t);
  const ended: unknown[] = [];
  local.subscribe((state) => ended.push(state))();
  await assert.rejects(client.call({ add: 100, hasHugeResult: true }), { code: "TOO_LARGE", outcome: "not-applied" });
  await cluster.connect().kv.put("a", "1");
  await client.call({ add: 2 });
  await world.until(() => told.length > 1, 10);
  assert.deepEqual(told, [1, 3]);
  assert.deepEqual(ended, []);
});

test("subscribers that throw or reject are reported, and disturb nobody", async (t) => {
  const { world, client, follower, local } = await start(t);
  local.subscribe(() => assert.fail("thrown"));
  local.subscribe(() => Promise.reject(new Error("rejected")));
  const told = record(local);
  await world.until(() => follower.errors.length === 2);
  await client.call({ add: 2 });
  await world.until(() => follower.errors.length === 4);
  assert.deepEqual(told, [1, 3]);
  assert.match(follower.errors.join(), /subscriber of "adder".*thrown.*rejected/su);
});

test("code that runs within a step cannot read the state", async (t) => {
  let onApply = (): void => undefined;
  const cluster = await startCluster(t, { nodes: 1, machines: [adderOf(1, () => onApply())] });
  const local = await open(cluster.node(1));
  onApply = () => assert.throws(() => local.state, { code: "TOO_STALE", message: /is applying/u });
  assert.equal(await cluster.connect().machine(adder).call({ add: 1 }), "1");
});

test("a node that is cut off keeps its last state, passes no barrier, and follows a snapshot later", async (t) => {
  const { world, cluster, client, follower, local, told } = await start(t, { limits: { checkpointEntries: 10 } });
  const reconnect = world.isolate(follower);
  for (let count = 0; count < 40; count++) await client.call({ add: 1, bytes: new Uint8Array(30_000) });
  await assert.rejects(local.barrier(), { code: "NO_LEADER", outcome: "not-applied" });
  await assert.rejects(local.barrier({ signal: AbortSignal.abort() }), { code: "ABORTED" });
  assert.equal(local.state.sum, 1);
  const { appliedTo } = follower.replica()!.state();
  const hasTrimmed = (node: VirtualNode): boolean => node.replica()!.state().slotFirst > appliedTo + 1;
  await world.until(() => cluster.others(follower).every(hasTrimmed), 120_000);
  reconnect();
  await world.until(() => told.at(-1) === 41);
  assert.equal(follower.replica()!.status().counters["snapshots-installed"], 1);
});

test("a leader that was replaced passes no barrier", async (t) => {
  const { world, cluster, client, leader } = await start(t);
  const local = await open(leader);
  world.cut(leader, cluster.others(leader));
  const refused = assert.rejects(local.barrier(), { code: "NO_LEADER" });
  await client.call({ add: 2 });
  await refused;
  assert.equal(local.state.sum, 1);
});

test("a node that has restarted gives no state until it has caught up", async (t) => {
  const { world, client, follower } = await start(t);
  follower.kill();
  await client.call({ add: 2 });
  const reconnect = world.isolate(follower);
  await follower.start();
  await assert.rejects(open(follower), { code: "NO_LEADER" });
  const opening = open(follower);
  reconnect();
  assert.equal((await opening).state.sum, 3);
});

test("only a member gives a state", async (t) => {
  const { cluster, world } = await start(t);
  const node = cluster.addMachine();
  await node.start({ join: true });
  await assert.rejects(open(node), { code: "TOO_STALE", message: /not a member/u });
  const opening = open(node);
  await cluster.changeMembers("add", node);
  const local = await opening;
  const told = record(local);
  await world.until(() => node.replica()!.state().role === "follower");
  await cluster.changeMembers("remove", node);
  await world.until(() => told.length > 1);
  assert.deepEqual(told, [1, "TOO_STALE"]);
  assert.throws(() => local.state, { code: "TOO_STALE", message: /not a member/u });
  await cluster.changeMembers("add", node);
  await local.barrier();
  assert.equal(local.state.sum, 1);
});

for (const { where, sum } of [
  { where: "one node", sum: 1_111 },
  { where: "all nodes", sum: 1_011 },
]) {
  test(`a batch that fails on ${where} is never shown in part`, async (t) => {
    const { world, client, follower, told } = await start(t);
    const failsOn = where === "one node" ? [follower.id] : [1, 2, 3];
    await Promise.allSettled([{ add: 10 }, { add: 100, failsOn }, { add: 1_000 }].map((one) => client.call(one)));
    await world.until(() => told.at(-1) === sum);
    assert.deepEqual(told, [1, "TOO_STALE", sum]);
  });
}

test("a node that finds its state wrong gives none until it is repaired", async (t) => {
  const { world, client, follower, told } = await start(t);
  await client.call({ add: 1, differsOn: follower.id });
  await world.until(() => told.at(-1) === 2, 60_000);
  assert.match(told.join(), /^1,2\.5,(?:DIVERGED|TOO_STALE),2$/u);
});

test("closing the node ends reads, barriers and subscriptions", async (t) => {
  const { world, follower, local, told } = await start(t);
  world.isolate(follower);
  const refused = assert.rejects(local.barrier({ timeoutMs: 0 }), { code: "CLOSED" });
  await follower.assembled.close();
  await refused;
  await assert.rejects(local.barrier(), { code: "CLOSED" });
  assert.throws(() => local.state, { code: "CLOSED" });
  assert.deepEqual(told, [1, "CLOSED"]);
});

test("a machine without a local state is refused with advice", async (t) => {
  const rooms = keyed(fromReducer({ ...adder.reducer, name: "rooms" }));
  const cluster = await startCluster(t, { groups: 1, machines: [rooms] });
  const node = cluster.node(1);
  await assert.rejects(open(node, {}, rooms), { code: "BAD_OPTION", message: /is keyed/u });
  await assert.rejects(open(node, {}, { name: "kv" }), { code: "BAD_OPTION", message: /not made by fromReducer/u });
  await assert.rejects(open(node, {}, "adder" as never), { code: "BAD_OPTION", message: /result of fromReducer/u });
  await assert.rejects(open(node), { code: "UNKNOWN_MACHINE" });
  await node.restart({ machines: [rooms, adder] });
  await assert.rejects(open(node), { code: "NOT_ACTIVE" });
  for (const other of cluster.others(node)) await other.restart({ machines: [rooms, adder] });
  assert.equal((await open(node)).state.sum, 0);
});
