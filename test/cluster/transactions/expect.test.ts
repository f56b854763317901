import assert from "node:assert/strict";
import { test } from "node:test";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { startCluster } from "../virtual-cluster.ts";

const counters = keyed(fromReducer({ name: "counters", version: 1, initial: 0, apply: (sum, by) => [sum + by, sum] }));

test("an expected result that is undefined is refused, and does not make the call unconditional", async (t) => {
  const q = (await startCluster(t, { nodes: 1, groups: 1, machines: [counters] })).connect();
  const room = q.keyed(counters).at("a");
  assert.throws(() => q.atomic().call(room, 1, { expect: undefined }), { code: "BAD_OPTION", message: /leave/u });
  assert.deepEqual(await q.atomic().call(room, 1, {}).commit(), { succeeded: true, results: [0] });
});
