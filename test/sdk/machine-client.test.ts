import assert from "node:assert/strict";
import { test } from "node:test";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { startCluster } from "../cluster/virtual-cluster.ts";

test("an idempotencyKey gets advice that the machine can follow", async (t) => {
  const reducer = { version: 1, initial: 0, apply: (sum: number, add: number) => [sum + add, null] as const };
  const counter = fromReducer({ name: "counter", ...reducer });
  const counters = keyed(fromReducer({ name: "counters", ...reducer }));
  const q = (await startCluster(t, { nodes: 1, machines: [counter, counters] })).connect();
  const once = { idempotencyKey: "1" };
  await assert.rejects(q.machine(counter).call(1, once), {
    code: "BAD_OPTION",
    message: /^(?!.*transact).*"Remember the ids of requests" in docs\/guide\/large-states\.md/u,
  });
  const room = q.keyed(counters).at("a");
  await assert.rejects(room.call(1, once), { code: "BAD_OPTION", message: /within q\.transact/u });
  for (let count = 0; count < 2; count++) await q.transact((tx) => tx.in(room).call(1), { ...once, request: "call" });
  assert.equal(await room.read(), 1);
});
