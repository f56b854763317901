import { keyed, type KeyedMachineDefinition } from "@quorate/keyed";
import { DELETE_STATE, fromReducer } from "@quorate/machine";

/** The name of the keyed machine that the simulated clients use. */
export const TALLY_MACHINE = "tally";

interface Added {
  readonly amount: number;
}

/** The state of one key. */
export interface Tally {
  readonly total: number;
  /** The log times at which the alarm rings, in ascending order. */
  readonly alarmsMs: readonly number[];
  /** The last amounts that were added. */
  readonly recent: readonly Added[];
  /** The largest amount so far. While it is recent, it is the same object as an item of `recent`. */
  readonly largest: Added | null;
  /** How often the alarm has rung. */
  readonly alarms: number;
  /** The sessions that have sent a command and have not ended yet, in ascending order. */
  readonly visitors: readonly number[];
  /** The version of the machine whose format this state has. */
  readonly version: number;
}

/** Adds a number, sets the alarm, or deletes the key. */
export type TallyCommand =
  | { readonly kind: "add"; readonly amount: number }
  | { readonly kind: "alarm"; readonly afterMs: readonly number[] }
  | { readonly kind: "delete" };

/** The definition of the keyed machine. Each command returns the state before it. */
export type TallyDefinition = KeyedMachineDefinition<Tally, TallyCommand, Tally, null, Tally>;

/**
 * Creates the keyed machine. It uses every feature of keyed machines: results, timers, ended
 * sessions, deletion, versions and shared references.
 */
export function tallyMachine(version: number): TallyDefinition {
  const machine = fromReducer<Tally, TallyCommand, Tally>({
    name: TALLY_MACHINE,
    version,
    versionMin: 1,
    versionFor: () => 1,
    // Any release may bring version 2 into force. One that knows a later version converts the initial state of version 1.
    initial: {
      total: version === 2 ? 1 : 0,
      alarmsMs: [],
      recent: [],
      largest: null,
      alarms: 0,
      visitors: [],
      version,
    },
    apply(state, command, { session, logTimeMs }) {
      if (command.kind === "delete") return [DELETE_STATE, state];
      const visitors = state.visitors.includes(session)
        ? state.visitors
        : [...state.visitors, session].sort((one, other) => one - other);
      return command.kind === "add"
        ? [{ ...add(state, command.amount), visitors }, state]
        : [{ ...state, visitors, alarmsMs: command.afterMs.map((ms) => logTimeMs + ms) }, state];
    },
    timer: {
      // The state is undefined after a command has deleted the key.
      dueMs: (state: Tally | undefined) => state?.alarmsMs[0] ?? Infinity,
      fire: (state) => ({ ...state, alarmsMs: state.alarmsMs.slice(1), alarms: state.alarms + 1 }),
    },
    sessionEndedSince: 1,
    sessionEnded: (state, session) => ({ ...state, visitors: state.visitors.filter((visitor) => visitor !== session) }),
    // If a state were converted twice, or not at all, its total would be different.
    upgrade: (state, to) => ({ ...state, total: 2 * state.total + 1, version: to }),
  });
  return keyed(machine);
}

/** The total depends on the identity of `largest`, so a snapshot that loses it changes later results. */
function add(state: Tally, amount: number): Tally {
  const { total, recent, largest } = state;
  const added = { amount };
  return {
    ...state,
    total: total + amount + (largest === null ? 0 : recent.indexOf(largest)),
    recent: [...recent.slice(-3), added],
    largest: largest === null || amount > largest.amount ? added : largest,
  };
}
