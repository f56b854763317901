// This file is JavaScript, so that the nodes of a benchmark need no loader for TypeScript.
import { fromReducer, keyed } from "quorate";

export const keyedTimers = keyed(
  fromReducer({
    name: "bench-timers",
    version: 1,
    initial: { dueMs: Infinity, fired: 0 },
    apply: (timer, afterMs, { logTimeMs }) => [{ ...timer, dueMs: logTimeMs + afterMs }, null],
    timer: {
      dueMs: ({ dueMs }) => dueMs,
      fire: ({ fired }) => ({ dueMs: Infinity, fired: fired + 1 }),
    },
  }),
);
