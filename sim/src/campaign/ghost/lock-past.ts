import {
  type AuditEntry,
  type DescribedLock,
  type Leader,
  type LockAnswer,
  type LockCommand,
  type LockQuery,
  lockMachine,
} from "@quorate/lock";

const { result: resultCodec } = lockMachine.codecs;
/** Number of forced releases that the lock machine remembers. */
const AUDIT_MAX = 256;

/** The value that a leader has proclaimed to the observers of its election. */
interface ProclaimedValue {
  readonly value: Uint8Array;
  readonly revision: number;
}

/** The state of all locks after one step of the log. */
interface LockStep {
  readonly revision: number;
  /** The locks that are not free, in the order of their names. */
  readonly locks: readonly DescribedLock[];
  /** The leader of each election, by the name of its lock. A lock without a leader has no entry. */
  readonly leaders: ReadonlyMap<string, Leader>;
  /** Number of forced releases so far. */
  readonly forcedReleases: number;
}

const NO_STEP: LockStep = { revision: 0, locks: [], leaders: new Map(), forcedReleases: 0 };

/**
 * The history of all locks: their holders, leaders and forced releases after each step of the log.
 */
export class LockHistory {
  readonly #steps: LockStep[] = [NO_STEP];
  readonly #forcedReleases: AuditEntry[] = [];
  readonly #proclaimed = new Map<string, ProclaimedValue>();

  /** Adds a command that was applied. */
  addCommand(command: LockCommand, session: number, bytes: Uint8Array, revision: number, logTimeMs: number): void {
    if (command.kind === "acquire") {
      if (resultCodec.decode(bytes).kind !== "claim") return;
      const requestKey = requestKeyOf(session, command.claim);
      // If a client repeats its request for a lock request, the value of the lock request does not change.
      this.#proclaimed.getOrInsert(requestKey, { value: command.value, revision });
    } else if (command.kind === "proclaim") {
      const result = resultCodec.decode(bytes);
      if (result.kind !== "proclaimed" || !result.proclaimed) return;
      this.#proclaimed.set(requestKeyOf(session, command.claim), { value: command.value, revision });
    } else if (command.kind === "force") {
      const result = resultCodec.decode(bytes);
      if (result.kind !== "forced" || result.claims.length === 0) return;
      const { lock, now, reason } = command;
      const forcedRequests = result.claims.map((lockRequest) => [lockRequest.session, lockRequest.token] as const);
      this.#forcedReleases.push({ revision, logTimeMs, lock, session, now, reason, taken: forcedRequests });
    }
  }

  /** Adds the state of the locks after a step. */
  addStep(revision: number, locks: readonly DescribedLock[]): void {
    const leaders = new Map<string, Leader>();
    for (const lock of locks) {
      const leader = this.#leaderOf(lock);
      if (leader !== null) leaders.set(lock.name, leader);
    }
    this.#steps.push({ revision, locks, leaders, forcedReleases: this.#forcedReleases.length });
  }

  /** Returns the answer to a query at a revision; null for queries that cannot be computed here. */
  answer(query: LockQuery, revision: number): LockAnswer | null {
    const step = this.#steps.findLast((each) => each.revision <= revision)!;
    switch (query.kind) {
      case "describe":
        return {
          kind: "describe",
          lock: step.locks.find(({ name }) => name === query.lock) ?? describeFreeLock(query.lock),
        };
      case "list": {
        const { prefix, after, limit } = query;
        const all = step.locks.filter(({ name }) => name > after && name.startsWith(prefix));
        return { kind: "list", locks: all.slice(0, limit), more: all.length > limit };
      }
      case "validate": {
        const occupants = step.locks.find(({ name }) => name === query.lock)?.occupants ?? [];
        return {
          kind: "validate",
          held: occupants.some(({ token, state }) => token === query.token && state !== "lost"),
        };
      }
      case "leader":
        return { kind: "leader", leader: step.leaders.get(query.lock) ?? null };
      case "audit":
        return {
          kind: "audit",
          entries: this.#forcedReleases.slice(Math.max(0, step.forcedReleases - AUDIT_MAX), step.forcedReleases),
        };
      case "claim":
        return null;
    }
  }

  /**
   * Returns the index of the first step, from index `from` on, after which `reported` was the
   * leader. Returns null if there is none.
   */
  findStepWithLeader(from: number, lock: string, reported: Leader | null): number | null {
    for (let at = from; at < this.#steps.length; at++) {
      if (isSame(this.#steps[at]!.leaders.get(lock) ?? null, reported)) return at;
    }
    return null;
  }

  /** Returns the holder that leads the election: the one with the lowest token. */
  #leaderOf({ occupants }: DescribedLock): Leader | null {
    let first: DescribedLock["occupants"][number] | null = null;
    for (const each of occupants) {
      if (each.state !== "lost" && (first === null || each.token < first.token)) first = each;
    }
    const proclaimed = first === null ? undefined : this.#proclaimed.get(requestKeyOf(first.session, first.claim));
    if (first === null || proclaimed === undefined) return null;
    const { session, token, state } = first;
    const endsAtMs = state === "revoked" ? first.endsAtMs : 0;
    return { session, token, value: proclaimed.value, valueRevision: proclaimed.revision, endsAtMs };
  }
}

function requestKeyOf(session: number, claim: number): string {
  return `${session} ${claim}`;
}

function describeFreeLock(name: string): DescribedLock {
  return { name, permitsMax: 0, occupants: [], occupantCount: 0, waiters: [], waiterCount: 0 };
}

function isSame(one: Leader | null, other: Leader | null): boolean {
  if (one === null || other === null) return one === other;
  return (
    one.session === other.session &&
    one.token === other.token &&
    one.valueRevision === other.valueRevision &&
    one.endsAtMs === other.endsAtMs &&
    one.value.length === other.value.length &&
    one.value.every((byte, index) => byte === other.value[index])
  );
}
