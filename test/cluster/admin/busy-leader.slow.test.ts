import assert from "node:assert/strict";
import { test } from "node:test";
import { RANGE_TOPICS } from "@quorate/placement";
import { track } from "../fakes.ts";
import { names, ORDERS, startRanges } from "../ranges/range-cluster.ts";

const isSurvey = (packet) => packet.kind === "request" && packet.frame.topic === RANGE_TOPICS.survey;

async function start(t) {
  const started = await startRanges(t);
  await Promise.all(names(20).map((name) => started.quorate.keyspace("orders").put(name, "1")));
  return started;
}

for (const [what, trouble] of Object.entries({
  "is busy for five seconds": (world) => world.sleep(5_000),
  stops: (_world, leader) => leader.stop(),
  "is cut off": (world, leader) => void world.isolate(leader),
})) {
  test(`a split succeeds if the leader that it asks for the sizes ${what}`, async (t) => {
    const { world, operator, rangesIn } = await start(t);
    const held = world.hold(isSurvey);
    const splitting = operator.split(ORDERS);
    await trouble(world, (await world.until(() => held.packets[0])).to);
    held.end();
    await splitting;
    assert.equal((await rangesIn(ORDERS)).length, 2);
  });
}

test("ranges are split and merged although the nodes take over three seconds for each request", async (t) => {
  const { world, operator, admin } = await start(t);
  const isToNode = (packet) =>
    packet.kind === "request" && packet.from === admin && packet.frame.kind === "node-request";
  const slowly = async (operation) => {
    const run = track(operation);
    while (run.outcome === "pending") {
      const held = world.hold(isToNode);
      await world.until(() => held.packets.length > 0 || run.outcome !== "pending");
      // A sender that gives up sends its next request meanwhile, and that must wait as long.
      for (let count = 0; count < held.packets.length && run.outcome === "pending"; await world.sleep(3_200))
        count = held.packets.length;
      held.end();
    }
    return operation;
  };
  assert.equal((await slowly(operator.split(ORDERS))).orders.length, 1);
  assert.equal((await slowly(operator.merge(ORDERS))).orders.length, 1);
});
