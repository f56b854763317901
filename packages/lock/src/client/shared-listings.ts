import { type Clock, onAbort } from "@quorate/base";
import type { CallOptions } from "@quorate/machine";

import type { LockListing } from "./lock-client.ts";

type Describe = (name: string, options: CallOptions) => Promise<LockListing>;

interface SharedRead {
  readonly beganMs: number;
  readonly listing: Promise<LockListing>;
  readonly controller: AbortController;
  userCount: number;
}

/** Lets the waiters of a lock share the reads that explain their timeouts. One read for each would slow the lock down. */
export class SharedListings {
  readonly #clock: Clock;
  readonly #describe: Describe;
  /** The latest read of each lock, while it has users. */
  readonly #reads = new Map<string, SharedRead>();

  constructor(clock: Clock, describe: Describe) {
    this.#clock = clock;
    this.#describe = describe;
  }

  /** Returns the result of a read that began after `afterMs`, or now. `signal` must abort when the caller is done. */
  get(name: string, afterMs: number, signal: AbortSignal): Promise<LockListing> {
    const latest = this.#reads.get(name);
    const read = latest !== undefined && latest.beganMs > afterMs ? latest : this.#begin(name);
    read.userCount += 1;
    onAbort(signal, () => {
      read.userCount -= 1;
      if (read.userCount > 0) return;
      read.controller.abort();
      if (this.#reads.get(name) === read) this.#reads.delete(name);
    });
    return read.listing;
  }

  #begin(name: string): SharedRead {
    const controller = new AbortController();
    const listing = this.#describe(name, { timeoutMs: 0, signal: controller.signal });
    const read = { beganMs: this.#clock.nowMs(), listing, controller, userCount: 0 };
    this.#reads.set(name, read);
    return read;
  }
}
