import assert from "node:assert/strict";
import { test } from "node:test";
import { rangesOf } from "@quorate/catalog";
import { queryGroup } from "@quorate/cluster";
import { routerOf } from "@quorate/client";
import { RANGES_ADDRESS, rangesCommands } from "@quorate/keyed";
import { spanOfKey } from "@quorate/ranges";
import { storeHalves } from "../../../packages/cluster/src/ranges/repair-report.ts";
import { repairGroups } from "../../../packages/cluster/src/ranges/repair.ts";
import { catalogOf, fakeCluster, inTurn } from "../fakes.ts";
import { names, ORDERS, startRanges } from "./range-cluster.ts";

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

test("a repair can store its half transactions if the nodes limit the size of commands", async (t) => {
  const { quorate } = await startRanges(t, { limits: { commandBytesMax: 4_096 } });
  const limit = { timeoutMs: 5_000 };
  const writes = (group, keys) => [{ group, spans: keys.map((key) => ({ machine: "m", span: spanOfKey(key) })) }];
  const small = names(200).map((id) => ({ id, applied: writes(2, [id]), lost: writes(3, [id]) }));
  const large = { id: "large", applied: writes(2, ["a"]), lost: writes(3, names(500)) };
  await quorate.keyspace("orders").put("a", "");
  await storeHalves(quorate, [...small, large], limit);
  const { page } = await queryGroup(quorate, 2, { kind: "halves", offset: 0 }, limit);
  const covering = [{ group: 3, spans: [{ machine: "m", span: { from: "key-0000", end: "key-0499\0" } }] }];
  assert.deepEqual(page, [...small, { ...large, lost: covering }]);
});

/** The groups 2 and 3 were closed at these revisions. Returns the commands of one step of the repair. */
async function step(closedAt: Record<number, number>, repair: object | null, on: object = {}): Promise<string> {
  const cluster = fakeCluster();
  const closingOf = (at?: number) =>
    at ? { at, lastRevision: 1, mayLackEntries: false, mayLackReceipts: false } : null;
  cluster.on = {
    catalog: catalogOf(2, { repair, changedAt: 4 }),
    status: ({ at }) => ({ closing: closingOf(closedAt[at]) }),
    close: ({ at }) => void (closedAt[at] = 50),
    ...on,
  };
  await repairGroups(cluster.quorate);
  return cluster
    .trace()
    .replaceAll(/(?:catalog|status|unfinished|receipts)\S* ?/g, "")
    .trim();
}

const PLAN = { groups: [2, 3].map((group) => ({ group, closedAt: 10 * group, commits: [], assignments: [] })) };

test("a repair closes all groups and stores a plan, and carries out only a plan for these closings (rule 44)", async () => {
  assert.equal(await step({}, null), "");
  assert.equal(await step({ 2: 20 }, null), "close@3 begin-repair");
  assert.equal(await step({ 2: 20, 3: 30 }, PLAN), "repair@2 repair@3 end-repair");
  assert.equal(await step({ 3: 30 }, PLAN), "repair@3 end-repair");
  assert.equal(await step({ 2: 21, 3: 30 }, PLAN), "begin-repair");
});

test("no plan is stored if another node has repaired meanwhile", async () => {
  const catalog = inTurn(catalogOf(2, { changedAt: 4 }), catalogOf(2, { changedAt: 9 }));
  assert.equal(await step({ 2: 20 }, null, { catalog }), "close@3");
  await assert.rejects(step({ 2: 20 }, null, { close: {} }), { code: "TOO_STALE" });
});
