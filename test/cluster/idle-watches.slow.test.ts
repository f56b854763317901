import assert from "node:assert/strict";
import { test } from "node:test";
import { startCluster } from "./virtual-cluster.ts";

test("thousands of idle watches report their progress slowly, but all do so after the last write", async (t) => {
  const cluster = await startCluster(t, { nodes: 1 });
  const quorate = cluster.connect();
  await quorate.kv.put("first", "");
  const maps = await Promise.all(
    Array.from({ length: 2_500 }, (_, index) => quorate.kv.follow({ key: `idle/${index}` })),
  );
  const start = Math.max(...maps.map(({ revision }) => revision));
  const countFresh = () => maps.filter(({ revision }) => revision > start + 900).length;
  await Promise.all(Array.from({ length: 1_000 }, () => quorate.kv.put("busy", "")));
  const last = maps.at(-1);
  await quorate.kv.put("idle/2499", "changed");
  await cluster.world.sleep(100);
  assert.equal(last.size, 1, "a change does not wait for the turn of its watch");
  assert.ok(countFresh() >= 500 && countFresh() < 2_000, `${countFresh()} have reported`);
  await cluster.world.sleep(1_000);
  assert.equal(countFresh(), maps.length);
});
