import assert from "node:assert/strict";
import { test } from "node:test";
import { connect, startTestCluster } from "quorate";
import { accounts, payments } from "./app.ts";
import { pay } from "./pay.ts";

test("a payment happens once, or not at all", async () => {
  await using cluster = await startTestCluster({ app: "app.ts", nodes: 1 });
  await using q = connect(cluster.endpoints);

  const payment = await pay(q, "request 1", "ann", "ben", 2_500);
  assert.deepEqual(await pay(q, "request 1", "ann", "ben", 2_500), payment);
  await assert.rejects(pay(q, "request 2", "ann", "ben", 9_000), /not enough money/);

  assert.deepEqual(await q.room(accounts).at("ben").read(), { balance: 12_500 });
  const fromAnn = q.table(payments).at("shop").query("byPayer", { from: "ann" });
  assert.deepEqual((await fromAnn.page()).records, [payment]);
});
