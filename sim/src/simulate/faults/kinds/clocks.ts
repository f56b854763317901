/** The faults that move clocks. */
import type { Kinds } from "./kind.ts";
import { between, drawLogUniform, drawOutageMs } from "./lengths.ts";

/** Runs begin at 22:13 UTC, so the longer jumps pass midnight. None outlasts an idempotency key. */
const JUMPS_MS = [61_000, 7_200_000, 46_800_000];
const SIGNS = [-1, 1];

export const CLOCKS: Kinds<"clock-offset" | "wrong-clock" | "time-jump"> = {
  "clock-offset": {
    lasts: "an-instant",
    atClients: {
      allowedBy: ["wall-jump"],
      chance: 0.7,
      hasSteadyChance: true,
      most: 12,
      before: ["life"],
      drawMs: (random) => random.pick(SIGNS) * between(20, 3_000)(random),
      strike: ({ faults }, { ms }) => faults.offsetClock(ms),
    },
  },
  "wrong-clock": {
    lasts: "an-instant",
    atClients: {
      allowedBy: ["wall-jump"],
      chance: 0.05,
      most: 4,
      drawMs: (random) => random.pick(SIGNS) * random.pick([3_000, ...JUMPS_MS]),
      strike: ({ faults }, { ms }) => faults.shiftClock(ms),
    },
    atProcesses: {
      allowedBy: ["wall-jump"],
      family: "stall",
      drawMs: (random) => random.pick(SIGNS) * drawLogUniform(random, 100, 100_000),
      strike: ({ faults }, { ms }) => faults.shiftClock(ms),
    },
  },
  "time-jump": {
    lasts: "an-instant",
    atClients: {
      allowedBy: ["time-jump"],
      chance: 0.02,
      most: 1,
      drawMs: (random) => random.pick(JUMPS_MS),
      strike: ({ faults }, { ms }) => faults.skipTime(ms),
    },
    atProcesses: {
      allowedBy: ["time-jump"],
      family: "stall",
      drawMs: drawOutageMs,
      strike: ({ faults }, { ms }) => faults.skipTime(ms),
    },
  },
};
