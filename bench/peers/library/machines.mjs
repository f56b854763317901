// Each machine comes with two kinds of command: `fill` adds the entries `from` to `to`, and `change` changes one entry.
// A query returns the number of entries.
import { randomUUID } from "node:crypto";
import { fromReducer, PersistentMap } from "./quorate.mjs";

const DAY_MS = 86_400_000;

function defineMap(name, change) {
  const machine = fromReducer({
    name,
    version: 1,
    initial: PersistentMap.empty(),
    apply(entries, [from, to]) {
      let next = entries;
      for (let index = from; index < to; index++) {
        const key = `item/${index}`;
        next = next.with(key, change(next.get(key), index));
      }
      return [next, null];
    },
    query: (entries) => entries.size,
  });
  return { machine, fill: (from, to) => [from, to], change: (index) => [index, index + 1] };
}

function openAccounts(state, [from, to]) {
  let { balances } = state;
  for (let index = from; index < to; index++) balances = balances.with(`account/${index}`, 0);
  return { ...state, balances };
}

/** A bank that remembers the ids of requests itself, for a day. */
const bank = fromReducer({
  name: "bank",
  version: 1,
  initial: { balances: PersistentMap.empty(), results: PersistentMap.empty(), expiries: PersistentMap.empty() },
  apply(state, { open, id, account, cents }, { logTimeMs }) {
    if (open !== undefined) return [openAccounts(state, open), null];
    const earlier = state.results.get(id);
    if (earlier !== undefined) return [state, earlier];
    const balance = (state.balances.get(account) ?? 0) + cents;
    const next = {
      balances: state.balances.with(account, balance),
      results: state.results.with(id, balance),
      expiries: state.expiries.with([logTimeMs + DAY_MS, id], null),
    };
    return [next, balance];
  },
  query: ({ balances }) => balances.size,
  timer: {
    dueMs: ({ expiries }) => expiries.keys().next().value?.[0] ?? Infinity,
    fire(state) {
      const [dueMs, id] = state.expiries.keys().next().value;
      return { ...state, results: state.results.without(id), expiries: state.expiries.without([dueMs, id]) };
    },
  },
});

export const MACHINES = {
  counts: defineMap("counts", (count = 0) => count + 1),
  records: defineMap("records", (record, index) =>
    record === undefined
      ? { owner: `customer ${index}`, cents: 0, isOpen: true }
      : { ...record, cents: record.cents + 1 },
  ),
  bank: {
    machine: bank,
    fill: (from, to) => ({ open: [from, to] }),
    change: (index) => ({ id: randomUUID(), account: `account/${index}`, cents: 500 }),
  },
};
