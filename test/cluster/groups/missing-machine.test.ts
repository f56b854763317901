import assert from "node:assert/strict";
import { test } from "node:test";
import { readClusterView } from "@quorate/cluster";
import { fromReducer, keyed } from "@quorate/machine";
import { explainMissingMachine } from "@quorate/placement";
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

test("a node that joins without the machine of the rooms does not count as caught up", async (t) => {
  const rooms = keyed(counter(1));
  const cluster = await startCluster(t, { machines: [rooms] });
  const quorate = cluster.connect();
  await quorate.keyed(rooms).at("a").call(null);
  const { placement } = (await cluster.join(cluster.addMachine({ machines: [] }))).assembled;
  await cluster.world.sleep(2_000);
  assert.deepEqual([await placement.hasCaughtUp(), placement.lacksMachine], [false, true]);
  const { view } = await readClusterView(quorate, { timeoutMs: 10_000 });
  assert.match(explainMissingMachine(view, 4)!, /^Groups 2, 3 .* node 4, which lacks version 1 of machine "counter"/);
  assert.equal(explainMissingMachine(view, 1), null);
});
