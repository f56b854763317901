/** The keyed machines in the transactions. Their reducers are their own models. */
import { keyed } from "@quorate/keyed";
import { DELETE_STATE, fromReducer, refuse } from "@quorate/machine";

export const REDUCERS = {
  accounts: {
    initial: 0,
    /** An empty account is deleted, so rooms come and go. */
    apply(balance: number, by: number | "throw") {
      if (by === "throw") throw new Error("broken");
      if (balance + by < 0) refuse("not enough money");
      return [balance + by || DELETE_STATE, balance + by];
    },
  },
  /** Shows the order of its commands. */
  notes: { initial: "", apply: (all: string, more: string) => [all + more, all] },
};

export const MACHINES = {
  accounts: keyed(fromReducer({ name: "accounts", version: 1, ...REDUCERS.accounts })),
  notes: keyed(fromReducer({ name: "notes", version: 1, ...REDUCERS.notes })),
};
