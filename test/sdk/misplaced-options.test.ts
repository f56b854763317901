import assert from "node:assert/strict";
import { test } from "node:test";
import { actor } from "@quorate/actor";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { watchQuery } from "@quorate/sdk/client-exports";
import { startCluster } from "../cluster/virtual-cluster.ts";

const reducer = {
  version: 1,
  initial: 0,
  commands: { next: (last) => [last + 1, last + 1], echo: (last, value) => [last, value] },
  queries: { last: (last) => last, mirror: (_last, value) => value },
  apply: (last, command) => [last, command],
};
const invoices = fromReducer({ name: "invoices", ...reducer });
const tickets = keyed(fromReducer({ name: "tickets", ...reducer }));
const KEY = { idempotencyKey: "order 17" };
const REFUSAL = { code: "BAD_OPTION", outcome: "not-applied", message: /in the place of its argument.* Write / };

test("options in the place of an argument are refused, unless options follow or they may well be data", async (t) => {
  const q = (await startCluster(t, { nodes: 1, groups: 1, machines: [invoices, tickets] })).connect();
  const { signal } = new AbortController();
  const room = q.keyed(tickets).at("shop");
  for (const client of [q.machine(invoices), room]) {
    for (const [method, options] of [
      ["next", KEY],
      ["next", { idempotencyKey: undefined }],
      ["next", { timeoutMs: 500 }],
      ["echo", { ...KEY, timeoutMs: 500 }],
      ["echo", { signal }],
      ["call", KEY],
      ["last", { at: 1 }],
      ["mirror", { level: "stale" }],
      ["read", { level: "stale" }],
    ] as const)
      await assert.rejects(client[method](options, undefined), REFUSAL, `${method} ${JSON.stringify(options)}`);
    for (const target of [client, client.last]) assert.throws(() => watchQuery(target, { signal }), REFUSAL);
    assert.equal(await client.last(), 0);

    for (const value of [{ ...KEY, cents: 5 }, { timeoutMs: 500 }, { signal: "red" }, {}, [KEY], null])
      assert.deepEqual([await client.echo(value), await client.call(value)], [value, value]);
    for (const value of [{ level: 3 }, { at: 1 }]) assert.deepEqual(await client.mirror(value), value);
    assert.deepEqual(await client.echo(KEY, {}), KEY);
    assert.deepEqual([await client.next(undefined, KEY), await client.next(undefined, KEY)], [1, 1]);
  }
  const carts = actor({ name: "carts", initial: 0, handle: (state) => [state, null] });
  for (const call of [
    () => q.machine(invoices).watch({ timeoutMs: 500 })[Symbol.asyncIterator]().next(),
    async () => q.atomic().call(room, { expect: 1 }),
    () => q.transact(async (tx) => tx.in(room).call(KEY)),
    () => q.log("sales").append(KEY),
    () => q.actor(carts).at("ann").call(KEY),
  ])
    await assert.rejects(call, REFUSAL, String(call));
});
