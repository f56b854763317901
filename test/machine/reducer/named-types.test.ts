/** `npm run typecheck` compiles this file. `useClients` is never called. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { keyed } from "@quorate/keyed";
import { fromReducer, PersistentMap, refuse, type WithReply } from "@quorate/machine";
import { type Quorate, watchQuery } from "@quorate/sdk/client-exports";
import { z } from "zod";

type Same<A, B> = [A, B] extends [B, A] ? (0 extends 1 & A ? false : true) : false;
declare function expectType<Expected>(): <Actual>(
  value: Actual,
  ...same: Same<Actual, Expected> extends true ? [] : [never]
) => void;

const bank = fromReducer({
  name: "bank",
  version: 1,
  initial: PersistentMap.empty<string, number>(),
  input: { withdraw: z.object({ account: z.string(), cents: z.string().transform(Number) }) },
  commands: {
    deposit: (balances, { account, cents }: { account: string; cents: number; note?: string }) => [
      balances.with(account, cents),
      cents,
    ],
    withdraw(balances, { account, cents }, { logTimeMs }, room) {
      const left = (balances.get(account) ?? refuse(`no account in ${room.key}`)) - cents;
      if (left < 0) return [balances, { ok: false, logTimeMs }];
      return [balances.with(account, left), { ok: true, left }];
    },
    reset: () => [PersistentMap.empty<string, number>(), null],
  },
  queries: { balance: (balances, account: string) => balances.get(account) ?? 0, size: (balances) => balances.size },
});

const mixed = fromReducer({
  name: "mixed",
  version: 2,
  versionMin: 1,
  versionFor: () => 1,
  commandsSince: { double: 2 },
  initial: { sum: 0, status: "open" as "open" | "closed" },
  apply: (state, add: number) => [{ ...state, sum: state.sum + add }, "added"],
  commands: { double: ({ sum }) => [{ sum: 2 * sum, status: "closed" }, sum] },
});

const seats = fromReducer({
  name: "seats",
  version: 1,
  initial: 2,
  apply(free, count: number) {
    if (count > free) return [free, { ok: false, error: "sold out" }];
    return [free - count, { ok: true, left: free - count }];
  },
});

type Hold =
  | WithReply<{ seat: string; ttlMs?: number; by?: { name: string }; at?: Date; tags?: string[] }, number>
  | WithReply<{ free: string }, null>;
const holds = fromReducer({
  name: "holds",
  version: 1,
  initial: 0,
  apply: (count, _hold: Hold) => [count, count > 0 ? count : null],
});

export async function useClients(q: Quorate): Promise<void> {
  const client = q.machine(bank);
  expectType<number>()(await client.deposit({ account: "ann", cents: 5 }, { timeoutMs: 5 }));
  const paid = await client.withdraw({ account: "ann", cents: "5" });
  if (paid.ok) expectType<number>()(paid.left);
  expectType<null>()(await client.reset());
  expectType<number>()(await client.balance("ann"));
  expectType<number>()(await client.size());
  expectType<number>()(await client.call(["deposit", { account: "ann", cents: 5 }]));
  expectType<PersistentMap<string, number>>()(await client.read());
  for await (const cents of watchQuery(client.balance, "ann")) expectType<number>()(cents);
  for await (const size of watchQuery(client.size)) expectType<number>()(size);
  const room = q.keyed(keyed(bank)).at("a");
  expectType<number>()(await room.deposit({ account: "ann", cents: 5 }));
  const result = await q
    .atomic()
    .call(room, ["deposit", { account: "ann", cents: 5 }])
    .commit();
  if (result.succeeded) expectType<number>()(result.results[0]);
  expectType<number>()(await q.machine(mixed).double());
  await q.machine(mixed).call(5);
  const sale = await q.machine(seats).call(1);
  if (sale.ok) expectType<number>()(sale.left);
  expectType<number>()(await q.machine(holds).call({ seat: "A1", by: { name: "ann" }, at: new Date(), tags: ["a"] }));

  // @ts-expect-error -- a misspelt optional field
  await client.deposit({ account: "ann", cents: 5, notes: "" });
  // @ts-expect-error -- a misspelt optional field
  await q.machine(holds).call({ seat: "A1", ttlMS: 5 });
  // @ts-expect-error -- a misspelt optional field
  await client.call(["deposit", { account: "ann", cents: 5, notes: "" }]);
  // @ts-expect-error -- the client passes the input of the schema, not its output
  await client.withdraw({ account: "ann", cents: 5 });
  // @ts-expect-error -- options in the place of the argument
  await client.reset({ timeoutMs: 5 });
  // @ts-expect-error -- an unknown command
  await client.call(["steal", 1]);
  // @ts-expect-error -- a result without a state
  fromReducer({ name: "a", version: 1, initial: 0, commands: { add: (sum, add: number) => sum + add } });
  // @ts-expect-error -- a state of another type
  fromReducer({ name: "a", version: 1, initial: 0, commands: { add: () => ["", null] } });
  // @ts-expect-error -- a result that cannot be stored
  fromReducer({ name: "a", version: 1, initial: 0, commands: { add: (sum) => [sum, () => 1] } });
}

test("a test can call the function of a named command or query", () => {
  const [balances, cents] = bank.reducer.commands.deposit(bank.reducer.initial, { account: "ann", cents: 5 });
  assert.deepEqual([cents, bank.reducer.queries.balance(balances, "ann")], [5, 5]);
});
