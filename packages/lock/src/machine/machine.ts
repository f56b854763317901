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
import { asRepeatable, isMadeBy, withCopy, withoutCopies } from "./copies.ts";
import { LockCounter, type LockCounts } from "./counts.ts";
import { collect, ENDED, extendLease, findByKey, findLongestLeaseMs, isForLocks, loseLeases } from "./deadline.ts";
import { asLost, asRevoked } from "./delay.ts";
import { describeLock, listLocks } from "./describe.ts";
import { findLeader } from "./election.ts";
import { EndedRequests } from "./ended-requests.ts";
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
 * - 5: Requesters: the copies of a request wait side by side, and its end leaves a tombstone.
 */
const LOCK_VERSION = 5;
/** The first version in which `REQUESTS_MAX` applies. */
const LIMITS_REQUESTS_SINCE = 2;
const NO_LOCKS: LockMachineState = { requests: [], audit: [], ended: [] };

/**
 * The lock service as a replicated state machine.
 *
 * Invariants after every step:
 * 1. The lock requests that occupy a lock are compatible (`LockQueue`). This includes lost requests during
 *    their lock delay.
 * 2. The fencing token of a grant is the revision of its step. So it is greater than the token of
 *    every earlier grant that conflicts with it.
 * 3. Every request that can be granted has been granted (`grantWaiting`).
 * 4. No request is granted whose sessions have all ended.
 * 5. No lock request is created with the secret of a tombstone.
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
  create: (context) => new LockMachine(context, NO_LOCKS),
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
    create: (context) => new LockMachine(context, NO_LOCKS, counts),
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
  readonly #ended: EndedRequests;
  readonly #watches: Watches;
  readonly #imageRevision: number | undefined;

  constructor(context: MachineContext, state: LockMachineState, counts?: LockCounts) {
    this.#context = context;
    this.#watches = new Watches(() => this.#table);
    this.#table = new LockRequestTable((request) => this.#watches.wakeWatchersOf(request));
    for (const request of state.requests) this.#table.add(request);
    if (counts !== undefined) this.#table.counter = new LockCounter(counts);
    this.#audit = [...state.audit];
    this.#ended = new EndedRequests(state.ended);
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
        return request === null
          ? this.#requestResult(at.session, command.claim)
          : collect(this.#table, request, command.claim, at);
      }
      case "extend":
        return extendLease(this.#table, command.lease, command.ttlMs, at);
      case "release-lease": {
        const request = findByKey(this.#table, command.lease);
        if (request === null) return { kind: "released", released: false };
        this.#noteEnd(request, at.logTimeMs);
        this.#releaseRequest(request, at);
        return { kind: "released", released: true };
      }
      case "withdraw":
        return this.#withdraw(command, at);
      case "cancel": {
        const request = this.#table.findByCopy(at.session, command.claim);
        if (request === null) return { kind: "cancelled", was: "none" };
        if (!this.#outlivesCopy(request, command.claim, at)) this.#releaseRequest(request, at);
        return { kind: "cancelled", was: request.state === "queued" ? "queued" : "held" };
      }
      case "release": {
        const request = this.#findHeldRequest(at.session, command.claim, command.token);
        if (request !== null && !this.#outlivesCopy(request, command.claim, at)) this.#releaseRequest(request, at);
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
      if (isHeld(request)) this.#noteEnd(request, at.logTimeMs);
      if (request.state === "lost") this.#removeRequest(request, changedLocks);
      else this.#loseRequest(request, at, changedLocks);
    }
    grantWaiting(this.#table, changedLocks, this.#context, at);
  }

  sessionEnded(session: number, at: At): void {
    const changedLocks: string[] = [];
    for (const request of this.#table.listRequests(session)) {
      const rest = withoutCopies(request, (copy) => copy.session === session && !copy.isRecipient);
      if (rest !== null) {
        this.#table.replace(rest);
        continue;
      }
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
    const leases = loseLeases(this.#table, ({ sessionTtlMs }) => at.logTimeMs + sessionTtlMs);
    for (const lease of leases) this.#noteEnd(lease, at.logTimeMs);
  }

  findLongestLeaseMs(): number {
    return findLongestLeaseMs(this.#table);
  }

  noteRestored(revision: number, logTimeMs: number): void {
    const isRestored = this.#imageRevision !== undefined && this.#imageRevision !== revision;
    if (!isRestored) return;
    const leases = loseLeases(this.#table, ({ endsAtMs }) => endsAtMs);
    for (const lease of leases) this.#noteEnd(lease, logTimeMs);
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
    const requests = [...this.#table.requests.values()];
    return lockImage({ requests, audit: [...this.#audit], ended: this.#ended.listPages(), revision });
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
    const { claim: id, wants, wait, delayMs, sessionTtlMs, value, deadline, requester } = command;
    const existing = table.findByCopy(at.session, id);
    if (existing !== null && hasTermsOf(existing, command)) return collect(table, existing, id, at);
    if (existing !== null || (id === LEASE_REQUEST_NUMBER && at.version >= DEADLINES_SINCE))
      return { kind: "refused", reason: "claim-in-use" };
    const first = deadline === undefined ? null : table.findBySecret(deadline.secret);
    if (first !== null) return this.#repeat(first, command, at);
    if (deadline !== undefined && this.#ended.has(deadline.secret)) return ENDED;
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
    const request: LockRequest = {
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
    };
    table.add(requester === undefined ? request : asRepeatable(request, requester));
    return collect(table, table.getRequest(at.revision), id, at);
  }

  /** A repeated `acquire` for a lease shares the lock request of the first one, and its place in the queue (lock rule 10). */
  #repeat(first: LockRequest, command: Acquire, at: At): LockResult {
    const table = this.#table;
    const { claim: id, requester } = command;
    const isSameCaller = requester === undefined || isMadeBy(first, requester, command.value);
    if (!hasTermsOf(first, command) || first.delayMs !== command.delayMs || !isSameCaller)
      return { kind: "refused", reason: "secret-in-use" };
    if (first.state === "queued" && !command.wait) return { kind: "busy", delayedUntilMs: 0 };
    const request = requester === undefined ? first : asRepeatable(first, requester);
    const isListed = request.repetitions !== undefined;
    if (isListed || !isLease(request)) {
      const reason = this.#findSessionRefusal(at);
      if (reason !== null) return { kind: "refused", reason };
      const takenOver = { ...request, session: at.session, id, sessionTtlMs: command.sessionTtlMs };
      table.replace(isListed ? withCopy(request, at.session, id) : takenOver);
    }
    return collect(table, table.getRequest(first.sequence), id, at);
  }

  #withdraw({ secret, locks, value, requester }: Extract<LockCommand, { kind: "withdraw" }>, at: At): LockResult {
    const request = this.#table.findBySecret(secret);
    if (request !== null && !(isForLocks(request, locks) && isMadeBy(request, requester, value)))
      return { kind: "refused", reason: "secret-in-use" };
    this.#ended.add(secret, at.logTimeMs);
    if (request !== null) this.#releaseRequest(request, at);
    return { kind: "released", released: request !== null };
  }

  /** Leaves a tombstone, if further copies of this request may come. */
  #noteEnd({ deadline, repetitions }: LockRequest, logTimeMs: number): void {
    if (repetitions !== undefined) this.#ended.add(deadline!.secret, logTimeMs);
  }

  /** Removes the sender's copy, and returns true, if other copies keep the lock request alive. */
  #outlivesCopy(request: LockRequest, id: number, { session }: At): boolean {
    const rest = withoutCopies(request, (copy) => copy.session === session && copy.id === id);
    if (rest !== null) this.#table.replace(rest);
    return rest !== null;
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
      if (request?.state !== "queued" || this.#outlivesCopy(request, id, at)) continue;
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
      if (isHeld(request)) this.#noteEnd(request, at.logTimeMs);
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
