import assert from "node:assert/strict";
import { test } from "node:test";
import { rangesOf } from "@quorate/catalog";
import { routerOf } from "@quorate/client";
import { RANGES_ADDRESS, rangesCommands } from "@quorate/machine";
import { ORDERS, startRanges } from "./range-cluster.ts";

test("a repair leaves a span with two owners to the newer copy, and reports it until it is cleared", async (t) => {
  const { cluster, quorate, operator, rangesIn, eventually } = await startRanges(t, {
    rangeLimits: { rangeRoundMs: 300 },
  });
  const orders = quorate.keyspace("orders");
  await orders.put("z", "old");
  const source = (await rangesIn(ORDERS))[0]!.group;
  const [{ spans }] = (await operator.split(ORDERS, `${ORDERS.from}m`)).orders;
  await orders.put("z", "new");
  const send = (command) =>
    routerOf(quorate.client).callerOf(source).call(RANGES_ADDRESS, rangesCommands.encode(command));
  // These commands leave the source as if it had lost the move.
  const { revision: closedAt } = await send({ kind: "close", lastRevision: null, mayLackEntries: false });
  await send({ kind: "repair", closedAt, commits: [], assignments: [{ ...spans[0], group: source }] });
  await send({ kind: "close", lastRevision: 1, mayLackEntries: true });
  const readReport = async () => rangesOf((await operator.read()).catalog).report;
  await eventually(async () => (await readReport()) !== null);
  (await cluster.leader()).kill();
  assert.equal((await cluster.connect().keyspace("orders").get("z"))?.text, "new");
  await orders.put("a", "served");
  assert.deepEqual(await readReport(), {
    groups: [{ group: source, lastRevision: 1 }],
    spans: [{ ...spans[0], group: 4, owners: [source, 4] }],
    uncertain: [source],
  });
  await eventually(async () => (await rangesIn(ORDERS)).length === 2);
  assert.equal((await cluster.leader()).assembled!.status()["repairReport"], 1);
  await operator.clearReport();
  assert.equal(await readReport(), null);
});
