/** The application's machine, whose commands and states both releases encode. */
import { fromReducer, type ReducerMachineDefinition } from "@quorate/machine";

export const LEDGER = "ledger";

export interface Ledger {
  /** The keys of each line are not in the order in which old snapshots have them. */
  readonly entries: readonly { readonly entry: unknown; readonly at: number }[];
  /** The sessions that have added an entry, and have not ended. */
  readonly authors: readonly number[];
  readonly ended: readonly number[];
}

export const EMPTY_LEDGER: Ledger = { entries: [], authors: [], ended: [] };

/** A command adds an entry, or fails if that is null. `onChange` gets each new state. */
export function ledger(
  checksCommands: boolean,
  onChange: (state: Ledger) => void = () => undefined,
): ReducerMachineDefinition<Ledger, unknown, number> {
  const changed = (state: Ledger): Ledger => {
    onChange(state);
    return state;
  };
  return fromReducer<Ledger, unknown, number>({
    name: LEDGER,
    version: 1,
    initial: EMPTY_LEDGER,
    ...(checksCommands ? { checkCommand: (entry: unknown) => entry } : {}),
    apply({ entries, authors, ended }, entry, { session }) {
      if (entry === null) throw new Error("as ordered");
      const next = {
        entries: [...entries, { entry, at: entries.length }],
        authors: [...new Set([...authors, session])],
        ended,
      };
      return [changed(next), next.entries.length];
    },
    sessionEnded(state, session) {
      if (!state.authors.includes(session)) return state;
      const authors = state.authors.filter((author) => author !== session);
      return changed({ ...state, authors, ended: [...state.ended, session] });
    },
  });
}
