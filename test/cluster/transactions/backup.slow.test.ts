import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryDisk } from "@quorate/log";
import { downloadCluster, restoreFolders } from "@quorate/server/portable";
import { openBackup, saveBackup, writeBackup } from "../../../sim/src/campaign/clients/backup-file.ts";
import { createCluster, startCluster } from "../virtual-cluster.ts";
import { accounts, keysIn, MACHINES, startBank, stepOf } from "./accounts.ts";

test("a restored backup finishes a decided transaction, and aborts an undecided one", async (t) => {
  const { cluster, world, q, a, b } = await startBank(t);
  const others = [2, 3, 4].map((group) => keysIn(group, 2)[1]!);
  const [first, second, third] = others.map((key) => q.keyed(accounts).at(key));
  const lost = world.drop((packet) => {
    const step = packet.kind === "request" ? stepOf(packet.frame) : "";
    return step === "resolve" || step === "inquire" || (step === "reserve" && packet.frame.group === 4);
  });
  await q.atomic().call(a, -30).call(b, 30).commit();
  const undecided = q.atomic().call(first!, 1).call(second!, 1).call(third!, 1).commit({ timeoutMs: 1_000 });
  const abandoned = assert.rejects(undecided, { outcome: "unknown" });
  await world.sleep(50);
  const { clock } = q.process;
  const read = await openBackup(await saveBackup(q, clock, cluster.endpoints, 10_000), clock);
  await abandoned;
  for (const node of cluster.nodes) node.kill();
  lost.end();

  const copy = createCluster(t, { world, nodes: 1, machines: MACHINES, cluster: "copy" });
  const node = copy.node(1);
  const disk = new MemoryDisk({ runLater: (run) => world.time.after(0, run) });
  const nowMs = Math.floor(node.clocks.wallMs());
  const members = [{ node: 1, incarnation: nowMs }];
  await restoreFolders({ cluster: "copy", members, groupCount: 3, nowMs, diskOf: () => disk, read });
  node.disk.replaceBy(disk);
  await copy.start();
  const rooms = copy.connect().keyed(accounts);
  assert.equal(await rooms.at(b.key).read(null, { level: "stale" }), 0, "the backup has the intent");
  const balances = await Promise.all([a.key, b.key, ...others].map((key) => rooms.at(key).call(0)));
  assert.deepEqual(balances, [70, 30, 0, 0, 0]);
  assert.ok(node.assembled.transactions.recovered >= 2);
});

for (const hasTransactions of [true, false]) {
  test(`silent nodes do not delay a backup ${hasTransactions ? "with" : "without"} a pause`, async (t) => {
    const { cluster, world, q, a, b } = await startBank(t, { nodes: 7 });
    const transfer = () => q.atomic().call(a, -1).call(b, 1).commit();
    if (hasTransactions) await transfer();
    const groupsOn = (node) => [2, 3, 4].filter((group) => node.replica(group) !== undefined);
    const silent = cluster.nodes.reduce(
      (chosen, node) => {
        const sharesGroup = chosen.flatMap(groupsOn).some((group) => groupsOn(node).includes(group));
        return sharesGroup || chosen.length === 3 ? chosen : [...chosen, node];
      },
      cluster.nodes.slice(0, 1),
    );
    assert.ok(silent.length > 1);
    for (const node of silent) node.losePower();
    await world.sleep(5_000);
    const [operator, beganMs] = [cluster.connect(), world.nowMs];
    const saved = await saveBackup(operator, operator.process.clock, cluster.endpoints, 10_000);
    assert.ok(world.nowMs - beganMs < 2_000, `it took ${world.nowMs - beganMs} ms`);
    const read = await openBackup(saved, operator.process.clock);
    assert.equal((await read()).length, 4);
  });
}

test("a slow download outlasts newer checkpoints and lost connections, and reads no byte twice", async (t) => {
  const cluster = await startCluster(t, { nodes: 1, limits: { checkpointEntries: 5 } });
  const { world } = cluster;
  const [writer, operator] = [cluster.connect(), cluster.connect()];
  for (let index = 0; index < 80; index++) await writer.kv.put(`large/${index}`, "x".repeat(50_000));
  const parts = world.record((packet) => packet.kind === "reply" && packet.frame.kind === "snapshot");
  const held = world.hold(
    (packet) => packet.kind === "request" && packet.frame.kind === "snapshot" && packet.frame.position > 0,
  );
  const saving = saveBackup(operator, operator.process.clock, cluster.endpoints, 10_000);
  await world.until(() => held.packets.length > 0);
  for (let index = 0; index < 30; index++, await world.sleep(20)) await writer.kv.put("small", String(index));
  world.resetConnections(operator);
  await world.sleep(10);
  held.end();
  await saving;
  const positions = parts.packets.map((packet) => packet["frame"].position);
  assert.deepEqual(positions, [...new Set(positions)]);
});

for (const end of ["vanishes", "gives up", "goes on"])
  test(`frozen snapshots stay ${end === "goes on" ? "for minutes" : "only for seconds"} if the backup ${end}`, async (t) => {
    const { cluster, world, q, a, b } = await startBank(t, { nodes: 1, limits: { checkpointEntries: 5 } });
    await q.atomic().call(a, -1).call(b, 1).commit();
    const operator = cluster.connect();
    let proceed: ((succeeds: boolean) => void) | undefined;
    const options = { file: "backup", endpoints: cluster.endpoints };
    const saving = downloadCluster(
      operator,
      operator.process.clock,
      options,
      () => "id",
      async (downloads) => {
        assert.equal(proceed, undefined, "the backup does not begin again");
        return (await new Promise((resolve) => (proceed = resolve))) ? writeBackup(downloads) : null;
      },
    );
    await world.until(() => proceed !== undefined);
    for (let index = 0; index < 30; index++, await world.sleep(20)) await q.kv.put("small", String(index));
    const snapshots = () =>
      cluster
        .node(1)
        .disk.memory.paths()
        .filter((path) => /\/0*1-.*\.snap$/u.test(path));
    assert.equal(snapshots().length, 2);
    if (end === "goes on") {
      world.resetConnections(operator);
      await world.sleep(100_000);
      proceed!(true);
      await saving;
    } else if (end === "gives up") proceed!(false);
    else operator.process.end();
    await world.until(() => snapshots().length === 1, end === "vanishes" ? 8_000 : 18_000);
  });
