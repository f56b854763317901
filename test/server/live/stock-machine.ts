import { fromReducer } from "quorate";

/** Its state has values that JSON lacks. */
export const stock = fromReducer({
  name: "stock",
  version: 1,
  initial: { counts: new Map<string, bigint>(), seal: new Uint8Array([1, 2, 3]) },
  apply: (state, item: string) => [{ ...state, counts: new Map(state.counts).set(item, 5n) }, null] as const,
});
