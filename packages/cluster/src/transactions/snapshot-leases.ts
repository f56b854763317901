import { type Clock, QuorateError } from "@quorate/base";
import type { Quorate } from "@quorate/sdk";
import { RENEW_TOPIC, renewalCodec } from "./backup-images.ts";
import type { FrozenGroup } from "./freeze-groups.ts";

const RENEWAL_MS = 2_000;

type Lease = FrozenGroup & { readonly group: number };

/** Renews the leases of the snapshots that one try of a backup has frozen, until it has downloaded them or has ended. */
export class SnapshotLeases {
  readonly #client: Quorate["client"];
  readonly #clock: Clock;
  #leases: readonly Lease[] = [];
  #isClosed = false;
  #cancelRenewal: (() => void) | null = null;

  constructor({ client }: Quorate, clock: Clock) {
    this.#client = client;
    this.#clock = clock;
  }

  /** The first renewal tells the node to drop the snapshot once they stop. So it is sent even after `close`. */
  readonly add = (group: number, frozen: FrozenGroup): void => {
    const lease = { ...frozen, group };
    this.#renewAt(frozen.endpoint, [lease]);
    if (this.#isClosed) return;
    this.#leases = [...this.#leases, lease];
    this.#scheduleRenewal();
  };

  remove(group: number): void {
    this.#leases = this.#leases.filter((lease) => lease.group !== group);
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelRenewal?.();
  }

  #scheduleRenewal(): void {
    this.#cancelRenewal ??= this.#clock.after(RENEWAL_MS, () => {
      this.#cancelRenewal = null;
      this.#scheduleRenewal();
      for (const endpoint of new Set(this.#leases.map((lease) => lease.endpoint)))
        this.#renewAt(
          endpoint,
          this.#leases.filter((lease) => lease.endpoint === endpoint),
        );
    });
  }

  #renewAt(endpoint: string, leases: readonly Lease[]): void {
    const content = renewalCodec.encode(leases.map(({ group, slot }) => [group, slot] as const));
    this.#client.askNode(endpoint, RENEW_TOPIC, content, { timeoutMs: RENEWAL_MS }).catch((error: unknown) => {
      // The next renewal may arrive in time. If a lease does end, the download reports that.
      if (!(error instanceof QuorateError)) throw error;
    });
  }
}
