import { QuorateError } from "@quorate/base";
import { ETCD_KEYS_FACTOR, ETCD_VALUE_FACTOR, KV_LIMITS, LEASES_MAX, NO_LEASE } from "@quorate/kv";
import { type Key, nameKeys } from "./inventory.ts";

const VALUE_BYTES_MAX = ETCD_VALUE_FACTOR * KV_LIMITS.valueBytesMax;
const LEASED_KEYS_MAX = ETCD_KEYS_FACTOR * KV_LIMITS.ephemeralKeysMax;

/** Finds what etcd holds and Quorate cannot. */
export class Capacity {
  readonly #tooLarge: string[] = [];
  readonly #keysByLease = new Map<string, number>();
  #bytes = 0;

  add(keys: readonly Key[]): this {
    for (const { name, value, lease } of keys) {
      if (Buffer.byteLength(name) > KV_LIMITS.keyBytesMax || value.length > VALUE_BYTES_MAX) this.#tooLarge.push(name);
      if (lease !== NO_LEASE) this.#keysByLease.set(lease, (this.#keysByLease.get(lease) ?? 0) + 1);
      this.#bytes += name.length + value.length;
    }
    return this;
  }

  /** @throws QuorateError `TOO_LARGE`. */
  require(): void {
    const why = this.#findExcess();
    if (why !== null)
      throw new QuorateError("TOO_LARGE", `${why}. Delete keys from etcd, or use --prefix`, { outcome: "not-applied" });
  }

  #findExcess(): string | null {
    const { keyBytesMax, storeBytesMax } = KV_LIMITS;
    const leases = this.#keysByLease;
    if (this.#tooLarge.length > 0)
      return `the key exceeds ${keyBytesMax} bytes, or the value ${VALUE_BYTES_MAX}, in ${nameKeys(this.#tooLarge)}`;
    if (this.#bytes > storeBytesMax) return `the keys have ${this.#bytes} bytes, and the store takes ${storeBytesMax}`;
    if (leases.size > LEASES_MAX) return `the keys have ${leases.size} leases, and the store takes ${LEASES_MAX}`;
    const [lease, count] = [...leases].find(([, keys]) => keys > LEASED_KEYS_MAX) ?? [];
    return lease === undefined ? null : `lease ${lease} has ${count} keys, and may have ${LEASED_KEYS_MAX}`;
  }
}
