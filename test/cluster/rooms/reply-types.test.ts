/** `npm run typecheck` compiles this file. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { keyed } from "@quorate/keyed";
import { fromReducer, type WithReply } from "@quorate/machine";
import { watchQuery } from "@quorate/sdk/client-exports";
import { startCluster } from "../virtual-cluster.ts";

type Command = WithReply<{ add: string }, number> | WithReply<{ remove: string }, boolean> | { clear: true };
type Query = WithReply<{ ask: "count" }, number> | WithReply<{ ask: "first" }, string | undefined>;

const reducer = {
  version: 1,
  initial: [] as readonly string[],
  apply(names: readonly string[], command: Command): [readonly string[], number | boolean | null] {
    if ("add" in command) return [[...names, command.add], names.length + 1];
    if ("clear" in command) return [[], null];
    return [names.filter((name) => name !== command.remove), names.includes(command.remove)];
  },
  query: (names: readonly string[], { ask }: Query) => (ask === "count" ? names.length : names[0]),
};
const lists = keyed(fromReducer({ name: "lists", ...reducer }));
const list = fromReducer({ name: "list", ...reducer });

test("the type of a reply follows its command or query", async (t) => {
  const q = (await startCluster(t, { nodes: 1, machines: [lists, list] })).connect();
  const room = q.keyed(lists).at("a");
  const numbers: number[] = [await room.call({ add: "Ann" }), await room.read({ ask: "count" })];
  numbers.push(await q.machine(list).call({ add: "Ann" }), await q.machine(list).read({ ask: "count" }));
  numbers.push(await q.transact((tx) => tx.in(room).read({ ask: "count" })));
  for await (const [, count] of q.keyed(lists).entries({ query: { ask: "count" } })) numbers.push(count);
  assert.deepEqual(numbers, [1, 1, 1, 1, 1, 1]);
  const both = await q.atomic().call(room, { add: "Ben" }).call(room, { remove: "Ann" }).commit();
  const results: [number, boolean] | null = both.succeeded ? both.results : null;
  assert.deepEqual(results, [2, true]);
  // @ts-expect-error The reply is a boolean.
  numbers.push(await room.call({ remove: "Ben" }));
  const undeclared: number | boolean | null = await room.call({ clear: true });
  assert.equal(undeclared, null);
});

test("a followed query has the types of a read", async (t) => {
  const plain = fromReducer({
    ...reducer,
    name: "plain",
    query: (names, sought: { any: string[] }) => sought.any.some((name) => names.includes(name)),
  });
  const whole = fromReducer({ name: "whole", version: 1, initial: 0, apply: (_old, next: number) => [next, null] });
  const q = (await startCluster(t, { nodes: 1, machines: [lists, list, plain, whole] })).connect();
  const first = async <T>(answers: AsyncIterable<T>): Promise<T> => {
    for await (const answer of answers) return answer;
    assert.fail("the watch has ended");
  };
  const numbers: number[] = [
    await first(watchQuery(q.machine(list), { ask: "count" })),
    await first(watchQuery(q.keyed(lists).at("a"), { ask: "count" })),
    await first(watchQuery(q.machine(whole), null)),
  ];
  const isListed: boolean = await first(watchQuery(q.machine(plain), { any: ["Ann"] }));
  assert.deepEqual([...numbers, isListed], [0, 0, 0, false]);
  // @ts-expect-error The answer is a name.
  numbers.push(await first(watchQuery(q.machine(list), { ask: "first" })));
  // @ts-expect-error The answer is a boolean.
  numbers.push(await first(watchQuery(q.machine(plain), { any: [] })));
  // @ts-expect-error There is no such query.
  watchQuery(q.keyed(lists).at("a"), { ask: "last" });
});
