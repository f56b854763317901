/**
 * The locks as one list of lock requests in the order of their arrival, which is searched from the front after each
 * step.
 */

import { isDeepStrictEqual } from "node:util";
import { LEASE_REQUEST_NUMBER, type Requester } from "@quorate/lock";

export const SESSION_TTL_MS = 1_500;
export const COPIES_MAX = 16;

export interface Step {
  readonly revision: number;
  readonly logTimeMs: number;
}

/** What a caller has asked for. */
export interface Wish {
  readonly names: readonly string[];
  readonly mode: "exclusive" | "shared" | "permits";
  readonly permits: number;
  readonly permitsMax: number;
  readonly delayMs: number;
  readonly sessionTtlMs: number;
  readonly value: string;
  /** Only a request for a lease has it. */
  readonly ttlMs?: number;
  readonly deadline?: { readonly ttlMs: number; readonly secret: string };
  /** Rules 12 to 14 apply only with it. */
  readonly requester?: Requester;
}

/** One `acquire`. */
export interface Copy {
  readonly session: number;
  readonly claim: number;
  readonly isRecipient?: true;
}

export interface Withdrawal {
  readonly secret: string;
  readonly locks: readonly string[];
  readonly value: string;
  readonly requester: Requester;
}

export interface LeaseKey {
  readonly sequence: number;
  readonly secret: string;
  readonly locks: readonly string[];
}

export interface LockRequest extends Wish {
  /** The revision that has created it. */
  readonly sequence: number;
  readonly isLease?: true;
  /** Oldest first. Without a requester, a lock request has one copy, and a lease has none. */
  readonly copies: readonly Copy[];
  /** Somebody who is not among `copies` may have the lease, so nobody can give it back. */
  readonly hasUnknownHolder?: true;
  /** Queries show these two. Unless it is a lease, they are those of the newest copy. */
  readonly session: number;
  readonly claim: number;
  readonly state: "queued" | "held" | "revoked" | "lost";
  readonly token: number;
  readonly valueRevision: number;
  readonly queuedAtMs: number;
  readonly grantedAtMs: number;
  readonly endsAtMs: number;
}

export type LockRequests = readonly LockRequest[];

export type Outcome =
  | "made"
  | "busy"
  | "ended"
  | "permits-differ"
  | "secret-in-use"
  | `${"waiters" | "claims-per-session" | "locks" | "leases"}-max`;

/** The locks and lock requests of the cluster itself, which count towards the limits. */
export interface Foreign {
  readonly locks: number;
  readonly lockRequests: number;
}

const DEFAULT_LIMITS = {
  locksMax: 100_000,
  waitersMax: 10_000,
  requestsPerSessionMax: 10_000,
  requestsMax: 200_000,
  leasesMax: 50_000,
  auditMax: 256,
  describedMax: 16,
  forcedMax: 100,
};
export type Limits = typeof DEFAULT_LIMITS;

export function limitsOf(low: Readonly<Record<string, number>>): Limits {
  const entries = Object.entries(DEFAULT_LIMITS).map(([name, normal]) => [name, low[`locks.${name}`] ?? normal]);
  return Object.fromEntries(entries);
}

export const DESCRIBED_VALUE_LENGTH = 256;
const UNSHOWN = [
  "names",
  "permitsMax",
  "delayMs",
  "valueRevision",
  "sequence",
  "ttlMs",
  "deadline",
  "requester",
  "copies",
  "hasUnknownHolder",
];

export function wishOf(names: readonly string[], options, owner: string): Wish {
  const { mode, shared = mode === "shared", permits, delayMs = 1_000, value = owner, ttlMs } = options;
  return {
    names: names.toSorted(),
    mode: permits ? "permits" : shared ? "shared" : "exclusive",
    permits: permits?.take ?? 0,
    permitsMax: permits?.of ?? 0,
    delayMs,
    sessionTtlMs: SESSION_TTL_MS,
    value,
    ttlMs,
  };
}

