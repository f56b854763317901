// A bank with one room for each account. The nodes load this file, and so do the clients.
import { fromReducer, keyed, refuse } from "quorate";

const account = fromReducer({
  name: "accounts",
  version: 1,
  initial: 0,
  /** @type {(balance: number, amount: number) => readonly [number, number]} */
  apply(balance, amount) {
    if (balance + amount < 0) refuse("not enough money");
    return [balance + amount, balance + amount];
  },
  checkCommand(amount) {
    if (typeof amount === "number" && Number.isSafeInteger(amount)) return amount;
    throw new TypeError("expected a whole number of cents");
  },
});

export const accounts = keyed(account);
