import assert from "node:assert/strict";
import { test } from "node:test";
import { queryGroup, RangeOperator, readLossReport, untilRepaired } from "@quorate/cluster";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { startStep } from "@quorate/placement";
import { groupOf, initialGroupMap } from "@quorate/ranges";
import { sampleRows } from "../../abridged.ts";
import { describeReport } from "../../../packages/cli/src/shared/loss-report.ts";
import { queryEffects } from "../../../packages/cluster/src/runtime/group-calls.ts";
import { cutFromStandby } from "../../../sim/src/campaign/scenarios/losses/cuts.ts";
import { books } from "../../../sim/src/campaign/scenarios/losses/transfers.ts";
import { counter } from "../../../sim/src/campaign/scenarios/standby/ledger.ts";
import { names, ORDERS } from "../ranges/range-cluster.ts";
import { failOver, losePrimary, startTwoSites } from "./start.ts";

const LIMIT = { timeoutMs: 30_000 };
const NAMES = Array.from({ length: 20 }, (_, index) => `k${index}`);
const KEYS = [2, 3].map((group) => NAMES.find((key) => groupOf(initialGroupMap(1, 2, []), "", key) === group)!);

type Options = Partial<Parameters<typeof startTwoSites>[1]>;

async function start(t: Parameters<typeof startTwoSites>[0], options: Options = {}) {
  const rangeLimits = { moveRetryMs: 2_000 };
  const sites = await startTwoSites(t, {
    mode: "performance",
    hasArbiter: false,
    sizes: [1, 1],
    rangeLimits,
    ...options,
  });
  const { world } = sites;
  const client = sites.connect(sites.east);
  const [one, other] = KEYS.map((key) => client.keyed(counter).at(key));
  const commit = () => client.atomic().call(one!, null).call(other!, null).commit(LIMIT);
  await commit();
  await client.keyspace("orders").put("z", "old", LIMIT);
  const countKept = async () => {
    const all = await Promise.all([2, 3].map((group) => queryGroup(client, group, { kind: "status" }, LIMIT)));
    return all.reduce((sum, { receipts, keptSlices }) => sum + receipts + keptSlices, 0);
  };
  await world.until(async () => (await countKept()) === 0);
  await sites.untilReady();
  const operator = new RangeOperator(client, { clock: client.process.clock, ...LIMIT });
  const lose = async (cut: { end(): void }) => {
    client.process.end();
    losePrimary(sites);
    await world.sleep(500);
    cut.end();
    await failOver(sites, { acceptsLoss: true });
    const reader = sites.connect(sites.west);
    await untilRepaired(reader, reader.process.clock, LIMIT);
    return { reader, report: (await readLossReport(reader, LIMIT))! };
  };
  return { sites, world, client, commit, countKept, operator, lose };
}

for (const [role, lost] of sampleRows([
  ["coordinator", 0],
  ["participant", 1],
] as const)) {
  test(`the report names the keys of a transaction that its ${role} has lost, until it is cleared`, async (t) => {
    const { sites, world, commit, lose } = await start(t);
    const cut = cutFromStandby(sites, 2 + lost);
    await commit();
    await world.sleep(4_000);
    const { reader, report } = await lose(cut);
    const sums = await Promise.all(KEYS.map((key) => reader.keyed(counter).at(key).read(null, LIMIT)));
    assert.deepEqual([sums[1 - lost], sums[lost]], [2, 1]);
    assert.deepEqual(describeReport(report).slice(-3), [
      `  applied: counter "${KEYS[1 - lost]}"`,
      `  lost: counter "${KEYS[lost]}"`,
      "1 transaction is applied in part",
    ]);
    await new RangeOperator(reader, { clock: reader.process.clock, ...LIMIT }).clearReport();
    assert.equal(await readLossReport(reader, LIMIT), null);
    assert.deepEqual((await queryGroup(reader, 2, { kind: "halves", offset: 0 }, LIMIT)).page, []);
  });
}

