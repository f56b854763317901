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
