/** Leases have no revisions, so they are judged by the times of the calls that grant, renew and revoke them. */
import assert from "node:assert/strict";
import type { Patience } from "../harness/patience.ts";
import type { Run } from "../harness/run.ts";
import { type Certainty, NO_LEASE } from "./plain-etcd.ts";

const SECONDS_MIN = 2;
/** A lease ends at most this late, unless a fault stops log time. */
const LATE_MS = 400;
/** The start of a cluster ends an outage. So within this time, its leader gives each lease its full TTL again. */
const RESUME_MS = 1_000;
export const NEVER_GRANTED = "404";

export interface Period {
  readonly beganMs: number;
  readonly endedMs: number;
}

export class Lease {
  readonly id: string;
  readonly seconds: number;
  /** The grant, and the keep-alives that were answered. */
  readonly renewals: Period[];
  /** A keep-alive without an answer may still be applied. */
  openRenewalCount = 0;
  revokingSinceMs = Infinity;
  /** When an answer has proved its end. */
  goneSinceMs = Infinity;
  /** Nobody revokes it, so a second grant of its id cannot succeed. */
  isPinned = false;
  readonly #resumedMs: number;

  constructor(id: string, askedSeconds: number, grant: Period, resumedMs: number) {
    this.#resumedMs = resumedMs;
    this.id = id;
    this.seconds = Math.max(SECONDS_MIN, askedSeconds);
    this.renewals = [grant];
  }

  /** By the renewals that were answered before `nowMs`. */
  earliestExpiryMs(nowMs: number): number {
    const known = this.renewals.filter(({ endedMs }) => endedMs <= nowMs);
    return Math.max(this.renewals[0]!.beganMs, ...known.map(({ beganMs }) => beganMs)) + 1000 * this.seconds;
  }

  get lastRenewalMs(): number {
    if (this.openRenewalCount > 0) return Infinity;
    return Math.max(this.#resumedMs, ...this.renewals.map(({ endedMs }) => endedMs));
  }
}

export class Leases {
  readonly all: Lease[] = [];
  /** Until then, the start of the cluster may renew any lease. */
  readonly resumedMs: number;
  readonly #run: Run;
  readonly #patience: Patience;

  constructor(run: Run, patience: Patience) {
    this.resumedMs = run.world.nowMs + RESUME_MS;
    this.#run = run;
    this.#patience = patience;
  }

  add(id: string, askedSeconds: number, grant: Period): Lease {
    assert.ok(id !== NO_LEASE && this.find(id) === undefined, `the id ${id} is granted again`);
    this.all.push(new Lease(id, askedSeconds, grant, this.resumedMs));
    return this.all.at(-1)!;
  }

  find(id: string): Lease | undefined {
    return this.all.find((lease) => lease.id === id);
  }

  /** Returns the id of one of the latest. */
  idAt(back: number): string {
    return this.all.at(-1 - (back % (this.all.length + 1)))?.id ?? NEVER_GRANTED;
  }

  /** Notes which leases must have expired by now. */
  noteExpiries(): void {
    const { nowMs } = this.#run.world;
    for (const lease of this.all) {
      const calmSinceMs = nowMs - 1000 * lease.seconds - LATE_MS;
      if (lease.lastRenewalMs < calmSinceMs && !this.#patience.wasTroubled(null, calmSinceMs)) this.noteGone(lease.id);
    }
  }

  noteGone(id: string): void {
    const lease = this.find(id);
    if (lease !== undefined) lease.goneSinceMs = Math.min(lease.goneSinceMs, this.#run.world.nowMs);
  }

  /** Whether a call in this period finds that the lease has ended. */
  isGone(id: string, { beganMs, endedMs }: Period): Certainty {
    const lease = this.find(id);
    if (lease === undefined) return id === NEVER_GRANTED ? "yes" : "maybe";
    if (lease.goneSinceMs <= beganMs) return "yes";
    return endedMs < Math.min(lease.revokingSinceMs, lease.earliestExpiryMs(endedMs)) ? "no" : "maybe";
  }

  /** Judges what an answer says about a lease. */
  judge(id: string, isGone: boolean, call: Period): void {
    const what = `lease ${id} ${isGone ? "has ended early" : "outlives its end"} at ${call.endedMs}`;
    assert.notEqual(this.isGone(id, call), isGone ? "no" : "yes", what);
    if (isGone) this.noteGone(id);
  }
}
