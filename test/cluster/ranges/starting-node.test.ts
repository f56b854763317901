import assert from "node:assert/strict";
import { test } from "node:test";
import { GROUP_MAP_TOPIC } from "@quorate/client";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { createCluster, startCluster } from "../virtual-cluster.ts";
import { counter } from "./range-cluster.ts";

const absent = keyed(
  fromReducer<null, null, null>({ name: "absent", version: 1, initial: null, apply: () => [null, null] }),
);

test("a node that has keyed machines never says that there are no keyed groups", async (t) => {
  const cluster = createCluster(t, { machines: [counter] });
  const node = cluster.node(3);
  const answers = new Set<string>();
  for (const start of [() => cluster.start(), () => node.restart()]) {
    const started = start();
    for (let hasMap = false; !hasMap; await cluster.world.sleep(0.2)) {
      try {
        hasMap = node.assembled.keyedGroups.encodeMap().length > 0;
        answers.add(hasMap ? "map" : "no map");
      } catch (error) {
        answers.add(error.code);
      }
    }
    await started;
  }
  assert.deepEqual([...answers], ["NOT_FORMED", "map"]);
});

test("in a cluster without keyed machines, only the machine that was asked for is unknown", async (t) => {
  const cluster = await startCluster(t);
  const quorate = cluster.connect();
  assert.equal((await quorate.client.askNode(null, GROUP_MAP_TOPIC, new Uint8Array(0))).length, 0);
  await assert.rejects(quorate.keyed(absent).at("a").call(null, { timeoutMs: 100 }), { code: "UNKNOWN_MACHINE" });
  cluster.world.isolate(quorate);
  await assert.rejects(quorate.keyed(counter).at("a").call(1, { timeoutMs: 100 }), { code: "DEADLINE" });
});
