// This file is JavaScript, so that the nodes of a benchmark need no loader for TypeScript.
import { fromReducer, keyed } from "quorate";

export const keyedValues = keyed(
  fromReducer({ name: "bench-values", version: 1, initial: "", apply: (_value, next) => [next, null] }),
);
