import assert from "node:assert/strict";
import { test } from "node:test";
import { keyed } from "@quorate/keyed";
import { fromReducer, refuse } from "@quorate/machine";
import { startCluster } from "../cluster/virtual-cluster.ts";

const reducer = { version: 1, initial: 0, apply: (sum: number, { add }) => [sum + add, sum + add] as const };
const counter = fromReducer({ name: "counter", ...reducer });
const counters = keyed(fromReducer({ name: "counters", ...reducer }));

test("a repeated refusal of a named command has its code and data", async (t) => {
  const withdraw = (balance: number, cents: number) =>
    cents > balance ? refuse("too little money", { code: "NO_FUNDS", data: { balance } }) : [balance - cents, null];
  const bank = fromReducer({ name: "bank", version: 1, initial: 0, commands: { withdraw } });
  const client = (await startCluster(t, { nodes: 1, machines: [bank] })).connect().machine(bank);
  for (let count = 0; count < 2; count++) {
    const refusal = { code: "REFUSED", refused: { code: "NO_FUNDS", data: { balance: 0 } } };
    await assert.rejects(client.withdraw(5, { idempotencyKey: "1" }), refusal);
    await client.withdraw(-10);
  }
});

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
    const refusal = { code: "REFUSED", outcome: "not-applied", reason: "key-reused" };
    await assert.rejects(client.call({ add: 2 }, { idempotencyKey: 1 }), refusal);
    for (const options of [{ idempotencyKey: "" }, { idempotencyKey: NaN }, { idempotencyKey: "2", timeout: 1 }])
      await assert.rejects(client.call({ add: 1 }, options), { code: "BAD_OPTION", outcome: "not-applied" });
    assert.equal(await client.call({ add: 1 }, { idempotencyKey: null }), 5);
    assert.equal(await client.call({ add: 1 }, { idempotencyKey: undefined }), 6);
  }
  for await (const key of q.keyed(counters).keys()) assert.equal(key, "a");
});
