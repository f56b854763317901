import { QuorateError } from "@quorate/base";
import type {
  At,
  Image,
  LockKeeper,
  MachineDefinition,
  MachineContext,
  Restore,
  StateMachine,
  Watcher,
} from "@quorate/machine";

import { type LockRequest, isHeld, isLease, LEASE_REQUEST_NUMBER, type Want } from "./lock-request.ts";
import { LockRequestTable } from "./request-table.ts";
import {
  commandCodec,
  DEADLINES_SINCE,
  lockCommandVersions,
  type ForcedClaim,
  type LockCommand,
  type LockRefusal,
  type LockResult,
  resultCodec,
} from "./command.ts";
import { LockCounter, type LockCounts } from "./counts.ts";
import { collect, extendLease, findByKey, findLongestLeaseMs, loseLeases } from "./deadline.ts";
import { asLost, asRevoked } from "./delay.ts";
import { describeLock, listLocks } from "./describe.ts";
import { findLeader } from "./election.ts";
import { grantWaiting, isFree, isPaused } from "./grant.ts";
import { lockImage, lockRestore, type LockMachineState } from "./image.ts";
import { LOCK_LIMITS } from "./limits.ts";
import {
  answerCodec,
  type AuditEntry,
  eventCodec,
  type LockAnswer,
  type LockEvent,
  type LockQuery,
  type LockWatch,
  queryCodec,
  watchCodec,
} from "./query.ts";
import { findDelayEndMs, getRequestStatus } from "./status.ts";
import { Watches } from "./watches.ts";

/** Types of the lock machine's commands, results, queries and events. */
export interface LockShape {
  command: LockCommand;
  result: LockResult;
  query: LockQuery;
  answer: LockAnswer;
  watch: LockWatch;
  event: LockEvent;
}

/** Name of the lock machine in commands and images. */
export const LOCK_MACHINE = "lock";
/**
 * Version of the whole state machine: its commands, its behaviour and its image format.
 *
 * - 1: The first version.
 * - 2: `REQUESTS_MAX` limits the lock requests of all sessions.
 * - 3: The command `dequeue`.
 * - 4: Deadlines and leases.
 */
const LOCK_VERSION = 4;
/** The first version in which `REQUESTS_MAX` applies. */
const LIMITS_REQUESTS_SINCE = 2;

/**
 * The lock service as a replicated state machine.
 *
 * Invariants after every step:
 * 1. The lock requests that occupy a lock are compatible (`LockQueue`). This includes lost requests during
 *    their lock delay.
 * 2. The fencing token of a grant is the revision of its step. So it is greater than the token of
 *    every earlier grant that conflicts with it.
 * 3. Every request that can be granted has been granted (`grantWaiting`).
 * 4. No request of an ended session is granted.
 */
export const lockMachine: MachineDefinition<LockShape> = {
  name: LOCK_MACHINE,
  version: LOCK_VERSION,
  versionMin: 1,
  versionFor: (command) => lockCommandVersions.versionOf(command, "lock"),
  ignoresFullMemory: true,
  codecs: {
    command: commandCodec,
    result: resultCodec,
    query: queryCodec,
    answer: answerCodec,
    watch: watchCodec,
    event: eventCodec,
  },
  create: (context) => new LockMachine(context, { requests: [], audit: [] }),
  restore: (context, version) => restoreMachine(context, version),
  lockKeeper: (machine): LockKeeper => {
    if (!(machine instanceof LockMachine))
      throw new TypeError("the lock machine was given a machine that it did not make");
    return machine;
  },
};

/** Returns a `lockMachine` that also counts contention in `counts`. */
export function countingLockMachine(counts: LockCounts): MachineDefinition<LockShape> {
  return {
    ...lockMachine,
    create: (context) => new LockMachine(context, { requests: [], audit: [] }, counts),
    restore: (context, version) => restoreMachine(context, version, counts),
  };
}

/** Returns the number of locks that are not free, without a scan. `machine` must be an instance of `lockMachine`. */
export function countLocksOf(machine: object): number {
  return (machine as LockMachine).lockCount;
}

function restoreMachine(context: MachineContext, version: number, counts?: LockCounts): Restore<LockMachine> {
  if (version > LOCK_VERSION || version < 1) {
    throw new QuorateError(
      "LOG_NEWER",
      `The image of the locks has version ${version}; this program reads up to ${LOCK_VERSION}. Start a newer program on this node.`,
      { outcome: "not-applied", detail: { version, known: LOCK_VERSION } },
    );
  }
  return lockRestore((state) => new LockMachine(context, state, counts));
}

type Acquire = Extract<LockCommand, { kind: "acquire" }>;

