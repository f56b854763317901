/** The lengths that several kinds of fault share. */
import type { Random } from "../../../world/facts/random.ts";
import { TAKEOVER_MS } from "../habits.ts";
import type { Occasion, UsualLengths } from "./kind.ts";

/** Some long faults last up to this long, for leases that the simulator cannot see. */
const LONG_MS_MAX = 11_000;

/** Each order of magnitude is equally likely. */
export function drawLogUniform(random: Random, least: number, most: number): number {
  return least * (most / least) ** random.fraction();
}

export function between(leastMs: number, mostMs: number): (random: Random) => number {
  return (random) => Math.round(drawLogUniform(random, leastMs, mostMs));
}

export const drawBriefMs: (random: Random) => number = between(300, 1_400);

/** The usual time for which a killed client stays down. */
export const drawDowntimeMs: (random: Random) => number = between(1, 600);

export function drawLongMs(random: Random, { habits }: Occasion): number {
  const isLonger = random.below(6) === 0;
  return habits.takeoverMs + (isLonger ? between(1_000, LONG_MS_MAX - TAKEOVER_MS)(random) : random.below(400));
}

export function drawOutageMs(_random: Random, usual: UsualLengths): number {
  return usual.outageMs();
}