const hasSecret = ({ deadline, state }: LockRequest): boolean => Boolean(deadline?.secret) && state !== "lost";
export const findBySecret = (lockRequests: LockRequests, secret?: string) =>
  lockRequests.find((lockRequest) => hasSecret(lockRequest) && lockRequest.deadline!.secret === secret);
const termsOf = ({ names, mode, permits, permitsMax, delayMs, deadline }: Wish) =>
  JSON.stringify([names, mode, permits, permitsMax, delayMs, deadline]);

/** Rule 13. A lock request without a requester has only its value to compare. */
function belongsTo(lockRequest: LockRequest, requester: Requester, value: string): boolean {
  if (lockRequest.requester !== undefined && !isDeepStrictEqual(lockRequest.requester, requester)) return false;
  return !requester.hasOwner || lockRequest.value === value;
}

export const isCopy = (copy: Copy, session: number, claim: number): boolean =>
  copy.session === session && copy.claim === claim;
export const waitingCopiesOf = ({ copies }: LockRequest) => copies.filter(({ isRecipient }) => !isRecipient);

export const holds = (lockRequest?: LockRequest): boolean =>
  lockRequest?.state === "held" || lockRequest?.state === "revoked";
const waits = ({ state }: LockRequest): boolean => state === "queued";
const requestsOf = (lockRequests: LockRequests, name: string) =>
  lockRequests.filter(({ names }) => names.includes(name));
export const occupantsOf = (lockRequests: LockRequests, name: string) =>
  requestsOf(lockRequests, name).filter((each) => !waits(each));
const byToken = (one: LockRequest, other: LockRequest): number => one.token - other.token;
const sizeOf = (lockRequests: LockRequests, name: string) =>
  Math.max(0, ...requestsOf(lockRequests, name).map((each) => each.permitsMax));

export function fits({ mode, permits, permitsMax }: Wish, occupants: LockRequests): boolean {
  if (occupants.some((other) => mode === "exclusive" || other.mode !== mode)) return false;
  return occupants.reduce((sum, other) => sum + other.permits, permits) <= permitsMax;
}

/** @param names - by default, all that the lock request wants. */
export function mayHave(lockRequests: LockRequests, lockRequest: LockRequest, names = lockRequest.names): boolean {
  const isFirst = (name: string) => requestsOf(lockRequests, name).find(waits) === lockRequest;
  return names.every((name) => isFirst(name) && fits(lockRequest, occupantsOf(lockRequests, name)));
}

/** Whether only lock delays keep the lock request waiting. */
export function isDelayed(lockRequests: LockRequests, lockRequest: LockRequest): boolean {
  const living = lockRequests.filter(({ state }) => state !== "lost");
  return mayHave(living, lockRequest);
}

export class PlainLocks {
  lockRequests: LockRequests = [];
  readonly audit: unknown[] = [];
  /** The secrets of the requests that have ended. No program lasts long enough for the log to forget one. */
  readonly tombstones = new Set<string | undefined>();
  /** What the metrics must say. */
  readonly counts = { granted: 0, abandoned: 0, waitedMs: 0, forced: 0, ended: 0, busyTries: 0 };
  readonly limits: Limits;

  constructor(limits: Limits) {
    this.limits = limits;
  }

