import { randomBytes } from "node:crypto";

/** Returns a new random number below 2^48. */
export function randomSeed(): number {
  return randomBytes(6).readUIntBE(0, 6);
}
