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