  acquire(wish: Wish, session: number, number: number, mayWait: boolean, step: Step, foreign: Foreign): Outcome {
    const { lockRequests, limits } = this;
    const first = findBySecret(lockRequests, wish.deadline?.secret);
    if (first !== undefined) return this.#repeat(first, wish, session, number, mayWait, step);
    if (this.tombstones.has(wish.deadline?.secret)) return "ended";
    if (this.#isFull(session)) return "claims-per-session-max";
    const leased = [...lockRequests.filter(hasSecret), wish].flatMap(({ names }) => names);
    if (wish.deadline?.secret && leased.length > limits.leasesMax) return "leases-max";
    if (lockRequests.length + foreign.lockRequests >= limits.requestsMax) return "locks-max";
    const differs = (name: string) => ![0, wish.permitsMax].includes(sizeOf(this.lockRequests, name));
    if (wish.mode === "permits" && wish.names.some(differs)) return "permits-differ";
    const inUse = new Set([...lockRequests, wish].flatMap(({ names }) => names));
    if (inUse.size + foreign.locks > limits.locksMax) return "locks-max";
    const times = { valueRevision: step.revision, queuedAtMs: step.logTimeMs, grantedAtMs: 0, endsAtMs: 0 };
    const lockRequest: LockRequest = {
      ...wish,
      sequence: step.revision,
      session,
      claim: number,
      copies: [{ session, claim: number }],
      state: "queued",
      token: 0,
      ...times,
    };
    const isFree = mayHave([...lockRequests, lockRequest], lockRequest);
    if (!isFree && !mayWait) {
      this.counts.busyTries += 1;
      return "busy";
    }
    if (wish.names.some((name) => requestsOf(lockRequests, name).filter(waits).length >= limits.waitersMax))
      return "waiters-max";
    this.lockRequests = [...this.lockRequests, lockRequest];
    this.grant(step);
    this.collect(this.lockRequests.at(-1)!, session, number, step);
    return "made";
  }

  #repeat(first: LockRequest, wish: Wish, session: number, claim: number, mayWait: boolean, step: Step): Outcome {
    if (termsOf(first) !== termsOf(wish)) return "secret-in-use";
    if (wish.requester !== undefined && !belongsTo(first, wish.requester, wish.value)) return "secret-in-use";
    if (waits(first) && !mayWait) return "busy";
    const requester = first.requester ?? wish.requester;
    if (requester === undefined && first.isLease) {
      this.extend(first, step);
      return "made";
    }
    if (this.#isFull(session)) return "claims-per-session-max";
    const recipient = first.copies.find(({ isRecipient }) => isRecipient);
    const isCrowded = requester === undefined || first.copies.length === COPIES_MAX;
    const displaced = isCrowded ? (recipient ?? first.copies[0]) : undefined;
    const copies = [...first.copies.filter((copy) => copy !== displaced), { session, claim }];
    const joined = this.change(first, { requester, ...(displaced?.isRecipient && { hasUnknownHolder: true }) });
    this.collect(this.#setCopies(joined, copies), session, claim, step);
    return "made";
  }

  #isFull(session: number): boolean {
    const copies = this.lockRequests.filter(({ state }) => state !== "lost").flatMap(waitingCopiesOf);
    return copies.filter((copy) => copy.session === session).length >= this.limits.requestsPerSessionMax;
  }

  #setCopies(lockRequest: LockRequest, copies: readonly Copy[]): LockRequest {
    const { session, claim } = lockRequest.isLease ? lockRequest : copies.at(-1)!;
    return this.change(lockRequest, { copies, session, claim });
  }

  /** Starts the deadline of a held lock request, or postpones it. If it has a secret, this copy gets the lease. */
  collect(lockRequest: LockRequest, session: number, claim: number, step: Step): void {
    if (lockRequest.state !== "held" || lockRequest.deadline === undefined) return;
    if (!hasSecret(lockRequest)) return this.extend(lockRequest, step);
    const { copies, isLease, requester, sequence } = lockRequest;
    const lease = this.change(lockRequest, {
      ...(!isLease && { isLease: true, session: sequence, claim: LEASE_REQUEST_NUMBER, sessionTtlMs: 0 }),
      ...(requester === undefined
        ? { copies: [], hasUnknownHolder: true }
        : { copies: copies.map((copy) => (isCopy(copy, session, claim) ? { ...copy, isRecipient: true } : copy)) }),
    });
    this.extend(lease, step);
  }

