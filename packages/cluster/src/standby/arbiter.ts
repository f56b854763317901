import { type Clock, hasCode, isLaterRefusal, QuorateError, reasonOf, sameBytes } from "@quorate/base";
import { nameArbiter } from "@quorate/catalog";
import { operation } from "@quorate/kv";
import type { HeldLock } from "@quorate/lock";
import { FIRST_TIMELINE, isSameTimeline } from "@quorate/log";
import { must } from "@quorate/paxos";
import { type Quorate, voidFromOf } from "@quorate/sdk";
import { type ArbiterRecord, arbiterRecordCodec, type GroupMark, type TimelineId } from "./messages.ts";

/** Returns a client of the cluster with these addresses. */
export type ConnectArbiter = (options: {
  readonly endpoints: readonly string[];
  readonly sessionTtlMs: number;
}) => Quorate;

/** The lock of a lost primary is free after this time. */
const SESSION_TTL_MS = 4_000;
const TIME_LIMIT = { timeoutMs: 1_500 };
/** The first contact also connects and opens a session, while all other nodes do the same. */
const FIRST_TIME_LIMIT = { timeoutMs: 5_000 };
/** How often a change is tried while other nodes change the key. */
const ATTEMPTS_MAX = 20;

/** The key at one revision of the arbiter. */
interface Seen {
  readonly value: Uint8Array | null;
  readonly revision: number;
}

/** The key and the locks of one cluster at its arbiter. */
export class Arbiter {
  readonly addresses: string;
  readonly #name: string;
  readonly #connect: () => Quorate;
  #quorate: Quorate;
  #isClosed = false;
  /** The id of the record that `#quorate` has met. */
  #recordId: string | undefined;
  readonly #node: number;
  readonly #clock: Pick<Clock, "wallMs">;
  /** Saves the read before a change, unless another node has changed the key. */
  #lastSeen: Seen | null = null;

  /** @param name - tells this cluster from all others that use the same arbiter. */
  constructor(addresses: string, name: string, connect: ConnectArbiter, node: number, clock: Pick<Clock, "wallMs">) {
    this.addresses = addresses;
    this.#name = `standby/${name}`;
    this.#connect = () => connect({ endpoints: addresses.split(","), sessionTtlMs: SESSION_TTL_MS });
    this.#quorate = this.#connect();
    this.#node = node;
    this.#clock = clock;
  }

  /** Connects, and returns the addresses of all its nodes. */
  async findEndpoints(): Promise<readonly string[]> {
    await this.#use(({ client }) => client.session(FIRST_TIME_LIMIT));
    return this.#quorate.client.endpoints().map(({ endpoint }) => endpoint);
  }

  /** Returns the name by which members trust `record`. */
  nameOf({ id }: ArbiterRecord): string {
    return nameArbiter(this.addresses, id);
  }

  read(): Promise<ArbiterRecord> {
    return this.update(() => null);
  }

