import type { Noise } from "../world/network.ts";
import { undoAll, type FaultDefinition, describeDuration, DO_NOTHING, strengthOf } from "./strike.ts";

const NO_NOISE: Noise = {
  loss: 0,
  duplication: 0,
  delayMs: 0,
  reorderMs: 0,
  shutFraction: 0,
  flapIntervalMs: 1,
  damagedFraction: 0,
};
// The following constants are the effects of faults at full strength.
const DELAY_MS_MAX = 400;
const REORDER_MS_MAX = 50;
/**
 * Maximum additional latency of a slow link. An election takes less time, so messages of an old
 * leader can arrive when there is already a new one.
 */
const SLOW_MS_MAX = 2000;
const LOST_FRACTION_MAX = 0.5;
/**
 * A flapping link drops everything for at least this fraction of the time, and for up to
 * `FLAP_FRACTION_SPREAD` more.
 */
const FLAP_FRACTION_MIN = 0.2;
const FLAP_FRACTION_SPREAD = 0.5;
const FLAP_MS_MIN = 20;
const FLAP_MS_SPREAD = 600;
const DAMAGED_FRACTION_MAX = 0.1;

/**
 * Creates a fault that disturbs all links between nodes. `noiseOf` computes the disturbance from
 * the strength of the fault.
 */
function createNoiseFault(what: string, noiseOf: (strength: number) => Partial<Noise>): FaultDefinition {
  return {
    strike: ({ cluster, strength }) => cluster.network.disturb({ ...NO_NOISE, ...noiseOf(strength) }),
    describe: (_names, fault) => `all links between nodes ${what} ${describeDuration(fault)}`,
  };
}

/**
 * Opens and shuts all links repeatedly, each direction independently, so that a leader reaches
 * changing subsets of the nodes.
 *
 * Accept messages then reach only minorities, and several ballots follow each other before anything
 * is chosen. Most bugs of the protocol appear only in this situation.
 */
export const flap: FaultDefinition = {
  strike: ({ cluster, fault, strength }) =>
    cluster.network.disturb({
      ...NO_NOISE,
      shutFraction: FLAP_FRACTION_MIN + FLAP_FRACTION_SPREAD * strength,
      flapIntervalMs: FLAP_MS_MIN + ((fault.randomBits >>> 10) % FLAP_MS_SPREAD),
    }),
  describe: (_names, fault) =>
    `all links between nodes come and go, each direction by itself, ${describeDuration(fault)}`,
};
/** Adds latency to all links between nodes. Frames stay in order. */
export const delay: FaultDefinition = createNoiseFault("are slow", (strength) => ({
  delayMs: DELAY_MS_MAX * strength,
}));
/**
 * Adds latency to what one node sends to another, or to all others. Frames stay in order, but
 * messages of one ballot may arrive during a later ballot.
 */
export const slowLink: FaultDefinition = {
  strike: ({ cluster, fault: { randomBits }, node, peer, strength }) => {
    const others = isToAll(randomBits) ? cluster.nodes.filter((other) => other !== node) : [peer];
    return undoAll(...others.map(({ address }) => cluster.network.addLatency(node.address, address, slowMs(strength))));
  },
  describe: ({ node, peer }, fault) => {
    const to = isToAll(fault.randomBits) ? "all others" : peer;
    return `what ${node} sends to ${to} takes ${slowMs(strengthOf(fault)).toFixed(0)} ms longer ${describeDuration(fault)}`;
  },
};

function isToAll(randomBits: number): boolean {
  return ((randomBits >>> 12) & 1) === 1;
}

function slowMs(strength: number): number {
  return SLOW_MS_MAX * strength ** 2;
}

/** Duplicates frames. */
export const duplicate: FaultDefinition = createNoiseFault("repeat frames", (strength) => ({ duplication: strength }));
/**
 * Repeats frames long after they were sent. For example, a node's request for entries reaches its peer again, which then
 * offers a snapshot that the node no longer needs.
 */
export const oldFrames: FaultDefinition = {
  strike: ({ cluster, fault: { randomBits } }) => {
    cluster.strayFrames.repeat(repeatedAge(randomBits));
    return DO_NOTHING;
  },
  describe: (_names, { randomBits }) =>
    `all links between nodes repeat their ${repeatedAge(randomBits)} message of each kind`,
};

function repeatedAge(randomBits: number): "first" | "latest" {
  return randomBits % 2 === 0 ? "first" : "latest";
}

/** Makes frames overtake each other. */
export const reorder: FaultDefinition = createNoiseFault("let frames overtake each other", (strength) => ({
  reorderMs: REORDER_MS_MAX * strength,
}));
/** Loses frames. */
export const loss: FaultDefinition = createNoiseFault("lose frames", (strength) => ({
  loss: LOST_FRACTION_MAX * strength,
}));
/** Flips bits in frames, or cuts their end off. */
export const corruptFrames: FaultDefinition = {
  strike: ({ cluster, strength }) =>
    cluster.network.disturb({ ...NO_NOISE, damagedFraction: DAMAGED_FRACTION_MAX * strength }),
  describe: (_names, fault) => `links damage frames, those of clients too, ${describeDuration(fault)}`,
};