  /** A lease shows the longest time to live that it has had as `sessionTtlMs`. */
  extend(lockRequest: LockRequest, { logTimeMs }: Step, ttlMs = lockRequest.deadline!.ttlMs): void {
    if (lockRequest.state !== "held") return;
    const sessionTtlMs = Math.max(lockRequest.sessionTtlMs, lockRequest.isLease ? ttlMs : 0);
    this.change(lockRequest, { endsAtMs: Math.max(lockRequest.endsAtMs, logTimeMs + ttlMs), sessionTtlMs });
  }

  findByKey({ sequence, secret, locks }: LeaseKey): LockRequest | undefined {
    const lockRequest = findBySecret(this.lockRequests, secret);
    return lockRequest && [0, lockRequest.sequence].includes(sequence) && lockRequest.names.join() === locks.join()
      ? lockRequest
      : undefined;
  }

  change(lockRequest: LockRequest, changes: Partial<LockRequest>): LockRequest {
    const changed = { ...lockRequest, ...changes };
    this.lockRequests = this.lockRequests.map((each) => (each === lockRequest ? changed : each));
    return changed;
  }

  remove(lockRequest: LockRequest): void {
    this.lockRequests = this.lockRequests.filter((each) => each !== lockRequest);
  }

  /** One copy leaves, by `cancel`, `dequeue` or `release`. Returns whether the lock request has left with it. */
  leave(lockRequest: LockRequest, session: number, claim: number, step: Step): boolean {
    const others = lockRequest.copies.filter((copy) => !isCopy(copy, session, claim));
    const isLast = others.length === 0 && !lockRequest.hasUnknownHolder;
    if (isLast) this.#drop(lockRequest, step);
    else this.#setCopies(lockRequest, others);
    return isLast;
  }

  releaseLease(lockRequest: LockRequest, step: Step): void {
    this.#endRequest(lockRequest);
    this.#drop(lockRequest, step);
  }

  /** Returns whether the request had a lock request. */
  withdraw({ secret, locks, value, requester }: Withdrawal, step: Step): boolean | "key-reused" {
    const lockRequest = findBySecret(this.lockRequests, secret);
    if (lockRequest !== undefined) {
      if (lockRequest.names.join() !== locks.join() || !belongsTo(lockRequest, requester, value)) return "key-reused";
      this.#drop(lockRequest, step);
    }
    this.tombstones.add(secret);
    return lockRequest !== undefined;
  }

