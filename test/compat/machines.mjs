// The state machines in the fixtures and in the rolling upgrade. Every release runs this file, and
// stored logs depend on it: never change what a machine does.
import * as quorate from "quorate";

export const account = quorate.fromReducer({
  name: "account",
  version: 1,
  initial: { balance: 0, note: null },
  apply: (state, { add = 0, note = state.note }) => [{ note, balance: state.balance + add }, state.balance + add],
});

/** A room counts its messages, and how often its timer has fired. The first release has no rooms. */
export const rooms = quorate.keyed?.(
  quorate.fromReducer({
    name: "rooms",
    version: 1,
    initial: { count: 0, note: null, dueMs: Infinity, fired: 0 },
    apply(room, { note = room.note, fireInMs }, { logTimeMs }) {
      const dueMs = fireInMs === undefined ? room.dueMs : logTimeMs + fireInMs;
      return [{ ...room, count: room.count + 1, note, dueMs }, room.count + 1];
    },
    timer: {
      dueMs: (room) => room.dueMs,
      fire: (room) => ({ ...room, dueMs: Infinity, fired: room.fired + 1 }),
    },
  }),
);

function defineWallet(name) {
  return quorate.fromReducer({
    name,
    version: 1,
    effects: true,
    initial: { cents: 0, depositedMs: 0 },
    commands: {
      // `Date.now()` is the date of the batch.
      deposit: ({ cents }, amount) => [{ cents: cents + amount, depositedMs: Date.now() }, cents + amount],
      pay({ cents, depositedMs }, amount, _at, room) {
        if (amount > cents) quorate.refuse("too little money", { code: "NO_FUNDS", data: { cents } });
        room.append("payments", { name, amount });
        return [{ cents: cents - amount, depositedMs }, cents - amount];
      },
    },
    queries: { state: (state) => state },
  });
}

/** Named commands and `DELETE_STATE` both came with the tenth release. */
const hasNamedCommands = "DELETE_STATE" in quorate;
export const wallet = hasNamedCommands ? defineWallet("wallet") : undefined;
export const wallets = hasNamedCommands ? quorate.keyed(defineWallet("wallets")) : undefined;
