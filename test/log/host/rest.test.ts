import assert from "node:assert/strict";
import { test } from "node:test";
import type { Transport } from "@quorate/log";
import type { GroupReplica } from "../../../packages/log/src/replica/group-replica.ts";
import { type ClusterOptions, MemoryCluster } from "../memory-cluster.ts";

/** Starts three nodes, and lets them come to rest. The `slower` ones announce another interval for calm heartbeats. */
function startResting({ slower = [], ...options }: Partial<ClusterOptions> & { slower?: readonly number[] } = {}) {
  const world = { heartbeats: 0, calmFieldsTo: new Set<number>(), losesHeartbeats: false };
  const transport = (network: Transport, node: number): Transport => {
    const [send, announce] = [network.send.bind(network), network.announce.bind(network)];
    network.send = (group, from, to, message) => {
      if (message.kind !== "node-heartbeat") return send(group, from, to, message);
      world.heartbeats += 1;
      if ("isCalm" in message) world.calmFieldsTo.add(to[0]!);
      if (!world.losesHeartbeats) send(group, from, to, message);
    };
    network.announce = (from, { calmHeartbeatMs, ...rest }) =>
      announce(from, { ...rest, calmHeartbeatMs: calmHeartbeatMs! * (slower.includes(node) ? 2 : 1) });
    return network;
  };
  const cluster = new MemoryCluster({ ...options, transport });
  cluster.startAll();
  cluster.awaitLeader();
  cluster.time.run(3_000);
  /** Returns what one node does in the next second. */
  const measure = (): { turns: number; heartbeatsPerPeer: number } => {
    const { turns } = cluster.node(1).host!.status();
    world.heartbeats = 0;
    cluster.time.run(1_000);
    return {
      turns: cluster.node(1).host!.status().turns - turns,
      heartbeatsPerPeer: Math.round(world.heartbeats / 6 / 5) * 5,
    };
  };
  return { cluster, world, measure };
}

test("a node at rest wakes for little else than its ten heartbeats a second", () => {
  const { turns, heartbeatsPerPeer } = startResting().measure();
  assert.equal(heartbeatsPerPeer, 10);
  assert.ok(turns <= 15, `${turns} turns`);
});

test("a group with leases gets turns for its heartbeats, and not at each tick", () => {
  const { turns } = startResting({ leaseMs: 500 }).measure();
  assert.ok(turns <= 75, `${turns} turns`);
});

test("a node with another calm interval gets every heartbeat", () => {
  const { world, measure } = startResting({ slower: [3] });
  assert.equal(measure().heartbeatsPerPeer, 20);
  assert.equal(world.calmFieldsTo.has(3), false);
});

test("lost heartbeats restore the full rate for three seconds", () => {
  const { cluster, world, measure } = startResting();
  world.losesHeartbeats = true;
  cluster.time.run(110);
  world.losesHeartbeats = false;
  cluster.time.run(300);
  assert.equal(measure().heartbeatsPerPeer, 20);
  cluster.time.run(2_500);
  assert.equal(measure().heartbeatsPerPeer, 10);
});

test("nodes at rest notice a silent leader within an election timeout", () => {
  const { cluster } = startResting();
  const leader = cluster.node(1).replica!.state().leader;
  const other = cluster.node((leader % 3) + 1).host!;
  cluster.isolate(leader);
  cluster.time.until("its leadership notice counts no more", () => other.leaders().get(1) !== leader, 302);
});

test("with a long election timeout, calm nodes are not silent for the second after which placement doubts them", () => {
  const { cluster } = startResting({ protocol: { electionTimeoutMs: 4_200, heartbeatMs: 700 } });
  for (let step = 0; step < 100; step++) {
    cluster.time.run(100);
    for (const { silentMs } of cluster.node(1).host!.status().silences) assert.ok(silentMs < 1_000, `${silentMs} ms`);
  }
});

test("input that fails to wake its group fails an assertion under a simulated clock", () => {
  const { cluster } = startResting();
  const from = { node: 2, incarnation: 1, life: 1, unit: 0, unitAtStart: 0 };
  (cluster.node(1).replica as GroupReplica).receive(from, { kind: "read-request", token: 1 });
  assert.throws(() => cluster.time.run(200), /a group that has work is woken or due/);
});
