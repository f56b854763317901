// Each machine comes with two calls on its client: `fill` adds the entries `from` to `to`, and `change` changes one entry.
// The machines are made on demand, because another checkout may not support all of them.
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
  return {
    machine,
    fill: (client, from, to) => client.call([from, to]),
    change: (client, index) => client.call([index, index + 1]),
  };
}

function openAccounts(balances, [from, to]) {
  let next = balances;
  for (let index = from; index < to; index++) next = next.with(`account/${index}`, 0);
  return next;
}

/** A bank that remembers the ids of requests itself, for a day. */
function defineBank() {
  const machine = fromReducer({
    name: "bank",
    version: 1,
    initial: { balances: PersistentMap.empty(), results: PersistentMap.empty(), expiries: PersistentMap.empty() },
    apply(state, { open, id, account, cents }, { logTimeMs }) {
      if (open !== undefined) return [{ ...state, balances: openAccounts(state.balances, open) }, null];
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
  return {
    machine,
    fill: (client, from, to) => client.call({ open: [from, to] }),
    change: (client, index) => client.call({ id: randomUUID(), account: `account/${index}`, cents: 500 }),
  };
}

/** The bank of docs/guide/large-states.md, with a command that opens accounts. The log remembers the ids of requests. */
function defineBankWithKeys() {
  const machine = fromReducer({
    name: "bank",
    version: 1,
    initial: PersistentMap.empty(),
    commands: {
      open: (balances, range) => [openAccounts(balances, range), null],
      deposit(balances, { account, cents }) {
        const balance = (balances.get(account) ?? 0) + cents;
        return [balances.with(account, balance), balance];
      },
    },
    queries: { balance: (balances, account) => balances.get(account) ?? 0 },
  });
  return {
    machine,
    fill: (client, from, to) => client.open([from, to]),
    change: (client, index) =>
      client.deposit({ account: `account/${index}`, cents: 500 }, { idempotencyKey: randomUUID() }),
  };
}

/** Adds up the lengths of its commands. */
function defineLarge({ commandBytes }) {
  const command = Uint8Array.from({ length: commandBytes }, (_, index) => index * 31);
  const machine = fromReducer({
    name: "large",
    version: 1,
    initial: 0,
    apply: (sum, bytes) => [sum + bytes.length, null],
  });
  const call = (client) => client.call(command);
  return { machine, fill: call, change: call };
}

export const MACHINES = {
  counts: () => defineMap("counts", (count = 0) => count + 1),
  records: () =>
    defineMap("records", (record, index) =>
      record === undefined
        ? { owner: `customer ${index}`, cents: 0, isOpen: true }
        : { ...record, cents: record.cents + 1 },
    ),
  bank: defineBank,
  "bank-keys": defineBankWithKeys,
  large: defineLarge,
};
