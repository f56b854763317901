import type { Source } from "./source.ts";
import type { Target } from "./target.ts";

const CALLS_AT_ONCE = 64;

interface Lease {
  readonly ttlSeconds: number;
  renewedMs: number;
}

/** Keeps the copied leases alive, because their holders renew them only at etcd. */
export class Leases {
  readonly #source: Source;
  readonly #target: Target;
  readonly #kept = new Map<string, Lease>();

  constructor(source: Source, target: Target) {
    this.#source = source;
    this.#target = target;
  }

  has(id: string): boolean {
    return this.#kept.has(id);
  }

  /** Copies those of these leases that have not ended. */
  async copy(ids: Iterable<string>): Promise<void> {
    await forEach(
      [...new Set(ids)].filter((id) => !this.has(id)),
      async (id) => {
        const ttlSeconds = await this.#source.readTtlSeconds(id);
        if (ttlSeconds <= 0) return;
        const renewedMs = performance.now();
        await this.#target.keepLease(id, ttlSeconds);
        this.#kept.set(id, { ttlSeconds, renewedMs });
      },
    );
  }

  /**
   * Renews the leases of which a third of the TTL has passed.
   *
   * @param dropsEnded - whether to let those expire that have ended at etcd.
   */
  renewDue(dropsEnded: boolean): Promise<void> {
    const due = [...this.#kept].filter(
      ([, lease]) => performance.now() - lease.renewedMs > (1_000 * lease.ttlSeconds) / 3,
    );
    return forEach(due, async ([id, lease]) => {
      if (dropsEnded && (await this.#source.readTtlSeconds(id)) <= 0) this.#kept.delete(id);
      else await this.#renew(id, lease);
    });
  }

  renewAll(): Promise<void> {
    return forEach([...this.#kept], ([id, lease]) => this.#renew(id, lease));
  }

  #renew(id: string, lease: Lease): Promise<void> {
    lease.renewedMs = performance.now();
    return this.#target.keepLease(id, lease.ttlSeconds);
  }
}

async function forEach<T>(items: readonly T[], work: (item: T) => Promise<void>): Promise<void> {
  for (let start = 0; start < items.length; start += CALLS_AT_ONCE)
    await Promise.all(items.slice(start, start + CALLS_AT_ONCE).map(work));
}
