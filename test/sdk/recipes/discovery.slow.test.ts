import assert from "node:assert/strict";
import { test } from "node:test";
import { announce, connect, discover } from "quorate";

import { cluster, quorate } from "./shared-cluster.ts";

test("an announcement that is closed does not withdraw the same address of another process", async () => {
  const old = await announce(quorate, "db", "a:1");
  await using restarted = connect(cluster.endpoints);
  await announce(restarted, "db", "a:1");
  await old.close();
  const db = await discover(quorate, "db");
  assert.deepEqual(db.addresses, ["a:1"]);
  await db.close();
});

test("pick does not read all announcements again", async (t) => {
  await announce(quorate, "picked", "a:1");
  const follow = t.mock.method(quorate.kv, "follow");
  await using service = await discover(quorate, "picked");
  const scans = t.mock.method(await follow.mock.calls[0].result, Symbol.iterator);
  for (let count = 0; count < 100; count++) assert.equal(service.pick(), "a:1");
  assert.ok(scans.mock.callCount() <= 1, `${scans.mock.callCount()} scans`);
});

test("a program that changes its list of addresses does not change the service", async () => {
  await announce(quorate, "changed", "a:1");
  const empty = (addresses) => void addresses.splice(0);
  await using service = await discover(quorate, "changed", { onChange: empty });
  empty(service.addresses);
  assert.deepEqual(service.addresses, ["a:1"]);
  assert.equal(service.pick(), "a:1");
});
