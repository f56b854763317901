import { keyedBits, Purpose } from "./facts/keyed-random.ts";

const NO_CLIENT = 0x7fff_ffff;

/** Returns the source of the secrets in the ids of one client's leases. It shifts no other random decision. */
export function createSecretSource(seed: number, client: number): () => string {
  let count = 0;
  return () => secretOf(seed, client, ++count);
}

/** Returns the `requestId` with this number, which differs from all others of a run. */
export function requestIdOf(number: number): string {
  return secretOf(0, NO_CLIENT, number);
}

function secretOf(seed: number, client: number, count: number): string {
  const words = [0, 1, 2, 3].map((word) => keyedBits(seed, Purpose.leaseSecret, client, count, word));
  return words.map((word) => word.toString(16).padStart(8, "0")).join("");
}