  /**
   * Replaces the record atomically, and returns the record that the arbiter then had. If it has none, or one
   * that may be outdated, it gets a new one.
   *
   * @param change - returns null to keep the record. It is called again if the record was another one.
   */
  async update(change: (record: ArbiterRecord) => ArbiterRecord | null): Promise<ArbiterRecord> {
    let isCurrent = this.#lastSeen === null;
    let seen = this.#lastSeen ?? (await this.#fetch());
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++, isCurrent = true) {
      const stored = this.#decode(seen);
      const record = stored ?? this.#newRecord();
      const changed = change(record) ?? record;
      if (changed === stored) {
        if (isCurrent) return stored;
        seen = await this.#fetch();
        continue;
      }
      const next = { ...changed, voidFrom: voidFromOf(seen.revision, this.#clock.wallMs()) };
      const value = arbiterRecordCodec.encode(next);
      seen = await this.#replace(seen, value);
      if (seen.revision < next.voidFrom && seen.value !== null && sameBytes(seen.value, value)) return next;
    }
    throw new QuorateError("OVERLOADED", `other nodes keep changing the key ${this.#name}`, { outcome: "not-applied" });
  }

  /** Returns the lock of a site or a timeline if it is free. It only shows who is alive, so it has no delay. */
  async tryLock(name: string): Promise<HeldLock | null> {
    if (await this.isLocked(name)) return null;
    return this.#use(({ lock }) => lock.tryAcquire(`${this.#name}/${name}`, { ...TIME_LIMIT, delayMs: 0 }));
  }

  async isLocked(name: string): Promise<boolean> {
    const { occupantCount } = await this.#use(({ lock }) => lock.describe(`${this.#name}/${name}`, TIME_LIMIT));
    return occupantCount > 0;
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return this.#quorate.close();
  }

  /** A client refuses an arbiter that has begun anew. Its record shows that too, so a new client is safe. */
  async #use<T>(request: (quorate: Quorate) => Promise<T>): Promise<T> {
    const quorate = this.#quorate;
    try {
      return await request(quorate);
    } catch (error) {
      if (!hasCode(error, "WRONG_CLUSTER") || !isLaterRefusal(error)) throw error;
      if (quorate === this.#quorate) this.#reconnect();
      return request(this.#quorate);
    }
  }

  #reconnect(): void {
    if (this.#isClosed) return;
    void this.#quorate.close();
    this.#quorate = this.#connect();
  }

  /** Returns null if there is no record that counts. */
  #decode({ value, revision }: Seen): ArbiterRecord | null {
    const found = value === null ? null : this.#decodeRecord(value);
    const record = found !== null && revision < found.voidFrom ? found : null;
    // An arbiter that has begun anew may have given the id of this client's session to another one.
    if (this.#recordId !== undefined && this.#recordId !== record?.id) this.#reconnect();
    this.#recordId = record?.id;
    return record;
  }

  /** Any client of the arbiter may have written the key. */
  #decodeRecord(value: Uint8Array): ArbiterRecord {
    try {
      return arbiterRecordCodec.decode(value);
    } catch (cause) {
      const why = `its key ${this.#name} holds no record that this release can read: ${reasonOf(cause)}`;
      throw new QuorateError("BAD_OPTION", why, { outcome: "not-applied" });
    }
  }

  /** Compares and returns values, because an arbiter that begins anew uses its revisions and sessions again. */
  async #replace(seen: Seen, value: Uint8Array): Promise<Seen> {
    this.#lastSeen = null;
    const { results, revision } = await this.#use(({ kv }) =>
      kv
        .transaction()
        .do(operation.compareAndSet(this.#name, seen.value, value), operation.get(this.#name))
        .commit(TIME_LIMIT),
    );
    const [, read] = results;
    this.#lastSeen = { value: (read?.kind === "range" ? read.entries[0]?.value : null) ?? null, revision };
    return this.#lastSeen;
  }

  async #fetch(): Promise<Seen> {
    const { entries, revision } = await this.#use(({ kv }) => kv.range({ key: this.#name }, TIME_LIMIT));
    this.#lastSeen = { value: entries[0]?.value ?? null, revision };
    return this.#lastSeen;
  }

  #newRecord(): ArbiterRecord {
    const id = `${this.#node}-${Math.floor(this.#clock.wallMs()).toString(36)}`;
    return { id, voidFrom: 0, timeline: FIRST_TIMELINE, decision: null, marks: [] };
  }
}

export async function release(held: HeldLock): Promise<void> {
  if (!held.signal.aborted) await held.release();
}

/** Returns `record` with a timeline that opens, or is open. Nodes of older ones stop when they read it. */
export function withTimeline(record: ArbiterRecord, { number, id }: TimelineId): ArbiterRecord {
  must(number >= record.timeline.number, "the timeline at the arbiter never goes back");
  return { ...record, timeline: { number, id }, decision: null, marks: [] };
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
  return { ...record, timeline, decision: null, marks: [...stored.values()] };
}

/** Returns a positive number if `one` is newer, and 0 if both are the same request. */
export function compareMarks(one: GroupMark, other: GroupMark | undefined): number {
  if (other === undefined) return 1;
  return one.ballot - other.ballot || one.membersSlot - other.membersSlot || one.number - other.number;
}
