import { type KeyTuple, kvMachine } from "@quorate/kv";
import { type DescribedClaim, type DescribedLock, lockMachine } from "@quorate/lock";
import type { GroupReplica, Replica } from "@quorate/log";
import { type MachineDefinition, type Reply, SESSION_MACHINE, sessionListQuery, type Shape } from "@quorate/machine";
import type { LiveClaim, LiveKey, LiveLock, LiveSession, LiveTables } from "@quorate/sdk";
import type { TracedSlot } from "./log-trace.ts";

/** Highest number of rows in each table. */
const ROWS_MAX = 8;
/** Longest value that is shown, in characters. */
const VALUE_LENGTH_MAX = 100;

const utf8 = new TextDecoder();
const kvDefinition = kvMachine();

/** Reads the keys, locks and sessions that the live page shows, from the replica of this node. */
export class TableReader {
  /** The keys that changed last, newest first. */
  #keys: readonly string[] = [];
  #lastSeenSlot = 0;

  /** Remembers which keys the new entries change. */
  noteKeys(slots: readonly TracedSlot[]): void {
    const changedKeys = slots.filter(({ slot }) => slot > this.#lastSeenSlot).flatMap(({ keys }) => keys);
    this.#lastSeenSlot = Math.max(this.#lastSeenSlot, slots.at(-1)?.slot ?? 0);
    this.#keys = [...new Set([...changedKeys.reverse(), ...this.#keys])].slice(0, ROWS_MAX);
  }

  /** Reads the state that this node has applied. This works without a leader, too. */
  async read(replica: Replica): Promise<LiveTables> {
    const [keys, lockAnswer, sessions] = await Promise.all([
      Promise.all(this.#keys.map((key) => readKey(replica, key))),
      ask(replica, lockMachine, { kind: "list", prefix: "", after: "", limit: ROWS_MAX }),
      askBytes(replica, SESSION_MACHINE, sessionListQuery.encodeQuery(0)),
    ]);
    // A read has the log time of the last write. Leases end without any, so their time left would stand still.
    const nowMs = Math.max(sessions.logTimeMs, (replica as GroupReplica).measureIdleTime().reachedMs);
    const leftMsBySession = new Map(
      sessionListQuery
        .decodeAnswer(sessions.bytes)
        .map(({ id, renewedMs, ttlMs }) => [id, Math.max(0, renewedMs + ttlMs - nowMs)]),
    );
    const locks = lockAnswer.kind === "list" ? lockAnswer.locks : [];
    return {
      keys,
      locks: locks.map((lock) => toLiveLock(lock, leftMsBySession, nowMs)),
      sessions: newestSessions(leftMsBySession, locks),
      sessionCount: leftMsBySession.size,
    };
  }
}

async function readKey(replica: Replica, key: string): Promise<LiveKey> {
  const answer = await ask(replica, kvDefinition, { kind: "get", key, atRevision: 0 });
  const entry: KeyTuple | null = answer.kind === "get" ? answer.entry : null;
  if (entry === null) return { key, value: null, revision: 0 };
  const [, value, , revision] = entry;
  return { key, value: utf8.decode(value!.subarray(0, 4 * VALUE_LENGTH_MAX)).slice(0, VALUE_LENGTH_MAX), revision };
}

function toLiveLock(lock: DescribedLock, leftMsBySession: ReadonlyMap<number, number>, nowMs: number): LiveLock {
  const { name, occupants, waiters, occupantCount, waiterCount } = lock;
  const shownClaims = [...occupants, ...waiters].slice(0, ROWS_MAX);
  const claims = shownClaims.map((claim): LiveClaim => {
    const { session, state, token, endsAtMs, isLease } = claim;
    const endsInMs = endsAtMs > 0 ? Math.max(0, endsAtMs - nowMs) : Infinity;
    const hasSession = !isLease && state !== "lost";
    const leftMs = hasSession ? Math.min(endsInMs, leftMsBySession.get(session) ?? 0) : endsInMs;
    const limit = hasSession && state === "held" && endsAtMs > 0 ? { deadlineInMs: endsInMs } : {};
    return { owner: ownerOf(claim), state, token, leftMs, ...(isLease ? { isLease } : limit) };
  });
  return { name, claims, more: occupantCount + waiterCount - shownClaims.length };
}

function ownerOf({ value, session, isLease }: DescribedClaim): string {
  return utf8.decode(value) || (isLease ? "an unnamed client" : `session ${session}`);
}

/** Returns the newest sessions. The name of a client is known only from its claims on locks. */
function newestSessions(
  leftMsBySession: ReadonlyMap<number, number>,
  locks: readonly DescribedLock[],
): readonly LiveSession[] {
  const owners = new Map(
    locks.flatMap(({ occupants, waiters }) =>
      [...occupants, ...waiters].map(({ session, value }) => [session, utf8.decode(value)] as const),
    ),
  );
  const newest = [...leftMsBySession].slice(-ROWS_MAX).reverse();
  return newest.map(([id, leftMs]) => ({ id, owner: owners.get(id) ?? "", leftMs }));
}

async function ask<S extends Shape>(
  replica: Replica,
  { name, codecs }: MachineDefinition<S>,
  query: S["query"],
): Promise<S["answer"]> {
  const { bytes } = await askBytes(replica, name, codecs.query.encode(query));
  return codecs.answer.decode(bytes);
}

function askBytes(replica: Replica, machine: string, query: Uint8Array): Promise<Reply> {
  return new Promise((resolve, reject) => {
    replica.read("stale", 0, machine, query, (error, reply) => (error === null ? resolve(reply) : reject(error)));
  });
}
