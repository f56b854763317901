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

import { type Claim, isHeld, isLease, LEASE_CLAIM, type Want } from "./claim.ts";
import { ClaimTable } from "./claim-table.ts";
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
import { findDelayEndMs, getClaimStatus } from "./status.ts";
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
 * - 2: `CLAIMS_MAX` limits the claims of all sessions.
 * - 3: The command `dequeue`.
 * - 4: Deadlines and leases.
 */
const LOCK_VERSION = 4;
/** The first version in which `CLAIMS_MAX` applies. */
const LIMITS_CLAIMS_SINCE = 2;

/**
 * The lock service as a replicated state machine.
 *
 * Invariants after every step:
 * 1. The claims that occupy a lock are compatible (`LockQueue`). This includes lost claims during
 *    their lock delay.
 * 2. The fencing token of a grant is the revision of its step. So it is greater than the token of
 *    every earlier grant that conflicts with it.
 * 3. Every claim that can be granted has been granted (`grantWaiting`).
 * 4. No claim of an ended session is granted.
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
  create: (context) => new LockMachine(context, { claims: [], audit: [] }),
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
    create: (context) => new LockMachine(context, { claims: [], audit: [] }, counts),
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
      "not-applied",
      `The image of the locks has version ${version}; this program reads up to ${LOCK_VERSION}. Start a newer program on this node.`,
      { version, known: LOCK_VERSION },
    );
  }
  return lockRestore((state) => new LockMachine(context, state, counts));
}

type Acquire = Extract<LockCommand, { kind: "acquire" }>;

class LockMachine implements StateMachine<LockShape>, LockKeeper {
  readonly #context: MachineContext;
  readonly #table: ClaimTable;
  readonly #audit: AuditEntry[];
  readonly #watches: Watches;
  readonly #imageRevision: number | undefined;

  constructor(context: MachineContext, state: LockMachineState, counts?: LockCounts) {
    this.#context = context;
    this.#watches = new Watches(() => this.#table);
    this.#table = new ClaimTable((claim) => this.#watches.wakeWatchersOf(claim));
    for (const claim of state.claims) this.#table.add(claim);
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
        const claim = this.#table.find(at.session, command.claim);
        return claim === null ? this.#claimResult(at.session, command.claim) : collect(this.#table, claim, at);
      }
      case "extend":
        return extendLease(this.#table, command.lease, command.ttlMs, at);
      case "release-lease": {
        const claim = findByKey(this.#table, command.lease);
        if (claim !== null) this.#releaseClaim(claim, at);
        return { kind: "released", released: claim !== null };
      }
      case "cancel": {
        const claim = this.#table.find(at.session, command.claim);
        if (claim === null) return { kind: "cancelled", was: "none" };
        this.#releaseClaim(claim, at);
        return { kind: "cancelled", was: claim.state === "queued" ? "queued" : "held" };
      }
      case "release": {
        const claim = this.#findHeldClaim(at.session, command.claim, command.token);
        if (claim !== null) this.#releaseClaim(claim, at);
        return { kind: "released", released: claim !== null };
      }
      case "confirm":
        return this.#confirm(command.claims, at);
      case "dequeue":
        this.#dequeue(command.claims, at);
        return this.#confirm(command.claims, at);
      case "force":
        return this.#forceRelease(command, at);
      case "proclaim": {
        const claim = this.#findHeldClaim(at.session, command.claim, command.token);
        if (claim !== null) this.#table.replace({ ...claim, value: command.value, valueRevision: at.revision });
        return { kind: "proclaimed", proclaimed: claim !== null };
      }
    }
  }

  dueMs(): number {
    return Math.min(this.#table.endTimes.dueMs(), this.#context.locksFromMs || Infinity);
  }

  advance(at: At): void {
    const changedLocks = (this.#context.locksFromMs || Infinity) <= at.logTimeMs ? [...this.#table.locks.keys()] : [];
    for (const sequence of this.#table.endTimes.findEnded(at.logTimeMs)) {
      const claim = this.#table.getClaim(sequence);
      if (claim.state === "held") this.#table.counter?.countLoss(claim, "expired", at);
      if (claim.state === "lost") this.#removeClaim(claim, changedLocks);
      else this.#loseClaim(claim, at, changedLocks);
    }
    grantWaiting(this.#table, changedLocks, this.#context, at);
  }

  sessionEnded(session: number, at: At): void {
    const changedLocks: string[] = [];
    for (const claim of this.#table.listClaims(session)) {
      this.#countSessionEnd(claim, at);
      // If several sessions end in one step, this method is called for each of them. If
      // `sessionLives` still returned true for this session during an earlier call, that call may
      // have granted this claim in the same step. No client has seen that grant. So the claim needs
      // no lock delay, and the next holder may get the same token.
      if (isHeld(claim) && claim.token !== at.revision) this.#loseClaim(claim, at, changedLocks);
      else this.#removeClaim(claim, changedLocks);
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
        return { kind: "claim", status: getClaimStatus(table, query.session, query.claim) };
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
    return lockImage({ claims: [...this.#table.claims.values()], audit: [...this.#audit], revision });
  }

  /**
   * Whether a claim holds `lock` under `token`. Also true for a revoked claim: after a forced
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
    if (existing !== null || (id === LEASE_CLAIM && at.version >= DEADLINES_SINCE))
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
    return collect(table, table.getClaim(at.revision), at);
  }

  /** The repeated request for a lease gets the claim of the first one, with its place in the queue (lock rule 10). */
  #repeat(first: Claim, command: Acquire, at: At): LockResult {
    const table = this.#table;
    if (!hasTermsOf(first, command) || first.delayMs !== command.delayMs)
      return { kind: "refused", reason: "secret-in-use" };
    if (!isLease(first)) {
      if (first.state === "queued" && !command.wait) return { kind: "busy", delayedUntilMs: 0 };
      const reason = this.#findSessionRefusal(at);
      if (reason !== null) return { kind: "refused", reason };
      table.replace({ ...first, session: at.session, id: command.claim, sessionTtlMs: command.sessionTtlMs });
    }
    return collect(table, table.getClaim(first.sequence), at);
  }

  #confirm(ids: readonly number[], { session }: At): LockResult {
    // A client may name one claim many times, and a lock may have many holders. So find each status
    // only once.
    const statuses = new Map([...new Set(ids)].map((id) => [id, getClaimStatus(this.#table, session, id)]));
    return { kind: "confirmed", session, statuses: ids.map((id) => statuses.get(id)!) };
  }

  #dequeue(ids: readonly number[], at: At): void {
    const changedLocks: string[] = [];
    for (const id of ids) {
      const claim = this.#table.find(at.session, id);
      if (claim?.state !== "queued") continue;
      this.#table.counter?.countWait(claim, "abandoned", at);
      this.#removeClaim(claim, changedLocks);
    }
    grantWaiting(this.#table, changedLocks, this.#context, at);
  }

  #findSessionRefusal(at: At): LockRefusal | null {
    if (at.session === 0 || !this.#context.sessionLives(at.session)) return "no-session";
    return this.#table.countClaims(at.session) >= LOCK_LIMITS.claimsPerSession.value ? "claims-per-session-max" : null;
  }

  #findRefusal({ wants, deadline }: Acquire, at: At): LockRefusal | null {
    const table = this.#table;
    if (deadline?.secret && table.leasedNameCount + wants.length > LOCK_LIMITS.leases.value) return "leases-max";
    if (at.version >= LIMITS_CLAIMS_SINCE && table.claims.size >= LOCK_LIMITS.claims.value) return "locks-max";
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
    const claims: ForcedClaim[] = [];
    const forcedClaims: (readonly [number, number])[] = [];
    const changedLocks: string[] = [];
    for (const sequence of [...(this.#table.locks.get(lock)?.occupants ?? [])].sort((a, b) => a - b)) {
      const claim = this.#table.getClaim(sequence);
      if (claim.state === "lost" ? !now || token !== 0 : token !== 0 && claim.token !== token) continue;
      if (claims.length === LOCK_LIMITS.forced.value) break;
      if (claim.state === "held") this.#table.counter?.countLoss(claim, "forced", at);
      const revoked = claim.state === "held" ? asRevoked(claim, at.logTimeMs) : claim;
      if (now) this.#removeClaim(claim, changedLocks);
      else if (revoked !== claim) this.#table.replace(revoked);
      claims.push({
        session: claim.session,
        claim: claim.id,
        token: claim.token,
        endsAtMs: now ? 0 : revoked.endsAtMs,
      });
      forcedClaims.push([claim.session, claim.token]);
    }
    if (forcedClaims.length > 0) {
      this.#audit.push({
        revision: at.revision,
        logTimeMs: at.logTimeMs,
        lock,
        session: at.session,
        now,
        reason,
        taken: forcedClaims,
      });
      if (this.#audit.length > LOCK_LIMITS.audit.value) this.#audit.shift();
    }
    grantWaiting(this.#table, changedLocks, this.#context, at);
    return { kind: "forced", claims };
  }

  /** A revoked claim was already counted as forced. */
  #countSessionEnd(claim: Claim, at: At): void {
    const { counter } = this.#table;
    const hasExpired = at.revision === this.#context.expiryRevision;
    if (claim.state === "queued") counter?.countWait(claim, "abandoned", at);
    else if (claim.state === "held") counter?.countLoss(claim, hasExpired ? "expired" : "closed", at);
  }

  #claimResult(session: number, id: number): LockResult {
    return { kind: "claim", session, status: getClaimStatus(this.#table, session, id) };
  }

  #findHeldClaim(session: number, id: number, token: number): Claim | null {
    const claim = this.#table.find(session, id);
    return claim !== null && isHeld(claim) && claim.token === token ? claim : null;
  }

  #releaseClaim(claim: Claim, at: At): void {
    if (claim.state === "queued") this.#table.counter?.countWait(claim, "abandoned", at);
    const changedLocks: string[] = [];
    this.#removeClaim(claim, changedLocks);
    grantWaiting(this.#table, changedLocks, this.#context, at);
  }

  /** Removes a claim without a lock delay. */
  #removeClaim(claim: Claim, changedLocks: string[]): void {
    this.#table.remove(claim);
    for (const want of claim.wants) changedLocks.push(want.lock);
  }

  /**
   * Ends a held claim whose owner did not release it. Starts the lock delay of the claim, or
   * removes the claim if it has no lock delay.
   */
  #loseClaim(claim: Claim, at: At, changedLocks: string[]): void {
    const lostClaim = asLost(claim, at.logTimeMs);
    if (lostClaim === null) this.#removeClaim(claim, changedLocks);
    else this.#table.replace(lostClaim);
  }
}

function hasTermsOf(claim: Claim, { wants, deadline }: Acquire): boolean {
  const hasSameDeadline = claim.deadline?.ttlMs === deadline?.ttlMs && claim.deadline?.secret === deadline?.secret;
  return hasSameDeadline && areSameWants(claim.wants, wants);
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