class LockMachine implements StateMachine<LockShape>, LockKeeper {
  readonly #context: MachineContext;
  readonly #table: LockRequestTable;
  readonly #audit: AuditEntry[];
  readonly #watches: Watches;
  readonly #imageRevision: number | undefined;

  constructor(context: MachineContext, state: LockMachineState, counts?: LockCounts) {
    this.#context = context;
    this.#watches = new Watches(() => this.#table);
    this.#table = new LockRequestTable((request) => this.#watches.wakeWatchersOf(request));
    for (const request of state.requests) this.#table.add(request);
    if (counts !== undefined) this.#table.counter = new LockCounter(counts);
    this.#audit = [...state.audit];
    this.#imageRevision = state.revision;
  }

  get lockCount(): number {
    return this.#table.locks.size;
  }

  /** Sessions outlive a full disk, so a refused release would leave its lock held. */
  freesSpace({ kind }: LockCommand): boolean {
    return kind !== "acquire" && kind !== "proclaim";
  }

  apply(command: LockCommand, at: At): LockResult {
    switch (command.kind) {
      case "acquire":
        return this.#acquire(command, at);
      case "collect": {
        const request = this.#table.find(at.session, command.claim);
        return request === null ? this.#requestResult(at.session, command.claim) : collect(this.#table, request, at);
      }
      case "extend":
        return extendLease(this.#table, command.lease, command.ttlMs, at);
      case "release-lease": {
        const request = findByKey(this.#table, command.lease);
        if (request !== null) this.#releaseRequest(request, at);
        return { kind: "released", released: request !== null };
      }
      case "cancel": {
        const request = this.#table.find(at.session, command.claim);
        if (request === null) return { kind: "cancelled", was: "none" };
        this.#releaseRequest(request, at);
        return { kind: "cancelled", was: request.state === "queued" ? "queued" : "held" };
      }
      case "release": {
        const request = this.#findHeldRequest(at.session, command.claim, command.token);
        if (request !== null) this.#releaseRequest(request, at);
        return { kind: "released", released: request !== null };
      }
      case "confirm":
        return this.#confirm(command.claims, at);
      case "dequeue":
        this.#dequeue(command.claims, at);
        return this.#confirm(command.claims, at);
      case "force":
        return this.#forceRelease(command, at);
      case "proclaim": {
        const request = this.#findHeldRequest(at.session, command.claim, command.token);
        if (request !== null) this.#table.replace({ ...request, value: command.value, valueRevision: at.revision });
        return { kind: "proclaimed", proclaimed: request !== null };
      }
    }
  }

  dueMs(): number {
    return Math.min(this.#table.endTimes.dueMs(), this.#context.locksFromMs || Infinity);
  }

  advance(at: At): void {
    const changedLocks = (this.#context.locksFromMs || Infinity) <= at.logTimeMs ? [...this.#table.locks.keys()] : [];
    for (const sequence of this.#table.endTimes.findEnded(at.logTimeMs)) {
      const request = this.#table.getRequest(sequence);
      if (request.state === "held") this.#table.counter?.countLoss(request, "expired", at);
      if (request.state === "lost") this.#removeRequest(request, changedLocks);
      else this.#loseRequest(request, at, changedLocks);
    }
    grantWaiting(this.#table, changedLocks, this.#context, at);
  }

  sessionEnded(session: number, at: At): void {
    const changedLocks: string[] = [];
    for (const request of this.#table.listRequests(session)) {
      this.#countSessionEnd(request, at);
      // If several sessions end in one step, this method is called for each of them. If
      // `sessionLives` still returned true for this session during an earlier call, that call may
      // have granted this lock request in the same step. No client has seen that grant. So the request needs
      // no lock delay, and the next holder may get the same token.
      if (isHeld(request) && request.token !== at.revision) this.#loseRequest(request, at, changedLocks);
      else this.#removeRequest(request, changedLocks);
    }
    grantWaiting(this.#table, changedLocks, this.#context, at);
  }

  /** The lost entries may also have extended a lease. */
  entriesLost(at: At): void {
    loseLeases(this.#table, ({ sessionTtlMs }) => at.logTimeMs + sessionTtlMs);
  }

  findLongestLeaseMs(): number {
    return findLongestLeaseMs(this.#table);
  }

  noteRestored(revision: number): void {
    if (this.#imageRevision !== undefined && this.#imageRevision !== revision)
      loseLeases(this.#table, ({ endsAtMs }) => endsAtMs);
  }

  query(query: LockQuery): LockAnswer {
    const table = this.#table;
    switch (query.kind) {
      case "describe":
        return { kind: "describe", lock: describeLock(table, query.lock) };
      case "list":
        return { kind: "list", ...listLocks(table, query.prefix, query.after, query.limit) };
      case "validate":
        return { kind: "validate", held: this.holdsLock(query.lock, query.token) };
      case "claim":
        return { kind: "claim", status: getRequestStatus(table, query.session, query.claim) };
      case "leader":
        return { kind: "leader", leader: findLeader(table, query.lock) };
      case "audit":
        return { kind: "audit", entries: [...this.#audit] };
    }
  }

  watch(request: LockWatch, wake: () => void): Watcher<LockEvent> {
    return this.#watches.open(request, wake);
  }

  image(): Image {
    const revision = this.#table.leasedNameCount > 0 ? this.#context.position?.revision : undefined;
    return lockImage({ requests: [...this.#table.requests.values()], audit: [...this.#audit], revision });
  }

  /**
   * Whether a lock request holds `lock` under `token`. Also true for a revoked request: after a forced
   * release, the holder may still rely on the lock for some time, and nobody else gets it.
   */
  holdsLock(lock: string, token: number): boolean {
    return this.#table.locks.get(lock)?.isHeldUnder(token) ?? false;
  }

  #acquire(command: Acquire, at: At): LockResult {
    const table = this.#table;
    const { claim: id, wants, wait, delayMs, sessionTtlMs, value, deadline } = command;
    const existing = table.find(at.session, id);
    if (existing !== null && hasTermsOf(existing, command)) return collect(table, existing, at);
    if (existing !== null || (id === LEASE_REQUEST_NUMBER && at.version >= DEADLINES_SINCE))
      return { kind: "refused", reason: "claim-in-use" };
    const first = deadline === undefined ? null : table.findBySecret(deadline.secret);
    if (first !== null) return this.#repeat(first, command, at);
    const reason = this.#findSessionRefusal(at) ?? this.#findRefusal(command, at);
    if (reason !== null) return { kind: "refused", reason };

    const mustWait = isPaused(this.#context, wants, at);
    if (mustWait && !wait) return { kind: "busy", delayedUntilMs: this.#context.locksFromMs! };
    const isGrantable = !mustWait && isFree(table, wants);
    if (!isGrantable && !wait) {
      table.counter?.countBusyTry(wants, at);
      return { kind: "busy", delayedUntilMs: findDelayEndMs(table, wants, Infinity) };
    }
    if (
      !isGrantable &&
      wants.some(({ lock }) => (table.locks.get(lock)?.waiting.size ?? 0) >= LOCK_LIMITS.waiters.value)
    ) {
      return { kind: "refused", reason: "waiters-max" };
    }
    table.add({
      sequence: at.revision,
      session: at.session,
      id,
      wants,
      state: isGrantable ? "held" : "queued",
      token: isGrantable ? at.revision : 0,
      delayMs,
      sessionTtlMs,
      value,
      valueRevision: at.revision,
      queuedAtMs: at.logTimeMs,
      grantedAtMs: isGrantable ? at.logTimeMs : 0,
      endsAtMs: 0,
      deadline,
    });
    return collect(table, table.getRequest(at.revision), at);
  }

  /**
   * A repeated `acquire` for a lease gets the lock request of the first one, with its place in the queue (lock rule
   * 10).
   */
  #repeat(first: LockRequest, command: Acquire, at: At): LockResult {
    const table = this.#table;
    if (!hasTermsOf(first, command) || first.delayMs !== command.delayMs)
      return { kind: "refused", reason: "secret-in-use" };
    if (!isLease(first)) {
      if (first.state === "queued" && !command.wait) return { kind: "busy", delayedUntilMs: 0 };
      const reason = this.#findSessionRefusal(at);
      if (reason !== null) return { kind: "refused", reason };
      table.replace({ ...first, session: at.session, id: command.claim, sessionTtlMs: command.sessionTtlMs });
    }
    return collect(table, table.getRequest(first.sequence), at);
  }

  #confirm(ids: readonly number[], { session }: At): LockResult {
    // A client may name one lock request many times, and a lock may have many holders. So find each status
    // only once.
    const statuses = new Map([...new Set(ids)].map((id) => [id, getRequestStatus(this.#table, session, id)]));
    return { kind: "confirmed", session, statuses: ids.map((id) => statuses.get(id)!) };
  }

  #dequeue(ids: readonly number[], at: At): void {
    const changedLocks: string[] = [];
    for (const id of ids) {
      const request = this.#table.find(at.session, id);
      if (request?.state !== "queued") continue;
      this.#table.counter?.countWait(request, "abandoned", at);
      this.#removeRequest(request, changedLocks);
    }
    grantWaiting(this.#table, changedLocks, this.#context, at);
  }

  #findSessionRefusal(at: At): LockRefusal | null {
    if (at.session === 0 || !this.#context.sessionLives(at.session)) return "no-session";
    return this.#table.countRequests(at.session) >= LOCK_LIMITS.requestsPerSession.value
      ? "claims-per-session-max"
      : null;
  }

  #findRefusal({ wants, deadline }: Acquire, at: At): LockRefusal | null {
    const table = this.#table;
    if (deadline?.secret && table.leasedNameCount + wants.length > LOCK_LIMITS.leases.value) return "leases-max";
    if (at.version >= LIMITS_REQUESTS_SINCE && table.requests.size >= LOCK_LIMITS.requests.value) return "locks-max";
    let lockCount = table.locks.size;
    for (const want of wants) {
      const lock = table.locks.get(want.lock);
      if (lock === undefined) lockCount += 1;
      else if (!lock.hasSameSemaphoreSize(want)) return "permits-differ";
    }
    return lockCount > LOCK_LIMITS.locks.value ? "locks-max" : null;
  }

  #forceRelease(command: Extract<LockCommand, { kind: "force" }>, at: At): LockResult {
    const { lock, token, now, reason } = command;
    const requests: ForcedClaim[] = [];
    const forcedRequests: (readonly [number, number])[] = [];
    const changedLocks: string[] = [];
    for (const sequence of [...(this.#table.locks.get(lock)?.occupants ?? [])].sort((a, b) => a - b)) {
      const request = this.#table.getRequest(sequence);
      if (request.state === "lost" ? !now || token !== 0 : token !== 0 && request.token !== token) continue;
      if (requests.length === LOCK_LIMITS.forced.value) break;
      if (request.state === "held") this.#table.counter?.countLoss(request, "forced", at);
      const revoked = request.state === "held" ? asRevoked(request, at.logTimeMs) : request;
      if (now) this.#removeRequest(request, changedLocks);
      else if (revoked !== request) this.#table.replace(revoked);
      requests.push({
        session: request.session,
        claim: request.id,
        token: request.token,
        endsAtMs: now ? 0 : revoked.endsAtMs,
      });
      forcedRequests.push([request.session, request.token]);
    }
    if (forcedRequests.length > 0) {
      this.#audit.push({
        revision: at.revision,
        logTimeMs: at.logTimeMs,
        lock,
        session: at.session,
        now,
        reason,
        taken: forcedRequests,
      });
      if (this.#audit.length > LOCK_LIMITS.audit.value) this.#audit.shift();
    }
    grantWaiting(this.#table, changedLocks, this.#context, at);
    return { kind: "forced", claims: requests };
  }

  /** A revoked lock request was already counted as forced. */
  #countSessionEnd(request: LockRequest, at: At): void {
    const { counter } = this.#table;
    const hasExpired = at.revision === this.#context.expiryRevision;
    if (request.state === "queued") counter?.countWait(request, "abandoned", at);
    else if (request.state === "held") counter?.countLoss(request, hasExpired ? "expired" : "closed", at);
  }

  #requestResult(session: number, id: number): LockResult {
    return { kind: "claim", session, status: getRequestStatus(this.#table, session, id) };
  }

  #findHeldRequest(session: number, id: number, token: number): LockRequest | null {
    const request = this.#table.find(session, id);
    return request !== null && isHeld(request) && request.token === token ? request : null;
  }

  #releaseRequest(request: LockRequest, at: At): void {
    if (request.state === "queued") this.#table.counter?.countWait(request, "abandoned", at);
    const changedLocks: string[] = [];
    this.#removeRequest(request, changedLocks);
    grantWaiting(this.#table, changedLocks, this.#context, at);
  }

  /** Removes a lock request without a lock delay. */
  #removeRequest(request: LockRequest, changedLocks: string[]): void {
    this.#table.remove(request);
    for (const want of request.wants) changedLocks.push(want.lock);
  }

  /**
   * Ends a held lock request whose owner did not release it. Starts the lock delay of the request, or
   * removes the request if it has no lock delay.
   */
  #loseRequest(request: LockRequest, at: At, changedLocks: string[]): void {
    const lostRequest = asLost(request, at.logTimeMs);
    if (lostRequest === null) this.#removeRequest(request, changedLocks);
    else this.#table.replace(lostRequest);
  }
}

function hasTermsOf(request: LockRequest, { wants, deadline }: Acquire): boolean {
  const hasSameDeadline = request.deadline?.ttlMs === deadline?.ttlMs && request.deadline?.secret === deadline?.secret;
  return hasSameDeadline && areSameWants(request.wants, wants);
}

function areSameWants(a: readonly Want[], b: readonly Want[]): boolean {
  return (
    a.length === b.length &&
    a.every((want, index) => {
      const other = b[index]!;
      return (
        want.lock === other.lock &&
        want.mode === other.mode &&
        want.permits === other.permits &&
        want.permitsMax === other.permitsMax
      );
    })
  );
}
