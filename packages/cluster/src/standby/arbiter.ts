import type { HeldLock } from "@quorate/lock";
import { FIRST_TIMELINE, isSameTimeline } from "@quorate/log";
import { QuorateError } from "@quorate/machine";
import type { Quorate } from "@quorate/sdk";
import { type ArbiterRecord, arbiterRecordCodec, type GroupMark, type TimelineId } from "./messages.ts";

/** Returns a client of the cluster with these addresses. */
export type ConnectArbiter = (options: {
  readonly endpoints: readonly string[];
  readonly sessionTtlMs: number;
}) => Quorate;

/** The lock of a lost primary is free after this time. */
const SESSION_TTL_MS = 4_000;
const TIME_LIMIT = { timeoutMs: 1_500 };
/** How often a change is tried while other nodes change the key. */
const ATTEMPTS_MAX = 20;

const NO_RECORD: ArbiterRecord = { timeline: FIRST_TIMELINE, decision: null, marks: [] };

/** The key and the lock of one cluster at its arbiter. */
export class Arbiter {
  readonly addresses: string;
  readonly #name: string;
  readonly #quorate: Quorate;

  /** @param name - tells this cluster from all others that use the same arbiter. */
  constructor(addresses: string, name: string, connect: ConnectArbiter) {
    this.addresses = addresses;
    this.#name = `standby/${name}`;
    this.#quorate = connect({ endpoints: addresses.split(","), sessionTtlMs: SESSION_TTL_MS });
  }

  /** The addresses of all its nodes, once one has answered. */
  get endpoints(): readonly string[] {
    return this.#quorate.client.endpoints().map(({ endpoint }) => endpoint);
  }

  read(): Promise<ArbiterRecord> {
    return this.update(() => null);
  }

  /**
   * Replaces the record atomically, and returns the record that the arbiter then had.
   *
   * @param change - returns null to keep the record. It is called again if another node was faster.
   */
  async update(change: (record: ArbiterRecord) => ArbiterRecord | null): Promise<ArbiterRecord> {
    const { kv } = this.#quorate;
    let entry = await kv.get(this.#name, TIME_LIMIT);
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const record = entry === null ? NO_RECORD : arbiterRecordCodec.decode(entry.value);
      const next = change(record);
      if (next === null) return record;
      const expected = entry === null ? null : { modRevision: entry.modRevision };
      const { swapped, found } = await kv.compareAndSet(
        this.#name,
        expected,
        arbiterRecordCodec.encode(next),
        TIME_LIMIT,
      );
      if (swapped) return next;
      entry = found;
    }
    throw new QuorateError("OVERLOADED", "not-applied", `other nodes keep changing the key ${this.#name}`);
  }

  /** Returns the lock if it is free. Safety does not depend on it, so it has no delay. */
  async tryLock(): Promise<HeldLock | null> {
    const { lock } = this.#quorate;
    const { occupantCount } = await lock.describe(this.#name, TIME_LIMIT);
    return occupantCount > 0 ? null : lock.tryAcquire(this.#name, { ...TIME_LIMIT, delayMs: 0 });
  }

  close(): Promise<void> {
    return this.#quorate.close();
  }
}

/** Returns `record` with those of `marks` that it may take (standby rule 3); null if there are none. */
export function withMarks(
  record: ArbiterRecord,
  timeline: TimelineId,
  marks: readonly GroupMark[],
): ArbiterRecord | null {
  // The arbiter is behind if it was new, or down, at the last failover.
  const isBehind = record.timeline.number < timeline.number;
  if (!isBehind && !isSameTimeline(record.timeline, timeline)) return null;
  const stored = new Map((isBehind ? [] : record.marks).map((mark) => [mark.group, mark]));
  const newer = marks.filter((mark) => compareMarks(mark, stored.get(mark.group)) > 0);
  if (newer.length === 0) return null;
  for (const mark of newer) stored.set(mark.group, mark);
  return { timeline, decision: null, marks: [...stored.values()] };
}

/** Returns a positive number if `one` is newer, and 0 if both are the same request. */
export function compareMarks(one: GroupMark, other: GroupMark | undefined): number {
  if (other === undefined) return 1;
  return one.ballot - other.ballot || one.membersSlot - other.membersSlot || one.number - other.number;
}
