import { operation } from "quorate";
import { accounts } from "./bank.mjs";

/** @typedef {{ readonly id: string, readonly from: string, readonly to: string, readonly amount: number }} Transfer */

/**
 * Moves money and books it in the ledger, or does neither. Resolves with false if the money is lacking.
 *
 * @type {(q: import("quorate").Quorate, transfer: Transfer, options?: import("quorate").CallOptions) => Promise<boolean>}
 */
export async function transfer(q, { id, from, to, amount }, options = {}) {
  const rooms = q.keyed(accounts);
  const { succeeded } = await q
    .atomic()
    .call(rooms.at(from), -amount)
    .call(rooms.at(to), amount)
    .do(q.keyspace("ledger"), operation.put(id, JSON.stringify({ from, to, amount })))
    .commit(options);
  return succeeded;
}

/**
 * Adds up the balances of one moment. Separate reads could miss money that is on its way.
 *
 * @type {(q: import("quorate").Quorate, names: readonly string[], options?: import("quorate").CallOptions) => Promise<number>}
 */
export function audit(q, names, options = {}) {
  return q.transact(async (tx) => {
    const balances = await Promise.all(names.map((name) => tx.in(q.keyed(accounts).at(name)).read()));
    return balances.reduce((sum, balance) => sum + balance, 0);
  }, options);
}
