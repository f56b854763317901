import assert from "node:assert/strict";
import { test } from "node:test";
import { startCluster } from "./virtual-cluster.ts";

test("a read of level session shows what a watch has delivered from an unfinished backlog", async (t) => {
  const cluster = await startCluster(t, { portLimits: { pullBytes: 64 } });
  const { world } = cluster;
  const [writer, reader] = [cluster.connect(), cluster.connect()];
  const { revision } = await writer.kv.put("key", "old");
  const lagging = cluster.others(await cluster.leader())[0]!;
  await reader.kv.get("key", { level: "session", at: lagging.id });
  const rejoin = world.cut(lagging, cluster.others(lagging));
  for (let count = 0; count < 20; count++) await writer.kv.put("key", "new".padEnd(100));
  const reconnect = world.cut(reader, lagging);
  await world.sleep(10_000);
  world.drop(
    (packet) =>
      packet.kind === "reply" && packet.frame.kind === "event" && packet.frame.revision > 0 && packet.to === reader,
  );
  for await (const event of reader.kv.watch({ key: "key" }, { fromRevision: revision + 1 })) {
    assert.equal(event.revision, revision + 1);
    break;
  }
  reconnect();
  const reading = reader.kv.get("key", { level: "session", at: lagging.id, timeoutMs: 30_000 });
  await world.sleep(10_000);
  rejoin();
  assert.match((await reading)!.text, /^new/u);
  world.cut(lagging, cluster.others(lagging));
  assert.match((await reader.kv.get("key", { level: "session", at: lagging.id }))!.text, /^new/u);
});

test("reads of level session need no leader again once one has covered the backlog of an open watch", async (t) => {
  const cluster = await startCluster(t, { portLimits: { pullBytes: 64 } });
  const { world } = cluster;
  const client = cluster.connect();
  const { revision } = await client.kv.put("key", "old".padEnd(100));
  await client.kv.put("key", "new".padEnd(100));
  const events = world.record((packet) => packet.kind === "reply" && packet.frame.kind === "event");
  const watch = client.kv.watch({ key: "key" }, { fromRevision: revision })[Symbol.asyncIterator]();
  await watch.next();
  await world.sleep(500);
  // The backlog ends with a full pull, so its last event has no revision.
  const last = events.packets.at(-1)!;
  assert.ok(last.kind === "reply" && last.frame.kind === "event" && last.frame.revision === 0);
  await client.kv.get("key", { level: "session" });
  const [node, ...others] = cluster.nodes;
  world.cut(node!, others);
  assert.match((await client.kv.get("key", { level: "session", at: node!.id, timeoutMs: 500 }))!.text, /^new/u);
  await watch.return!();
  assert.match((await client.kv.get("key", { level: "session", at: node!.id, timeoutMs: 500 }))!.text, /^new/u);
});
