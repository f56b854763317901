/** `nextNumber` in a tenant whose keys are numbers already, as after an import. */
import assert from "node:assert/strict";
import { table, typed } from "@quorate/app";
import * as fc from "fast-check";
import type { Caller } from "../harness/run.ts";
import { collect } from "./perform.ts";

const INVOICES = table({ name: "invoices", key: "id", record: typed() });

export const numbering = fc.record({
  imported: fc.subarray([1, 2, 3, 4, 5.5, 6, 9]),
  transactions: fc.array(
    fc.record({
      use: fc.constantFrom("key", "key", "field", "later"),
      count: fc.integer({ min: 1, max: 4 }),
      /** The transaction also reads this key, which may happen to be one of its numbers. */
      looksAt: fc.option(fc.integer({ min: 1, max: 6 })),
      /** It takes all numbers before its first write. */
      isEager: fc.boolean(),
    }),
    { minLength: 1, maxLength: 3 },
  ),
});

/** Numbers skip only the keys of records, and never overwrite one. A taken number of unknown use is refused. */
export async function takeNumbers({ client }: Caller, tenant: string, { imported, transactions }): Promise<void> {
  const records = new Map<unknown, object>(imported.map((id) => [id, { id }]));
  await client.transact(async (tx) => records.forEach((record) => tx.table(INVOICES).at(tenant).put(record)));
  let last = 0;
  for (const { use, count, looksAt, isEager } of transactions) {
    const recordOf = (number: number) => ({ id: use === "key" ? number : `of ${number}`, number });
    const take = async (tx) => {
      const [invoices, taken] = [tx.table(INVOICES).at(tenant), [] as number[]];
      while (taken.length < count) {
        taken.push(await invoices.nextNumber());
        if (!isEager && use !== "later") invoices.put(recordOf(taken.at(-1)!));
      }
      if (isEager && use !== "later") for (const number of taken) invoices.put(recordOf(number));
      if (looksAt !== null) await invoices.get(looksAt);
      return taken;
    };
    const isInTheWay = (id) => id > last && id <= last + count;
    const numbers = await client.transact(take).catch((error) => {
      if (use !== "later" || error.code !== "REFUSED" || ![...records.keys()].some(isInTheWay)) throw error;
      return [];
    });
    const context = JSON.stringify({ use, last, numbers, keys: [...records.keys()] });
    if (use !== "key" || ![...records.keys()].some(isInTheWay))
      assert.ok(
        numbers.every((number, at) => number === last + 1 + at),
        `a gap: ${context}`,
      );
    for (const number of numbers) {
      assert.ok(Number.isInteger(number) && number > last && (use === "field" || !records.has(number)), context);
      if (use !== "later") records.set(recordOf(number).id, recordOf(number));
      last = number;
    }
  }
  const stored = await collect(client.table(INVOICES).at(tenant).all());
  assert.deepEqual(new Map(stored.map((record) => [record.id, record])), records);
}
