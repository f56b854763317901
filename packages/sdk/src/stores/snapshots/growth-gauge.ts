import { checkInt, type Codec, QuorateError, tupleCodec } from "@quorate/base";
import type { StoreKeys } from "../shared/store-keys.ts";

/** The node request for how many more bytes of data fit on the fullest disk of the cluster. */
export const GROWTH_TOPIC = "growth";
export const growthCodec: Codec<number> = tupleCodec(checkInt(0, Number.MAX_SAFE_INTEGER));

/** An answer is cached for 1 ms per this many free bytes. In that time, writes at 100 MB/s fill an eighth of the free space. */
const BYTES_PER_LIFETIME_MS = 800_000;
const LIFETIME_MS = { min: 50, max: 30_000 };
const RETRY_MS = 5_000;

/** Knows roughly how much more data the cluster can take. Nothing depends on it for safety. */
export class GrowthGauge {
  /** Infinity while it is unknown. */
  bytesMax: number = Infinity;
  readonly #keys: StoreKeys;
  #outdatedMs = -Infinity;

  constructor(keys: StoreKeys) {
    this.#keys = keys;
  }

  get isOutdated(): boolean {
    return this.#keys.log.connection.clock.nowMs() >= this.#outdatedMs;
  }

  async measure(): Promise<void> {
    const { log, signal } = this.#keys;
    const { clock, askAnyNode } = log.connection;
    let lifetimeMs = RETRY_MS;
    this.#outdatedMs = Infinity;
    try {
      this.bytesMax = growthCodec.decode(await askAnyNode(GROWTH_TOPIC, { timeoutMs: RETRY_MS, signal }));
      lifetimeMs = Math.min(Math.max(LIFETIME_MS.min, this.bytesMax / BYTES_PER_LIFETIME_MS), LIFETIME_MS.max);
    } catch (error) {
      // The node may be down. The last answer holds until the next attempt.
      if (!(error instanceof QuorateError)) throw error;
    } finally {
      this.#outdatedMs = clock.nowMs() + lifetimeMs;
    }
  }
}
