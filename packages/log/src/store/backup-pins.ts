/**
 * Keeps the snapshots of a group that clients download. A client may vanish, so each holds only a _lease_, which ends
 * - when it has read the last part;
 * - when it has not used or renewed the lease for a while;
 * - some seconds after its connection, in which it may resume on another one;
 * - when the disk needs the space (`Snapshots.revokeLeases`).
 */
import type { Clock } from "@quorate/base";
import type { Pin } from "./snapshot-chain.ts";
import type { Snapshots } from "./snapshots.ts";

/** How long a lease lasts after the freezing of a state, after the read of a part, and after a renewal. */
const LEASE_MS = { frozen: 3_600_000, part: 60_000, renewed: 15_000 };
const RECONNECT_MS = 5_000;
const CHECK_MS = 1_000;

/** The connection of a client that reads snapshots. */
export interface LeaseHolder {
  readonly isConnected: boolean;
}

/** Stands for callers without a connection, whose leases end only by time. */
const NO_CONNECTION: LeaseHolder = { isConnected: true };

interface Lease {
  untilMs: number;
}

interface HeldSnapshot {
  readonly leases: Map<LeaseHolder, Lease>;
  /** Undefined until the snapshot is written. */
  pin: Pin | undefined;
}

export class BackupPins {
  readonly #group: number;
  readonly #snapshots: Snapshots;
  readonly #clock: Clock;
  /** By slot: the readers that wait for the checkpoint of a frozen state. */
  readonly #unwritten = new Map<number, (() => void)[]>();
  /** By slot. */
  readonly #held = new Map<number, HeldSnapshot>();
  /** Null while there are no leases. */
  #cancelCheck: (() => void) | null = null;

  constructor(group: number, snapshots: Snapshots, clock: Clock) {
    this.#group = group;
    this.#snapshots = snapshots;
    this.#clock = clock;
  }

  /** Announces a snapshot that a backup will download once it is written. */
  expect(slot: number): void {
    this.#unwritten.getOrInsert(slot, []);
  }

  /** Must be called when the snapshot of `slot` is durable, or never will be. */
  settle(slot: number): void {
    const readers = this.#unwritten.get(slot);
    if (readers === undefined) return;
    this.#unwritten.delete(slot);
    const held = this.#held.get(slot);
    if (held !== undefined) held.pin ??= this.#snapshots.pin(this.#group, slot, "backup");
    for (const read of readers) read();
  }

  whenSettled(slot: number, read: () => void): void {
    const readers = this.#unwritten.get(slot);
    if (readers === undefined) read();
    else readers.push(read);
  }

  holdFrozen(slot: number, holder: LeaseHolder = NO_CONNECTION): void {
    this.#hold(slot, holder, { untilMs: this.#clock.nowMs() + LEASE_MS.frozen });
  }

  /** Without this, newer checkpoints would restart a slow download again and again. */
  holdForNextPart(slot: number, holder: LeaseHolder = NO_CONNECTION): void {
    const before = this.#held.get(slot)?.leases.get(holder);
    const untilMs = Math.max(before?.untilMs ?? -Infinity, this.#clock.nowMs() + LEASE_MS.part);
    this.#hold(slot, holder, { untilMs });
  }

  /** Also shortens the lease: a client that renews has given up once it stops. */
  renew(slot: number, holder: LeaseHolder = NO_CONNECTION): void {
    this.#hold(slot, holder, { untilMs: this.#clock.nowMs() + LEASE_MS.renewed });
  }

  release(slot: number, holder: LeaseHolder = NO_CONNECTION): void {
    const held = this.#held.get(slot);
    held?.leases.delete(holder);
    if (held?.leases.size !== 0) return;
    held.pin?.release();
    this.#held.delete(slot);
  }

  /** Whether the snapshot of `slot` has had to give way to a shortage. */
  wasRevoked(slot: number): boolean {
    return this.#snapshots.wasRevoked(this.#group, slot);
  }

  close(): void {
    for (const slot of [...this.#unwritten.keys()]) this.settle(slot);
    for (const { pin } of this.#held.values()) pin?.release();
    this.#held.clear();
    this.#cancelCheck?.();
    this.#cancelCheck = null;
  }

  #hold(slot: number, holder: LeaseHolder, lease: Lease): void {
    const held = this.#held.get(slot) ?? { leases: new Map(), pin: undefined };
    held.pin ??= this.#snapshots.pin(this.#group, slot, "backup");
    if (held.pin === undefined && !this.#unwritten.has(slot)) return;
    held.leases.set(holder, lease);
    this.#held.set(slot, held);
    this.#scheduleCheck();
  }

  #scheduleCheck(): void {
    if (this.#held.size > 0) this.#cancelCheck ??= this.#clock.after(CHECK_MS, () => this.#endExpired(), true);
  }

  #endExpired(): void {
    const nowMs = this.#clock.nowMs();
    for (const [slot, { leases }] of this.#held)
      for (const [holder, lease] of leases) {
        if (!holder.isConnected) lease.untilMs = Math.min(lease.untilMs, nowMs + RECONNECT_MS);
        if (nowMs >= lease.untilMs) this.release(slot, holder);
      }
    this.#cancelCheck = null;
    this.#scheduleCheck();
  }
}
