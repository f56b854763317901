import type { Clock } from "@quorate/base";
import { catalogMachine } from "@quorate/catalog";
import { routerOf } from "@quorate/client";
import { SESSION_MACHINE, sessionCommands } from "@quorate/machine";
import { MAIN_GROUP } from "@quorate/ranges";
import type { Quorate } from "@quorate/sdk";

/** A call counts as down if it fails, or takes longer than this. */
const DOWN_AFTER_MS = 1_000;
const INTERVAL_MS = 100;
const CALL_LIMIT = { timeoutMs: 10_000 };

/** Calls that were down, with at most one round over all groups between two of them. */
export interface Outage {
  /** When the first of them was sent, by the wall clock. */
  readonly beganMs: number;
  /** From then until the call after the last of them. */
  readonly durationMs: number;
  readonly calls: number;
  readonly groups: readonly number[];
  /** The first error; empty if the calls were only slow. */
  readonly error: string;
}

/** The result of an {@link AvailabilityMeter}. */
export interface Availability {
  readonly calls: number;
  readonly down: number;
  /** Calls that were not sent, because the measuring process itself stood still. */
  readonly skipped: number;
  readonly slowestMs: number;
  readonly outages: readonly Outage[];
}

/** Options of an {@link AvailabilityMeter}. */
export interface MeterOptions {
  readonly quorate: Quorate;
  readonly clock: Clock;
  /** The number of groups, including the main group (see `countGroups`). */
  readonly groups: number;
  /** Time between two calls. The default is 100. */
  readonly intervalMs?: number;
  readonly onOutageEnded?: (outage: Outage) => void;
}

interface Call {
  readonly index: number;
  readonly group: number;
  readonly sentMs: number;
  readonly tookMs: number;
  readonly error: string;
}

/** Returns the number of groups of a cluster, including the main group. */
export async function countGroups(quorate: Quorate, limit: { readonly timeoutMs: number }): Promise<number> {
  return 1 + (await quorate.machine(catalogMachine).read(null, limit)).groups.length;
}

/** Returns the number of nines, rounded down to a tenth: 3 for one down call of 1,000. */
export function ninesOf(downShare: number): number {
  return Math.floor(10 * Math.log10(1 / downShare) + 1e-9) / 10;
}

/**
 * Writes to one group after the other, on a fixed schedule. A caller that waited for each result would send
 * few calls during an outage, and so hide it. Each call renews a session: that needs a leader and the disks of
 * a quorum like any write, but changes no data.
 */
export class AvailabilityMeter {
  /** How many calls in a row were up, of those that have ended in the order of their sending. */
  upInRow = 0;
  readonly #options: MeterOptions;
  readonly #intervalMs: number;
  readonly #startedMs: number;
  readonly #totals = { calls: 0, down: 0, skipped: 0, slowestMs: 0 };
  readonly #outages: Outage[] = [];
  #open: { readonly first: Call; last: Call; calls: number; error: string; readonly groups: Set<number> } | null = null;
  /** Resolves once all calls so far are counted. */
  #counted: Promise<void> = Promise.resolve();
  #cancel: () => void = () => undefined;

  /** Begins to measure. */
  constructor(options: MeterOptions) {
    this.#options = options;
    this.#intervalMs = options.intervalMs ?? INTERVAL_MS;
    this.#startedMs = options.clock.nowMs();
    this.#tick(0);
  }

  /** Waits for the calls that were sent. */
  async stop(): Promise<Availability> {
    this.#cancel();
    await this.#counted;
    this.#endOutage();
    return { ...this.#totals, slowestMs: Math.round(this.#totals.slowestMs), outages: this.#outages };
  }

  #tick(dueIndex: number): void {
    const { clock } = this.#options;
    const lateMs = clock.nowMs() - this.#startedMs - dueIndex * this.#intervalMs;
    const skipped = lateMs > DOWN_AFTER_MS ? Math.floor(lateMs / this.#intervalMs) : 0;
    const index = dueIndex + skipped;
    this.#totals.skipped += skipped;
    const call = this.#call(index);
    this.#counted = this.#counted.then(async () => this.#count(await call));
    const nextMs = this.#startedMs + (index + 1) * this.#intervalMs;
    this.#cancel = clock.after(Math.max(0, nextMs - clock.nowMs()), () => this.#tick(index + 1));
  }

  async #call(index: number): Promise<Call> {
    const { quorate, clock, groups } = this.#options;
    const group = MAIN_GROUP + (index % groups);
    const [sentMs, startedMs] = [clock.wallMs(), clock.nowMs()];
    let error = "";
    try {
      await routerOf(quorate.client).callerOf(group).call(SESSION_MACHINE, sessionCommands.encodeRenew(), CALL_LIMIT);
    } catch (cause) {
      error = (cause as Error).message;
    }
    return { index, group, sentMs, tookMs: clock.nowMs() - startedMs, error };
  }

  #count(call: Call): void {
    const totals = this.#totals;
    totals.calls += 1;
    totals.slowestMs = Math.max(totals.slowestMs, call.tookMs);
    if (call.error === "" && call.tookMs <= DOWN_AFTER_MS) {
      this.upInRow += 1;
      if (this.upInRow >= this.#options.groups) this.#endOutage();
      return;
    }
    totals.down += 1;
    this.upInRow = 0;
    const open = (this.#open ??= { first: call, last: call, calls: 0, error: "", groups: new Set() });
    open.last = call;
    open.calls += 1;
    open.error ||= call.error;
    open.groups.add(call.group);
  }

  #endOutage(): void {
    if (this.#open === null) return;
    const { first, last, calls, error, groups } = this.#open;
    this.#open = null;
    const durationMs = (last.index + 1 - first.index) * this.#intervalMs;
    const outage = {
      beganMs: first.sentMs,
      durationMs,
      calls,
      groups: [...groups].sort((one, other) => one - other),
      error,
    };
    this.#outages.push(outage);
    this.#options.onOutageEnded?.(outage);
  }
}
