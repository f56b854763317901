/** Judges what must happen soon. Only calm time counts: neither a fault, nor the recovery from it. */
import { isBlocked, isHalfOpen } from "../../../sim/src/world/socket-pair.ts";
import type { VirtualClient } from "../../cluster/virtual-cluster.ts";
import type { Caller, Run } from "./run.ts";
import { assertInTime } from "./time-bounds.ts";

const TICK_MS = 40;
/** Ample for a few requests under the lowest limits. */
const SOON_MS = 400;
/** Clients back off, so the recovery takes longer after a longer fault. */
const RECOVERY_MS = { min: 200, perTick: 3 * TICK_MS, max: 2_500 };

interface Expectation {
  readonly client: VirtualClient | null;
  readonly what: string;
  readonly isMet: () => unknown;
  readonly limitMs: number;
  readonly isLasting: boolean;
  unmetMs: number;
}

export class Patience {
  readonly #run: Run;
  readonly #expectations = new Set<Expectation>();
  /** By client; null stands for the cluster. */
  readonly #recoveredAtMs = new Map<VirtualClient | null, number>();
  /** By client: the end of the recovery from the faults that a model has made itself. */
  readonly #excusedUntilMs = new Map<VirtualClient | null, number>();
  /** Clients without a lane whose faults count too. */
  readonly guests = new Set<Caller>();
  /** A restart may take less than a tick. */
  #knownStartCount: number;

  constructor(run: Run) {
    this.#run = run;
    this.#knownStartCount = this.#run.startCount;
    run.spawn(this.#keepWatch());
  }

  /** Whether a fault of the cluster or of `client` may have had an effect since that time. */
  wasTroubled(client: VirtualClient | null, sinceMs: number): boolean {
    const recoveredAtMs = Math.max(...[null, client].map((each) => this.#recoveredAtMs.get(each) ?? -Infinity));
    if ((this.#excusedUntilMs.get(client) ?? -Infinity) >= sinceMs) return true;
    return recoveredAtMs >= sinceMs || client?.process.isRunning === false || !this.#isCalm();
  }

  /** A model makes a fault of its own, which hits `client` for `ms`. */
  excuse(client: VirtualClient, ms: number): void {
    this.#excuseUntil(client, this.#run.world.nowMs + ms + RECOVERY_MS.max);
  }

  #excuseUntil(client: VirtualClient, untilMs: number): void {
    this.#excusedUntilMs.set(client, Math.max(untilMs, this.#excusedUntilMs.get(client) ?? 0));
  }

  /** `isMet` must become true, unless the client dies. */
  expect(client: VirtualClient | null, what: string, isMet: () => unknown, extraMs = 0): void {
    this.#expectations.add({ client, what, isMet, limitMs: SOON_MS + extraMs, isLasting: false, unmetMs: 0 });
  }

  /** `isMet` must never be false for long, while the client lives. */
  keep(client: VirtualClient | null, what: string, isMet: () => unknown, extraMs = 0): void {
    this.#expectations.add({ client, what, isMet, limitMs: SOON_MS + extraMs, isLasting: true, unmetMs: 0 });
  }

  /** Waits for `isMet`, as `expect` demands it. */
  async until(what: string, isMet: () => unknown, extraMs = 0): Promise<void> {
    this.expect(null, what, isMet, extraMs);
    while (!isMet()) await this.#run.world.sleep(TICK_MS);
  }

  /** Waits until all expectations are met. */
  async end(): Promise<void> {
    do await this.#run.world.sleep(TICK_MS);
    while ([...this.#expectations].some(({ client, isMet }) => client?.process.isAlive !== false && !isMet()));
  }

  async #keepWatch(): Promise<never> {
    for (const { world, callers } = this.#run; ; await world.sleep(TICK_MS)) {
      if (!this.#isCalm()) this.#noteFault(null);
      this.#knownStartCount = this.#run.startCount;
      // A client's backoff goes on from that of an earlier fault, unless its connection has lasted for a second.
      const mayBackOff = world.nowMs < (this.#recoveredAtMs.get(null) ?? -Infinity) + RECOVERY_MS.max;
      for (const { client } of [...callers, ...this.guests]) {
        // An idle watch learns of its node's power loss only by the next ping.
        const isAway = client.sockets.size === 0 || [...client.sockets].some(isHalfOpen);
        if (client.process.isStopped || (mayBackOff && isAway)) this.#noteFault(client);
        // TCP backs off, so a connection may stay blocked for as long again as its link was cut.
        if ([...client.sockets].some(isBlocked)) this.#excuseUntil(client, world.nowMs);
      }
      for (const each of this.#expectations) {
        const { client, what, isMet, isLasting, limitMs } = each;
        const isDead = client?.process.isAlive === false;
        if (isDead || isMet()) {
          each.unmetMs = 0;
          if (isDead || !isLasting) this.#expectations.delete(each);
        } else if (!this.wasTroubled(client, world.nowMs)) each.unmetMs += TICK_MS;
        assertInTime(each.unmetMs <= limitMs, `not within ${limitMs} calm ms, at ${world.nowMs}: ${what}`);
      }
    }
  }

  #noteFault(client: VirtualClient | null): void {
    const { nowMs } = this.#run.world;
    const earlierMs = Math.max(nowMs + RECOVERY_MS.min, this.#recoveredAtMs.get(client) ?? 0);
    this.#recoveredAtMs.set(client, Math.min(earlierMs + RECOVERY_MS.perTick, nowMs + RECOVERY_MS.max));
  }

  #isCalm(): boolean {
    if (this.#run.world.nowMs <= this.#run.troubledUntilMs + TICK_MS) return false;
    const roles = this.#run.cluster.nodes.map((node) => node.replica()?.state().role);
    return roles.includes("leader") && !roles.includes(undefined) && this.#run.startCount === this.#knownStartCount;
  }
}
