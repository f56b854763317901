/** An old server, whose schema converts prices and drops what it does not know, changes the record of a new one. */
import assert from "node:assert/strict";
import { table } from "@quorate/app";
import * as fc from "fast-check";
import * as v from "valibot";
import type { Caller } from "../harness/run.ts";

const price = v.pipe(
  v.number(),
  v.transform((euros) => 100 * euros),
);
const definitionOf = (added) => {
  const line = v.object({ name: v.string(), price, ...added });
  const record = v.object({ id: v.number(), title: v.string(), price, lines: v.array(line), ...added });
  return table({ name: "orders", key: "id", record, indexes: { byPrice: ["price"] } });
};
const [OLD, NEW] = [definitionOf({}), definitionOf({ note: v.optional(v.string(), "none") })];

/** Each changes one field of an order. `convert` is what the schema does to a new price. */
const EDITS = {
  title: (_order, n) => ({ title: `title ${n}` }),
  price: (_order, n, convert) => ({ price: convert(n) }),
  add: ({ lines }, n, convert) => ({ lines: [{ name: `new ${n}`, price: convert(n) }, ...lines] }),
  remove: ({ lines }, n) => ({ lines: lines.toSpliced(n % 3, 1) }),
  reverse: ({ lines }) => ({ lines: lines.toReversed() }),
  /** The line has another place and price, but still its name and its note. */
  moveAndPrice: ({ lines: [first, ...rest] }, n, convert) => ({
    lines: first ? [...rest, { ...first, price: convert(n) }] : [],
  }),
};

export const conversions = fc.array(
  fc.tuple(fc.constantFrom(...Object.keys(EDITS)), fc.constantFrom("update", "put")),
  {
    minLength: 1,
    maxLength: 4,
  },
);

/** Each price is converted once, and no note is lost. */
export async function convertValues({ client }: Caller, tenant: string, edits): Promise<void> {
  const [old, latest] = [OLD, NEW].map((definition) => client.table(definition).at(tenant));
  const lines = [1, 2, 3].map((n) => ({ name: `line ${n}`, price: n, note: `note ${n}` }));
  await latest.insert({ id: 1, title: "", price: 4, lines, note: "kept" });
  let order = {
    id: 1,
    title: "",
    price: 400,
    lines: lines.map((line) => ({ ...line, price: 100 * line.price })),
    note: "kept",
  };
  for (const [at, [name, method]] of edits.entries()) {
    const change = (stored, convert = (euros: number) => euros) => EDITS[name](stored, 5 + at, convert);
    if (method === "update") await old.update(1, change(await old.get(1)));
    else
      await client.transact(async (tx) => {
        const stored = await tx.table(OLD).at(tenant).get(1);
        tx.table(OLD)
          .at(tenant)
          .put({ ...stored, ...change(stored) });
      });
    order = { ...order, ...change(order, (euros) => 100 * euros) };
    assert.deepEqual(await old.get(1), order);
  }
  await assert.rejects(old.put(order), { code: "BAD_OPTION", message: /convert a second time/u });
  const withDefaults = { ...order, lines: order.lines.map((line) => ({ note: "none", ...line })) };
  assert.deepEqual(await latest.first("byPrice", { price: order.price }), withDefaults);
}
