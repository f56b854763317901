import { pbkdf2Sync } from "node:crypto";
import { fromReducer } from "quorate";

/** Each command uses a quarter of a CPU second or more. It cannot ask for the time, which stands still in a step. */
export const seats = fromReducer({
  name: "seats",
  version: 1,
  initial: 0,
  apply(count) {
    pbkdf2Sync("seat", "row", 1_000_000, 64, "sha512");
    return [count + 1, null];
  },
});
