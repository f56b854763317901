import assert from "node:assert/strict";
import { test } from "node:test";
import { fromReducer } from "@quorate/machine";
import { createCluster } from "./virtual-cluster.ts";

test("after a kill, a node replays a few seconds of slow commands, however few bytes they have", async (t) => {
  const COMMAND_MS = 40;
  let applied = 0;
  const slow = fromReducer({
    name: "slow",
    version: 1,
    initial: 0,
    apply(sum: number, add: number) {
      applied++;
      cluster.node(1).clocks.spend(COMMAND_MS);
      return [sum + add, sum + add];
    },
  });
  const cluster = createCluster(t, { nodes: 1, machines: [slow] });
  await cluster.start();
  const counter = cluster.connect().machine(slow);
  for (let count = 0; count < 500; count++) await counter.call(1);
  applied = 0;
  await cluster.node(1).restart();
  assert.equal(await counter.read(), 500);
  assert.ok(applied * COMMAND_MS <= 5_000, `${applied} commands were replayed`);
});
