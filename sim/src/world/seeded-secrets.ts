import { keyedBits, Purpose } from "../facts/keyed-random.ts";

/** Returns the source of the secrets in the ids of one client's leases. It shifts no other random decision. */
export function createSecretSource(seed: number, client: number): () => string {
  let count = 0;
  return () => {
    count += 1;
    const words = [0, 1, 2, 3].map((word) => keyedBits(seed, Purpose.leaseSecret, client, count, word));
    return words.map((word) => word.toString(16).padStart(8, "0")).join("");
  };
}
