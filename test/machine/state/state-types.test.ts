/** `npm run typecheck` compiles this file. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { actor } from "@quorate/actor";
import { keyed } from "@quorate/keyed";
import { DELETE_STATE, fromReducer, PersistentMap } from "@quorate/machine";

interface Order {
  readonly status: "open" | "paid";
  readonly stars: 1 | 2;
  readonly span: [number, number];
  readonly lines: { kind: "item" | "fee" }[];
  readonly post: { isSent: true; by: "air" | "sea" } | { isSent: false };
}
const initial = { status: "open", stars: 1, span: [0, 0], lines: [], post: { isSent: false } } as Order;
const base = { name: "orders", version: 1, initial };
const at = { revision: 1, logTimeMs: 0, session: 0, version: 1 };

test("the functions of a reducer or an actor may return the literals of their state", () => {
  const { reducer } = fromReducer({
    ...base,
    apply(order, isPaid: boolean) {
      if (!isPaid) return [{ ...order, lines: [...order.lines, { kind: "fee" }] }, 0];
      return [{ ...order, status: "paid", stars: 2, span: [1, 2], post: { isSent: true, by: "air" } }, 1];
    },
    timer: { dueMs: () => 1, fire: (order) => ({ ...order, status: "paid" }) },
    sessionEnded: (order) => ({ ...order, status: "open" }),
    upgrade: (order) => ({ ...order, status: "open" }),
  });
  const [{ status }, result]: readonly [Order, number] = reducer.apply(initial, true, at);
  assert.deepEqual([status, result], ["paid", 1]);
  fromReducer({
    ...base,
    apply: (order, _command: null) => [order, null],
    timer: { dueDateMs: () => 1, fire: (order) => ({ ...order, status: "paid" }) },
  });
  actor({ name: "a", initial, handle: async (order, _message: null) => [{ ...order, status: "paid" }, null] });
  actor({ name: "a", initial, handle: (order, _message: null) => [{ ...order, status: "paid" }, null] });
  // @ts-expect-error No such status.
  fromReducer({ ...base, apply: (order, _command: null) => [{ ...order, status: "lost" }, null] });
  // @ts-expect-error No such status.
  actor({ name: "a", initial, handle: async (order, _message: null) => [{ ...order, status: "lost" }, null] });
});

test("a room may be deleted without `undefined` in the type of its state, but not by an upgrade", () => {
  const { reducer } = fromReducer({
    ...base,
    apply: (order, isLast: boolean) => (isLast ? [DELETE_STATE, order.stars] : [{ ...order, status: "paid" }, 0]),
    timer: { dueMs: ({ stars }) => stars, fire: () => DELETE_STATE },
  });
  assert.deepEqual(reducer.apply(initial, true, at), [DELETE_STATE, 1]);
  // @ts-expect-error A forgotten `return` would delete every room.
  fromReducer({ ...base, apply: (order, _command: null) => [order, null], upgrade: (_order) => undefined });
});

test("`keyed` refuses the index of `map`, and works in an arrow function", () => {
  const machines = ["a", "b"].map((name) => fromReducer({ ...base, name, apply: (order, _add: null) => [order, 0] }));
  const states: Order[] = machines.map((each) => keyed(each)).map(({ reducer }) => reducer.initial);
  assert.deepEqual(states, [initial, initial]);
  assert.throws(() => machines.map(keyed as never), { code: "BAD_OPTION" });
  assert.throws(() => keyed(machines[0]!, true as never), { code: "BAD_OPTION" });
});

test("a state may hold maps of encodable values", () => {
  const orders = PersistentMap.empty<[owner: string, id: number], Order>();
  const { reducer } = fromReducer({
    ...base,
    initial: { orders },
    apply: (state, id: number) => [{ orders: state.orders.with(["ann", id], { ...initial, status: "paid" }) }, id],
    query: (state, owner: string) => [...state.orders.keys({ prefix: [owner] })].map(([, id]) => id),
  });
  const ids: number[] = reducer.query!(reducer.apply({ orders }, 7, at)[0], "ann");
  assert.deepEqual(ids, [7]);
  fromReducer({ ...base, initial: PersistentMap.empty(), apply: (map, key: string) => [map.with(key, 1), map] });
  // @ts-expect-error A function cannot be stored.
  fromReducer({
    ...base,
    initial: PersistentMap.empty<string, () => 1>(),
    apply: (map, _command: null) => [map, null],
  });
  // @ts-expect-error A value cannot be a map.
  fromReducer({
    ...base,
    initial: PersistentMap.empty<string, typeof orders>(),
    apply: (map, _command: null) => [map, null],
  });
});
