import assert from "node:assert/strict";
import { test } from "node:test";
import { lowerKnobs } from "@quorate/base";
import { names, ORDERS, startRanges } from "./range-cluster.ts";

const KIB = 1_024;
const VALUE = "x".repeat(2 * KIB);

test("the checkpoints of the target of a move write each row once, and a restart finds all rows", async (t) => {
  // With such small slices, the upkeep marks the saved rows before the next checkpoint, as at real sizes.
  t.after(lowerKnobs({ "moves.sliceBytesMax": KIB }));
  const options = { nodes: 1, groups: 1, limits: { checkpointBytes: 96 * KIB } };
  const { cluster, quorate, operator } = await startRanges(t, options);
  const [node, orders] = [cluster.node(1), quorate.keyspace("orders")];
  await Promise.all(names(400).map((key) => orders.put(key, VALUE)));
  await operator.split(ORDERS);

  const { checkpoints } = node.replica(3).status().counters;
  const files = node.disk.memory.paths().filter((path) => /^snapshot\/3-\d+\.snap$/u.test(path));
  assert.ok(checkpoints >= 3, `only ${checkpoints} checkpoints`);
  assert.equal(files.length, checkpoints, "no file was merged into another");

  node.losePower();
  await node.start();
  const entries = await Promise.all(names(400).map((key) => orders.get(key)));
  assert.deepEqual(new Set(entries.map((entry) => entry?.text)), new Set([VALUE]));
});
