import assert from "node:assert/strict";
import { test } from "node:test";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { startCluster } from "../cluster/virtual-cluster.ts";

const reducer = { version: 1, initial: 0, apply: (sum: number, { add }) => [sum + add, sum + add] as const };
const counter = fromReducer({ name: "counter", ...reducer });
const counters = keyed(fromReducer({ name: "counters", ...reducer }));

test("a call obeys its idempotencyKey, in whichever order the fields of its command are", async (t) => {
  const q = (await startCluster(t, { nodes: 1, machines: [counter, counters] })).connect();
  for (const client of [q.machine(counter), q.keyed(counters).at("a")]) {
    const keys = ["1", "k".repeat(5_000), "\ud800", ["ann", 1]];
    for (const command of [
      { add: 1, by: [{ b: 1, a: 2 }] },
      { by: [{ a: 2, b: 1 }], add: 1 },
    ])
      for (const [index, idempotencyKey] of keys.entries())
        assert.equal(await client.call(command, { idempotencyKey, timeoutMs: 5_000 }), index + 1);
    const refusal = { code: "REFUSED", outcome: "not-applied", message: /another command/u };
    await assert.rejects(client.call({ add: 2 }, { idempotencyKey: 1 }), refusal);
    for (const options of [{ idempotencyKey: "" }, { idempotencyKey: NaN }, { idempotencyKey: "2", timeout: 1 }])
      await assert.rejects(client.call({ add: 1 }, options), { code: "BAD_OPTION", outcome: "not-applied" });
    assert.equal(await client.call({ add: 1 }, { idempotencyKey: null }), 5);
    assert.equal(await client.call({ add: 1 }, { idempotencyKey: undefined }), 6);
  }
  for await (const key of q.keyed(counters).keys()) assert.equal(key, "a");
});
