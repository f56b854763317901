import { fromReducer } from "quorate";

/** Each command uses a quarter of a CPU second. */
export const seats = fromReducer({
  name: "seats",
  version: 1,
  initial: 0,
  apply(count) {
    const began = process.cpuUsage();
    let used = process.cpuUsage(began);
    while (used.user + used.system < 250_000) used = process.cpuUsage(began);
    return [count + 1, null];
  },
});
