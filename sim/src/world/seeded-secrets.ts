import { keyedBits, Purpose } from "./facts/keyed-random.ts";

/** Returns the source of the secrets in the ids of one client's leases. It shifts no other random decision. */
export function createSecretSource(seed: number, client: number): () => string {
  let count = 0;
  return () => {
    count += 1;
    const words = [0, 1, 2, 3].map((word) => keyedBits(seed, Purpose.leaseSecret, client, count, word));
    return words.map((word) => word.toString(16).padStart(8, "0")).join("");
  };
}

/** Returns the `requestId` with this number, which differs from all others of a run. */
export function requestIdOf(number: number): string {
  return `00000000-0000-4000-8000-${String(number).padStart(12, "0")}`;
}
