import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { rangesOf } from "@quorate/catalog";
import { changeRanges } from "../../../packages/cluster/src/runtime/group-calls.ts";
import { stepOf } from "../transactions/accounts.ts";
import { names, ORDERS, startRanges } from "./range-cluster.ts";

const MOVE_RETRY_MS = 20_000;
const KEYS = 16;

/** `order` tells the other keyed group to take all orders, which need three slices. */
async function start(t: TestContext) {
  const run = await startRanges(t, {
    limits: { commandBytesMax: 1 << 20, segmentBytes: 4 << 20, unitBytesMax: 3 << 20 },
    rangeLimits: { moveRetryMs: MOVE_RETRY_MS },
  });
  const { cluster, world, quorate, rangesIn } = run;
  for (const key of names(KEYS)) await quorate.keyspace("orders").put(key, key.padEnd(60_000));
  const from = (await rangesIn(ORDERS))[0]!.group;
  const to = 5 - from;
  const mover = await cluster.leader(to);
  const ranges = () => rangesOf(mover.assembled.keyedGroups.catalog!);
  const order = { from, to, spans: [ORDERS], bytes: 1, why: "a test" };
  return {
    ...{ ...run, from, to, mover, ranges },
    order: () => changeRanges(quorate, { kind: "order-move", order, cut: null, plannedAt: null }, { timeoutMs: 5_000 }),
    untilEnded: (id: number) => world.until(() => ranges().ended.find((move) => move.id === id), 120_000),
    /** Matches the commands of this kind that any node sends. */
    step: (kind: string) => (packet) => packet.kind === "request" && stepOf(packet.frame) === kind,
    owners: async () => (await rangesIn(ORDERS)).filter(({ keys }) => keys > 0).map(({ group }) => group),
  };
}

test("the leader of the target runs a move slice by slice, and shows its progress", async (t) => {
  const { cluster, world, from, to, mover, order, untilEnded, step, owners } = await start(t);
  const id = await order();
  await world.until(() => mover.assembled.ranges.counts.slices > 0);
  const held = world.hold(step("reserve-slice"));
  const [shown] = (await mover.assembled.ranges.live()).moves;
  assert.deepEqual({ ...shown, moved: shown!.moved > 0 }, { from, to, why: "a test", bytes: 1, moved: true });
  held.end();
  assert.equal((await untilEnded(id)).problem, "");
  assert.deepEqual(await owners(), [to]);
  assert.ok(mover.assembled.ranges.counts.slices > 1);
  for (const other of cluster.others(mover)) assert.equal(other.assembled.ranges.counts.slices, 0);
  await world.until(async () => (await mover.assembled.ranges.live()).moves.length === 0);
});

test("a move without progress shows its problem, and ends with it after `moveRetryMs`", async (t) => {
  const { world, from, mover, order, untilEnded } = await start(t);
  world.drop((packet) => packet.kind === "peer" && packet.group === from);
  const [orderedMs, id] = [world.nowMs, await order()];
  const shown = await world.until(async () => mover.assembled.status().rangeProblem);
  assert.match(shown, /leader/u);
  assert.match((await untilEnded(id)).problem, /leader/u);
  assert.ok(world.nowMs - orderedMs > MOVE_RETRY_MS);
  await world.until(async () => mover.assembled.status().rangeProblem === undefined);
});

test("a move that gets on again loses its problem, however long it takes in all", async (t) => {
  const { world, from, to, mover, order, untilEnded, owners } = await start(t);
  const id = await order();
  for (let outages = 0; outages < 2; outages++) {
    const { slices } = mover.assembled.ranges.counts;
    await world.until(() => mover.assembled.ranges.counts.slices > slices);
    const silent = world.drop((packet) => packet.kind === "peer" && packet.group === from);
    await world.sleep(0.6 * MOVE_RETRY_MS);
    assert.notEqual(mover.assembled.status().rangeProblem, undefined);
    silent.end();
  }
  assert.equal((await untilEnded(id)).problem, "");
  assert.deepEqual(await owners(), [to]);
});

test("a move that another node has ended gets no further slice", async (t) => {
  const { world, quorate, mover, order, untilEnded, step, owners } = await start(t);
  const held = world.hold(step("import"));
  const id = await order();
  await world.until(() => held.packets.length > 0);
  await changeRanges(quorate, { kind: "end-move", id, problem: "enough" }, { timeoutMs: 5_000 });
  await untilEnded(id);
  held.end();
  await world.sleep(5_000);
  assert.equal((await owners()).length, 2);
  assert.equal(mover.assembled.ranges.counts.slices, 1);
});