  /** Rule 14. */
  #endRequest({ requester, deadline }: LockRequest): void {
    if (requester !== undefined) this.tombstones.add(deadline!.secret);
  }

  #drop(lockRequest: LockRequest, step: Step): void {
    if (waits(lockRequest)) this.#countWait(lockRequest, "abandoned", step);
    this.remove(lockRequest);
  }

  /** A grant that ends in its own step has reached nobody, and needs no delay. */
  endSession(session: number, step: Step): void {
    for (const lockRequest of this.lockRequests.filter(({ state }) => state !== "lost")) {
      const staying = lockRequest.copies.filter((copy) => copy.session !== session || copy.isRecipient);
      if (staying.length === lockRequest.copies.length) continue;
      if (staying.length > 0 || lockRequest.hasUnknownHolder) {
        this.#setCopies(lockRequest, staying);
        continue;
      }
      if (lockRequest.state === "held") this.counts.ended += lockRequest.names.length;
      if (waits(lockRequest) || lockRequest.token === step.revision) this.#drop(lockRequest, step);
      else this.#lose(lockRequest, step);
    }
  }

  advance(step: Step): void {
    for (const lockRequest of this.lockRequests.filter(({ endsAtMs }) => endsAtMs > 0 && endsAtMs <= step.logTimeMs)) {
      if (lockRequest.state === "held") this.counts.ended += lockRequest.names.length;
      if (holds(lockRequest)) this.#endRequest(lockRequest);
      if (lockRequest.state === "lost") this.remove(lockRequest);
      else this.#lose(lockRequest, step);
    }
  }

  force(lock: string, { token = 0, now = false, reason }, session: number, { revision, logTimeMs }: Step) {
    const isMeant = (lockRequest: LockRequest) =>
      holds(lockRequest) ? [0, lockRequest.token].includes(token) : now && token === 0;
    const forced = occupantsOf(this.lockRequests, lock)
      .filter(isMeant)
      .slice(0, this.limits.forcedMax)
      .map((lockRequest) => {
        if (lockRequest.state === "held") this.counts.forced += lockRequest.names.length;
        if (holds(lockRequest)) this.#endRequest(lockRequest);
        const confirmedUntilMs = lockRequest.isLease ? Infinity : logTimeMs + lockRequest.sessionTtlMs;
        const endsAtMs = now ? 0 : Math.min(lockRequest.endsAtMs || Infinity, confirmedUntilMs);
        if (now) this.remove(lockRequest);
        else this.change(lockRequest, { state: "revoked", endsAtMs });
        return { session: lockRequest.session, claim: lockRequest.claim, token: lockRequest.token, endsAtMs };
      });
    const taken = forced.map((each) => [each.session, each.token]);
    if (taken.length > 0) this.audit.push({ revision, logTimeMs, lock, session, now, reason, taken });
    if (this.audit.length > this.limits.auditMax) this.audit.shift();
    return forced;
  }

  /** Ends each step. */
  grant(step: Step): void {
    for (const lockRequest of this.lockRequests) {
      if (!mayHave(this.lockRequests, lockRequest)) continue;
      if (lockRequest.valueRevision < step.revision) this.#countWait(lockRequest, "granted", step);
      const endsAtMs = lockRequest.deadline?.secret === "" ? step.logTimeMs + lockRequest.deadline.ttlMs : 0;
      this.change(lockRequest, { state: "held", token: step.revision, grantedAtMs: step.logTimeMs, endsAtMs });
    }
  }

  #countWait({ queuedAtMs }: LockRequest, outcome: "granted" | "abandoned", { logTimeMs }: Step): void {
    this.counts[outcome] += 1;
    this.counts.waitedMs += logTimeMs - queuedAtMs;
  }

  #lose(lockRequest: LockRequest, { logTimeMs }: Step): void {
    if (lockRequest.delayMs === 0) this.remove(lockRequest);
    else this.change(lockRequest, { state: "lost", endsAtMs: logTimeMs + lockRequest.delayMs });
  }
}

export function describe(lockRequests: LockRequests, name: string, { describedMax }: Limits) {
  const show = (lockRequest: LockRequest) => ({
    ...Object.fromEntries(Object.entries(lockRequest).filter(([field]) => !UNSHOWN.includes(field))),
    value: lockRequest.value.slice(0, DESCRIBED_VALUE_LENGTH),
  });
  const [occupants, waiters] = [
    occupantsOf(lockRequests, name).sort(byToken),
    requestsOf(lockRequests, name).filter(waits),
  ];
  return {
    name,
    permitsMax: sizeOf(lockRequests, name),
    occupants: occupants.slice(0, describedMax).map(show),
    occupantCount: occupants.length,
    waiters: waiters.slice(0, describedMax).map(show),
    waiterCount: waiters.length,
  };
}

export function list(lockRequests: LockRequests, { prefix, after = "", limit = Infinity }, limits: Limits) {
  const all = new Set(lockRequests.flatMap(({ names }) => names));
  const names = [...all].filter((name) => name.startsWith(prefix) && name > after).sort();
  return {
    locks: names.slice(0, limit).map((name) => describe(lockRequests, name, limits)),
    more: names.length > limit,
  };
}

export function isHeldUnder(lockRequests: LockRequests, name: string, token: number): boolean {
  return requestsOf(lockRequests, name).some((lockRequest) => holds(lockRequest) && lockRequest.token === token);
}

export function leaderOf(lockRequests: LockRequests, name: string) {
  const [first] = requestsOf(lockRequests, name).filter(holds).sort(byToken);
  if (first === undefined) return null;
  const { session, token, value, valueRevision, state, endsAtMs } = first;
  return { session, token, value, valueRevision, endsAtMs: state === "revoked" ? endsAtMs : 0 };
}
