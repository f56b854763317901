import assert from "node:assert/strict";
import { test } from "node:test";
import { announce, connect, discover, type DiscoveredService } from "quorate";

import { killLeader } from "../../quorate/kill-leader.ts";
import { ClientProcess } from "./client-process.ts";
import { cluster, quorate } from "./shared-cluster.ts";

/** Follows a service, and resolves `has` once its addresses are exactly these. */
async function followed(
  service: string,
): Promise<DiscoveredService & { has(...addresses: readonly string[]): Promise<void> }> {
  let changed = (): void => undefined;
  const found = await discover(quorate, service, { onChange: () => changed() });
  const has = async (...addresses: readonly string[]): Promise<void> => {
    while (found.addresses.join() !== addresses.join()) await new Promise<void>((resolve) => (changed = resolve));
  };
  return Object.assign(found, { has });
}

test("an address stays while the cluster elects a leader, and disappears when its process is killed", async () => {
  const web = await followed("web");
  assert.equal(web.pick(), undefined);
  await using server = new ClientProcess(cluster.endpoints, `await quorate.announce(q, "web", "10.0.0.7:80");`);
  await web.has("10.0.0.7:80");
  await cluster.start(await killLeader(cluster, quorate));
  const own = await announce(quorate, "web", "10.0.0.8:80");
  await web.has("10.0.0.7:80", "10.0.0.8:80");
  await server.kill();
  await web.has("10.0.0.8:80");
  assert.equal(web.pick(), "10.0.0.8:80");
  await own.close();
  await web.has();
  assert.equal(own.ended.aborted, true);
  await web.close();
});

test("the address of a frozen process disappears, and returns when the process goes on", async () => {
  const api = await followed("api");
  await using server = new ClientProcess(cluster.endpoints, `await quorate.announce(q, "api", "a:1");`);
  await api.has("a:1");
  server.freeze();
  await api.has();
  server.resume();
  await api.has("a:1");
  await api.close();
});

test("an announcement that is closed does not withdraw the same address of another process", async () => {
  const old = await announce(quorate, "db", "a:1");
  await using restarted = connect(cluster.endpoints);
  await announce(restarted, "db", "a:1");
  await old.close();
  const db = await discover(quorate, "db");
  assert.deepEqual(db.addresses, ["a:1"]);
  await db.close();
});

test("an address returns if another process has taken it over, and withdrawn it", async () => {
  await using own = await announce(quorate, "cache", "a:1");
  await using predecessor = connect(cluster.endpoints);
  await (await announce(predecessor, "cache", "a:1")).close();
  const cache = await followed("cache");
  await cache.has("a:1");
  assert.equal(own.ended.aborted, false);
  await cache.close();
});