test("a commit leaves receipts even if its coordinator is the last group to get the standby", async (t) => {
  let isLate = false;
  const hooks = {
    startStep: (...[step, replica, done]: Parameters<typeof startStep>) =>
      isLate && step.group === 2 ? done(null, undefined) : startStep(step, replica, done),
  };
  const { sites, world, commit, lose } = await start(t, { perNode: () => ({ hooks }) });
  const hasStandby = (group: number) => sites.east[0]!.replica(group)!.state().membership.members.standby !== undefined;
  await sites.operate((operator) => operator.remove());
  await world.until(() => ![1, 2, 3].some(hasStandby));
  isLate = true;
  await sites.operate((operator) => operator.set({ primary: "east", standby: "west", mode: "performance" }));
  await world.until(() => sites.east[0]!.replica(3)!.state().standby);
  const cut = cutFromStandby(sites, 3);
  await commit();
  isLate = false;
  await world.until(() => sites.east[0]!.replica(2)!.state().standby?.lagSlots === 0);
  assert.equal((await lose(cut)).report.halves.length, 1);
});

for (const [lagMs, deliveries] of [
  [300, 1],
  [2_000, 2],
] as const) {
  test(`if the standby has lacked a commit for ${lagMs} ms, its effect arrives ${deliveries} times`, async (t) => {
    const { sites, world, client, lose } = await start(t, { machines: [counter, books] });
    const [inbox, sender] = KEYS as [string, string];
    const cut = cutFromStandby(sites, "resolve");
    const atomic = client.atomic().call(client.keyed(counter).at(inbox), null);
    void atomic
      .call(client.keyed(books).at(sender), { id: "paid", tell: inbox })
      .commit(LIMIT)
      .catch(() => undefined);
    await world.until(() => cut.group !== null);
    await world.sleep(lagMs);
    const { reader } = await lose(cut);
    await world.sleep(3_000);
    assert.deepEqual(await reader.keyed(books).at(sender).read(null, LIMIT), ["paid"]);
    assert.equal((await reader.keyed(books).at(inbox).read(null, LIMIT)).length, deliveries);
  });
}

for (const [step, lagMs] of sampleRows(
  [
    ["import", 5_000],
    ["import", 300],
    ["reserve-slice", 300],
    ["reserve-slice", 5_000],
  ] as const,
  2,
)) {
  test(`a range keeps its data and one owner if the standby has lacked ${step} for ${lagMs} ms`, async (t) => {
    const { sites, world, countKept, operator, lose } = await start(t);
    const cut = cutFromStandby(sites, step);
    void operator.split(ORDERS, `${ORDERS.from}m`).catch(() => undefined);
    await world.until(() => cut.group !== null);
    await world.sleep(lagMs);
    assert.equal(await countKept(), step === "import" && lagMs > 500 ? 1 : 0);
    const { reader, report } = await lose(cut);
    assert.equal((await reader.keyspace("orders").get("z", LIMIT))?.text, "old");
    assert.deepEqual([report.spans, report.uncertain], [[], []]);
  });
}

test("a move pauses while the standby is down, and removing the standby releases it and the receipts", async (t) => {
  const { sites, world, client, commit, countKept, operator } = await start(t);
  const cuts = [2, 3].map((group) => cutFromStandby(sites, group));
  await commit();
  let moved: unknown = null;
  void operator.split(ORDERS, `${ORDERS.from}m`).then(({ problems }) => (moved = problems));
  await world.sleep(8_000);
  assert.deepEqual([moved, await countKept()], [null, 2]);
  await client.keyspace("orders").put("z", "served", { timeoutMs: 1_000 });
  await sites.operate((standby) => standby.remove());
  await world.until(async () => moved !== null && (await countKept()) === 0);
  assert.deepEqual(moved, []);
  for (const cut of cuts) cut.end();
  await commit();
  assert.equal(await countKept(), 0);
});

test("the receipts of effects wait for a standby that is down, but do not pile up", async (t) => {
  const relay = keyed(
    fromReducer<null, string[], null>({
      name: "relay",
      version: 1,
      effects: true,
      initial: null,
      apply(state, targets, _at, room) {
        for (const target of targets) room.send("relay", target, []);
        return [state, null];
      },
    }),
  );
  const options = { mode: "performance", hasArbiter: false, sizes: [1, 1], groups: 1, machines: [relay] } as const;
  const sites = await startTwoSites(t, options);
  const client = sites.connect(sites.east);
  sites.west[0]!.losePower();
  const countAfter = async (senders: readonly string[]) => {
    await Promise.all(senders.map((sender) => client.keyed(relay).at(sender).call(NAMES, LIMIT)));
    await sites.world.sleep(8_000);
    return (await queryEffects(client, 2, { kind: "receipts", group: 2 }, LIMIT)).ids.length;
  };
  assert.equal(await countAfter(["first"]), NAMES.length);
  const count = await countAfter(names(50));
  assert.ok(count < 1_000, `${count} receipts are left`);
});
