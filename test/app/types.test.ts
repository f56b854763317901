/** The compiler checks this file (tsconfig.tools.json). */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Quorate, room, table, typed } from "quorate";
import * as v from "valibot";

const items = table({
  name: "items",
  record: typed<{ id: number; color: string; size: number }>(),
  key: "id",
  indexes: ["color"],
});
const carts = room({
  name: "carts",
  state: (): { status: "open" | "paid"; skus: string[] } => ({ status: "open", skus: [] }),
  input: { add: v.object({ sku: v.string() }) },
  methods: { add: (c, { sku }) => c.state.skus.push(sku), pay: (c) => void (c.state.status = "paid") },
  queries: { count: (c) => c.state.skus.length },
});

export async function use(q: Quorate): Promise<number> {
  const cart = q.room(carts).at("a");
  // @ts-expect-error the schema needs a string
  await cart.add({ sku: 1 });
  // @ts-expect-error size has no index
  await q.table(items).at("t").find("size", 1);
  // @ts-expect-error the key is a number
  await q.table(items).at("t").get("1");
  await q.transact((tx) => {
    // @ts-expect-error a call at the commit has no result
    const length: number = tx.room(carts).at("a").add({ sku: "x" });
    return length;
  });
  return (await cart.add({ sku: "x" })) + (await cart.count());
}

test("what the compiler refuses in a room is refused when it runs, too", () => {
  // @ts-expect-error a method cannot be async
  assert.throws(() => room({ name: "r", state: 0, methods: { wait: async () => 1 } }), /is async/u);
  // @ts-expect-error the name is reserved
  assert.throws(() => room({ name: "r", state: 0, methods: { watch: () => 1 } }), /is reserved/u);
});
