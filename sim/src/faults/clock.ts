import { showTimeSpan } from "../world/facts/show-time-span.ts";
import { type FaultDefinition, describeDuration, DO_NOTHING, MISSED } from "./strike.ts";

/** A wall clock jumps by up to half of this time, forward or back. */
const JUMP_RANGE_MS = 20_000;

/** Sets the wall clock of a node or a client forward or back by up to 10 s. */
export const wallJump: FaultDefinition = {
  strike: ({ node, client, fault: { randomBits } }) => {
    if (randomBits % 2 === 1 && client.isSpared) return MISSED;
    (randomBits % 2 === 0 ? node : client.process).clocks.jumpWallClock(jumpMs(randomBits));
    return DO_NOTHING;
  },
  describe: ({ node, client }, { randomBits }) =>
    `the wall clock of ${randomBits % 2 === 0 ? node : client} jumps by ${jumpMs(randomBits)} ms`,
};

function jumpMs(randomBits: number): number {
  return (randomBits % JUMP_RANGE_MS) - JUMP_RANGE_MS / 2;
}

/**
 * Makes the clocks of a node or a client run too slowly or too fast, at half to twice the normal
 * rate. This violates the bound on clock drift that leases and lock clients rely on.
 */
export const clockDrift: FaultDefinition = {
  strike: ({ cluster, node, client, fault: { randomBits } }) => {
    const { clocks } = randomBits % 2 === 0 ? node : client.process;
    const { rate } = clocks;
    cluster.world.areClocksWithinDrift = false;
    clocks.rate = rateOf(randomBits);
    return () => {
      clocks.rate = rate;
    };
  },
  describe: ({ node, client }, fault) =>
    `the clocks of ${fault.randomBits % 2 === 0 ? node : client} run ${rateOf(fault.randomBits).toFixed(2)} times as fast ${describeDuration(fault)}`,
};

function rateOf(randomBits: number): number {
  return 2 ** ((((randomBits >>> 1) % 1000) / 1000) * 2 - 1);
}

/** Outlasts sessions of 10 s, the minute of many retries, and the results and histories of 10 minutes. */
const SKIPS_MS = [10_000, 35_000, 70_000, 320_000, 620_000, 900_000];

/** Lets minutes pass on all clocks, during which nothing happens. */
export const timeJump: FaultDefinition = {
  strike: ({ cluster, fault }) => {
    cluster.time.skip(SKIPS_MS[fault.randomBits % SKIPS_MS.length]!);
    return DO_NOTHING;
  },
  describe: (_names, { randomBits }) => `${showTimeSpan(SKIPS_MS[randomBits % SKIPS_MS.length]!)} pass at once`,
};
