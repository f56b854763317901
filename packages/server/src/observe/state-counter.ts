import { KV_NAME } from "@quorate/kv";
import type { Replica } from "@quorate/log";
import { isCountedLock, LOCK_MACHINE, type LockQuery, lockMachine } from "@quorate/lock";
import { SESSION_LIST_MAX, SESSION_MACHINE, sessionListQuery } from "@quorate/machine";
import { JobCounter, type JobCounts } from "./job-counts.ts";

/** Number of sessions and locks in the state of a replica. */
export interface StateCounts {
  readonly sessions: number;
  readonly locks: number;
  readonly lockWaiters: number;
  readonly longestLockWaitMs: number;
}

/** Maximum number of locks that one read returns. */
const LOCKS_PER_READ = 100;

/**
 * How long the result of a count is reused, as a multiple of the time that the count took. With
 * this factor, counting uses at most 1 % of a processor, even with many locks. To count 10,000
 * locks takes 0.1 s of processor time, and to count 100,000 takes 2 s.
 */
const REUSE_FACTOR = 100;

export function countState(): StateCounter<StateCounts> {
  return new StateCounter(async (replica) => ({
    sessions: await countSessions(replica),
    ...(await countLocks(replica)),
  }));
}

export function countJobs(): StateCounter<JobCounts | null> {
  const counter = new JobCounter();
  return new StateCounter(async (replica) =>
    replica.state().versions.has(KV_NAME) ? counter.count((...query) => ask(replica, ...query), Date.now()) : null,
  );
}

/** Counts something in the state of a replica, and reuses the result. */
export class StateCounter<Counts> {
  readonly #countIn: (replica: Replica) => Promise<Counts>;
  #lastCounts: Promise<Counts | null> | null = null;
  #reusedUntilMs = 0;

  constructor(countIn: (replica: Replica) => Promise<Counts>) {
    this.#countIn = countIn;
  }

  /** Returns the counts; `null` if the replica has no state machines yet. */
  read(replica: Replica): Promise<Counts | null> {
    if (this.#lastCounts !== null && performance.now() < this.#reusedUntilMs) return this.#lastCounts;
    this.#lastCounts = this.#count(replica);
    return this.#lastCounts;
  }

  async #count(replica: Replica): Promise<Counts | null> {
    // Calls of `read` during this count get its result, too.
    this.#reusedUntilMs = Infinity;
    const beganMs = performance.now();
    let reuseFactor = 0;
    try {
      // A log that has just begun has no state machines yet.
      if (replica.state().versions.size === 0) return null;
      const counts = await this.#countIn(replica);
      reuseFactor = REUSE_FACTOR;
      return counts;
    } finally {
      const endedMs = performance.now();
      this.#reusedUntilMs = endedMs + (endedMs - beganMs) * reuseFactor;
    }
  }
}

async function countSessions(replica: Replica): Promise<number> {
  let count = 0;
  for (let lastSessionId = 0; ;) {
    const page = sessionListQuery.decodeAnswer(
      await ask(replica, SESSION_MACHINE, sessionListQuery.encodeQuery(lastSessionId)),
    );
    count += page.length;
    if (page.length < SESSION_LIST_MAX) return count;
    lastSessionId = page.at(-1)!.id;
  }
}

async function countLocks(replica: Replica): Promise<Omit<StateCounts, "sessions">> {
  const { query, answer } = lockMachine.codecs;
  const { logTimeMs } = replica.state();
  const counts = { locks: 0, lockWaiters: 0, longestLockWaitMs: 0 };
  for (let lastLockName = ""; ;) {
    const asked: LockQuery = { kind: "list", prefix: "", after: lastLockName, limit: LOCKS_PER_READ };
    const page = answer.decode(await ask(replica, LOCK_MACHINE, query.encode(asked)));
    if (page.kind !== "list") return counts;
    counts.locks += page.locks.length;
    for (const { name, waiters, waiterCount } of page.locks) {
      if (waiterCount === 0 || !isCountedLock(name)) continue;
      counts.lockWaiters += waiterCount;
      counts.longestLockWaitMs = Math.max(counts.longestLockWaitMs, logTimeMs - waiters[0]!.queuedAtMs);
    }
    if (!page.more) return counts;
    lastLockName = page.locks.at(-1)!.name;
  }
}

function ask(replica: Replica, machine: string, query: Uint8Array): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    replica.read("stale", 0, machine, query, (error, reply) => (error === null ? resolve(reply.bytes) : reject(error)));
  });
}
