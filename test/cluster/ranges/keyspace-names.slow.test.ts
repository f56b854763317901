import assert from "node:assert/strict";
import { test } from "node:test";
import { NAMES_TOPIC } from "@quorate/kv";
import { KEYSPACE_MACHINE, positionOf, spanOfPrefix, tenantPrefix } from "@quorate/ranges";
import { collect, names, startRanges } from "./range-cluster.ts";

test("each tenant is listed once, over several pages, while one is cut and moved", async (t) => {
  const { quorate: q, operator, world } = await startRanges(t, { nodes: 1, groups: 1 });
  assert.deepEqual(await q.keyspaces(), []);
  const mail = q.tenants("mail");
  // The first and the last position, and names that begin with each other.
  const candidates = Array.from({ length: 400_000 }, (_, index) => `t${index}`);
  const atEdges = [0, 65_535].map((position) => candidates.find((name) => positionOf(`mail/${name}`) === position)!);
  const tenants = [...names(1_100), ...atEdges, "acm", "acme", "acme0", "acme.", "\uffff", "🦊"].sort();
  await Promise.all(tenants.map((tenant) => mail.at(tenant).put("a", "")));
  await Promise.all(names(50).map((key) => mail.at("acme").put(key, "")));
  for (const store of [q.keyspace("mail"), q.keyspace("mail2"), q.tenants("emptied").at("ann")])
    await store.put("a", "");
  await q.tenants("emptied").at("ann").delete("a");

  const asked = world.record((packet) => packet.kind === "request" && packet.frame.topic === NAMES_TOPIC);
  assert.deepEqual((await collect(mail.list())).sort(), tenants);
  assert.ok(asked.packets.length > 1 && asked.packets.length < 10, `${asked.packets.length} pages`);

  const acme = tenantPrefix("mail", "acme");
  let isMoving = true;
  const moved = operator
    .split({ machine: KEYSPACE_MACHINE, ...spanOfPrefix(acme) }, `${acme}key-0025`)
    .finally(() => (isMoving = false));
  for (let isLast = false; !isLast; await world.sleep(100)) {
    isLast = !isMoving;
    assert.deepEqual((await collect(mail.list())).sort(), tenants);
  }
  assert.notEqual((await moved).orders.length, 0);
  assert.deepEqual(await q.keyspaces(), ["mail", "mail2"]);
  assert.deepEqual(await collect(q.tenants("mail2").list()), []);
});

test("a list needs no particular node, and fails rather than leave out a group", async (t) => {
  const { quorate: q, cluster, world } = await startRanges(t);
  await q.tenants("mail").at("ann").put("a", "");
  const isListing = (packet) => packet.kind === "request" && packet.frame.topic === NAMES_TOPIC;
  let silent: unknown;
  const dropped = world.drop((packet) => isListing(packet) && (silent ??= packet.to) === packet.to);
  assert.deepEqual(await q.keyspaces(), ["mail"]);
  assert.notEqual(dropped.packets.length, 0);
  dropped.end();

  await assert.rejects(q.keyspaces({ signal: AbortSignal.abort() }), { code: "ABORTED" });
  for (const node of cluster.nodes.slice(1)) node.kill();
  await assert.rejects(q.keyspaces({ timeoutMs: 5_000 }), { outcome: "not-applied" });
});
