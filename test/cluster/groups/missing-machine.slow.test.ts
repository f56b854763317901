import assert from "node:assert/strict";
import { test } from "node:test";
import { readClusterView } from "@quorate/cluster";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { findMissingMachine } from "@quorate/placement";
import { startCluster } from "../virtual-cluster.ts";

function counter(version: number, versionMin: number = version) {
  return fromReducer<number, null, number>({
    name: "counter",
    version,
    versionMin,
    versionFor: () => 1,
    initial: 0,
    apply: (count) => [count + 1, count + 1],
  });
}

const LACKS = [
  { what: "the machine", stored: counter(1), next: null, code: "UNKNOWN_MACHINE" },
  { what: "an older version", stored: counter(1), next: counter(2), code: "LOG_OLDER" },
  { what: "a newer version", stored: counter(2), next: counter(1), code: "LOG_NEWER" },
];

for (const { what, stored, next, code } of LACKS)
  for (const isKeyed of [true, false])
    for (const { nodes, end } of [
      { nodes: 1, end: "stop" },
      { nodes: 1, end: "kill" },
      { nodes: 3, end: "kill" },
    ] as const)
      test(`after a ${end}, one of ${nodes} nodes does not start without ${what} of ${isKeyed ? "rooms" : "a reducer"}`, async (t) => {
        const machines = (machine: typeof next) => (machine === null ? [] : [isKeyed ? keyed(machine) : machine]);
        const cluster = await startCluster(t, { nodes, machines: machines(stored) });
        const quorate = cluster.connect();
        const target = isKeyed ? quorate.keyed(keyed(stored)).at("a") : quorate.machine(stored);
        assert.equal(await target.call(null), 1);
        const node = cluster.node(1);
        await node[end]();
        await assert.rejects(node.start({ machines: machines(next) }), { code, message: /"counter"/ });
        node.failures.length = 0;
        await node.start({ machines: machines(stored) });
        assert.equal(await target.call(null), 2);
      });

test("a node that a forced upgrade leaves behind is not ready, and gives the reason unless a leader can answer", async (t) => {
  const rooms = keyed(counter(1));
  const cluster = await startCluster(t, { groups: 1, machines: [rooms] });
  const room = cluster.connect().keyed(rooms).at("a");
  await room.call(null);
  const [old, ...upgraded] = cluster.nodes;
  for (const node of upgraded) await node.restart({ machines: [keyed(counter(2, 1))] });
  await room.call(null);
  while ((await cluster.leader(2)) === old) {
    old!.replica(2)!.stepDown();
    await cluster.world.sleep(1_000);
  }
  await room.call(null);
  (await cluster.leader(2, upgraded)).replica(2)!.activate(true, (error) => assert.equal(error, null));
  await cluster.world.until(() => old!.failures.length > 0);
  old!.failures.length = 0;
  assert.match(old!.assembled.keyedGroups.whyNotReady, /stopped with LOG_NEWER/);
  const viaOld = old!.assembled.connectInProcess().keyed(rooms).at("a");
  assert.equal(await viaOld.call(null), 4);
  for (const node of upgraded) node.kill();
  await cluster.world.sleep(5_000);
  await assert.rejects(viaOld.read(null, { timeoutMs: 100 }), {
    code: "LOG_NEWER",
    message: /version 2 of machine "counter"/,
  });
});

test("a node with an empty disk does not start without the machine of the rooms", async (t) => {
  const rooms = keyed(counter(1));
  const cluster = await startCluster(t, { machines: [rooms] });
  await cluster.connect().keyed(rooms).at("a").call(null);
  cluster.node(3).wipe();
  await cluster.world.sleep(5_000);
  for (const node of [cluster.node(3), cluster.addMachine()])
    await assert.rejects(node.start({ join: true, machines: [] }), {
      code: "UNKNOWN_MACHINE",
      message: /^Groups 2, 3 .* lacks version 1 of machine "counter"/,
    });
});

test("a node is not blamed for the versions of other groups while it can run its own", async (t) => {
  const rooms = keyed(counter(1));
  const cluster = await startCluster(t, { nodes: 4, machines: [rooms] });
  const quorate = cluster.connect();
  await quorate.keyed(rooms).at("a").call(null);
  await cluster.world.sleep(2_000);
  const { view, groups } = await readClusterView(quorate, { timeoutMs: 10_000 });
  const outsider = [1, 2, 3, 4].find((node) => groups[1]!.voters.every(({ member }) => member.node !== node))!;
  for (const report of view.nodes.flatMap((node) => node.report!.groups))
    if (report.group === 2 && report.role === "leader") Object.assign(report, { versions: [["counter", 2]] });
  for (const node of [1, 2, 3, 4].filter((each) => each !== groups[1]!.leader))
    assert.equal(findMissingMachine(view, node)?.code, node === outsider ? undefined : "LOG_NEWER");
});

test("a node that was down during a forced upgrade does not start with the old release", async (t) => {
  const rooms = keyed(counter(1));
  const cluster = await startCluster(t, { groups: 1, machines: [rooms] });
  const room = cluster.connect().keyed(rooms).at("a");
  await room.call(null);
  const [old, ...upgraded] = cluster.nodes;
  await old!.stop();
  for (const node of upgraded) await node.restart({ machines: [keyed(counter(2, 1))] });
  await room.call(null);
  const leader = (await cluster.leader(2)).replica(2)!;
  leader.activate(true, (error) => assert.equal(error, null));
  await cluster.world.until(() => leader.state().versions.get("counter") === 2);
  await assert.rejects(old!.start(), { code: "LOG_NEWER" });
  old!.failures.length = 0;
});
