// The replicated state: the balances, and the outcome of each transfer of the last day.
import { fromReducer, PersistentMap } from "quorate";

const DAY_MS = 86_400_000;
const MOVES_MAX = 1_000;
/** Money enters and leaves through this account. Only its balance may be negative, and all balances add up to 0. */
const OUTSIDE = "outside";

const isName = (name) => typeof name === "string" && /^[\w-]{1,64}$/.test(name);
const isMove = (move) => isName(move?.from) && isName(move.to) && Number.isSafeInteger(move.cents) && move.cents > 0;

/** Applies all moves, or none. */
function applyMoves(before, moves) {
  let balances = before;
  for (const { from, to, cents } of moves) {
    const rest = (balances.get(from) ?? 0) - cents;
    if (rest < (from === OUTSIDE ? Number.MIN_SAFE_INTEGER : 0)) return [before, "insufficient funds"];
    balances = balances.with(from, rest);
    balances = balances.with(to, (balances.get(to) ?? 0) + cents);
  }
  return [balances, "done"];
}

export const ledger = fromReducer({
  name: "ledger",
  version: 1,
  initial: { balances: PersistentMap.empty(), transfers: PersistentMap.empty(), expiries: PersistentMap.empty() },
  checkCommand({ id, hash, moves }) {
    const areMoves = Array.isArray(moves) && moves.length <= MOVES_MAX && moves.every(isMove);
    if (isName(id) && isName(hash) && areMoves) return { id, hash, moves };
    throw new TypeError(`expected an id, and a list of at most ${MOVES_MAX} moves, each with from, to and whole cents`);
  },
  apply(state, { id, hash, moves }, { logTimeMs }) {
    const earlier = state.transfers.get(id);
    if (earlier !== undefined) return [state, earlier.hash === hash ? earlier.outcome : "id in use"];
    const [balances, outcome] = applyMoves(state.balances, moves);
    // A refusal is remembered too. Otherwise a delayed copy of its request could still move the money.
    const transfers = state.transfers.with(id, { hash, outcome });
    return [{ balances, transfers, expiries: state.expiries.with([logTimeMs + DAY_MS, id], null) }, outcome];
  },
  timer: {
    dueMs: ({ expiries }) => expiries.keys().next().value?.[0] ?? Infinity,
    fire({ balances, transfers, expiries }) {
      const [dueMs, id] = expiries.keys().next().value;
      return { balances, transfers: transfers.without(id), expiries: expiries.without([dueMs, id]) };
    },
  },
});
