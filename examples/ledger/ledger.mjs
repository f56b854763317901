// The replicated state: the balance of each account.
import { fromReducer, PersistentMap, refuse } from "quorate";
import * as v from "valibot";

/** Money enters and leaves through this account. Only its balance may be negative, and all balances add up to 0. */
const OUTSIDE = "outside";

const name = v.pipe(v.string(), v.regex(/^[\w-]{1,64}$/));
const move = v.object({ from: name, to: name, cents: v.pipe(v.number(), v.safeInteger(), v.minValue(1)) });

export const ledger = fromReducer({
  name: "ledger",
  version: 1,
  initial: PersistentMap.empty(),
  input: { transfer: v.pipe(v.array(move), v.maxLength(1_000)) },
  commands: {
    /** Applies all moves, or none. */
    transfer(balances, moves) {
      for (const { from, to, cents } of moves) {
        const rest = (balances.get(from) ?? 0) - cents;
        if (rest < (from === OUTSIDE ? Number.MIN_SAFE_INTEGER : 0))
          refuse("insufficient funds", { code: "NO_FUNDS", data: { account: from } });
        balances = balances.with(from, rest);
        balances = balances.with(to, (balances.get(to) ?? 0) + cents);
      }
      return [balances, "done"];
    },
  },
});
