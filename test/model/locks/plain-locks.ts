/** The locks as one list of claims in the order of their arrival, which is searched from the front after each step. */

import { LEASE_CLAIM } from "@quorate/lock";

export const SESSION_TTL_MS = 1_500;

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
}

export interface LeaseKey {
  readonly sequence: number;
  readonly secret: string;
  readonly locks: readonly string[];
}

export interface Claim extends Wish {
  /** The revision that has created it. */
  readonly sequence: number;
  readonly isLease?: true;
  readonly session: number;
  readonly claim: number;
  readonly state: "queued" | "held" | "revoked" | "lost";
  readonly token: number;
  readonly valueRevision: number;
  readonly queuedAtMs: number;
  readonly grantedAtMs: number;
  readonly endsAtMs: number;
}

export type Claims = readonly Claim[];

export type Outcome =
  "made" | "busy" | "permits-differ" | "secret-in-use" | `${"waiters" | "claims-per-session" | "locks" | "leases"}-max`;

/** The locks and claims of the cluster itself, which count towards the limits. */
export interface Foreign {
  readonly locks: number;
  readonly claims: number;
}

const DEFAULT_LIMITS = {
  locksMax: 100_000,
  waitersMax: 10_000,
  claimsPerSessionMax: 10_000,
  claimsMax: 200_000,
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
const UNSHOWN = ["names", "permitsMax", "delayMs", "valueRevision", "sequence", "ttlMs", "deadline"];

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

const hasSecret = ({ deadline, state }: Claim): boolean => Boolean(deadline?.secret) && state !== "lost";
export const findBySecret = (claims: Claims, secret?: string) =>
  claims.find((claim) => hasSecret(claim) && claim.deadline!.secret === secret);
const termsOf = ({ names, mode, permits, permitsMax, delayMs, deadline }: Wish) =>
  JSON.stringify([names, mode, permits, permitsMax, delayMs, deadline]);

export const holds = (claim?: Claim): boolean => claim?.state === "held" || claim?.state === "revoked";
const waits = ({ state }: Claim): boolean => state === "queued";
const claimsOf = (claims: Claims, name: string) => claims.filter(({ names }) => names.includes(name));
export const occupantsOf = (claims: Claims, name: string) => claimsOf(claims, name).filter((each) => !waits(each));
const byToken = (one: Claim, other: Claim): number => one.token - other.token;
const sizeOf = (claims: Claims, name: string) => Math.max(0, ...claimsOf(claims, name).map((each) => each.permitsMax));

export function fits({ mode, permits, permitsMax }: Wish, occupants: Claims): boolean {
  if (occupants.some((other) => mode === "exclusive" || other.mode !== mode)) return false;
  return occupants.reduce((sum, other) => sum + other.permits, permits) <= permitsMax;
}

/** @param names - by default, all that the claim wants. */
export function mayHave(claims: Claims, claim: Claim, names = claim.names): boolean {
  const isFirst = (name: string) => claimsOf(claims, name).find(waits) === claim;
  return names.every((name) => isFirst(name) && fits(claim, occupantsOf(claims, name)));
}

/** Whether only lock delays keep the claim waiting. */
export function isDelayed(claims: Claims, claim: Claim): boolean {
  const living = claims.filter(({ state }) => state !== "lost");
  return mayHave(living, claim);
}

export class PlainLocks {
  claims: Claims = [];
  readonly audit: unknown[] = [];
  /** What the metrics must say. */
  readonly counts = { granted: 0, abandoned: 0, waitedMs: 0, forced: 0, ended: 0, busyTries: 0 };
  readonly limits: Limits;

  constructor(limits: Limits) {
    this.limits = limits;
  }

  acquire(wish: Wish, session: number, number: number, mayWait: boolean, step: Step, foreign: Foreign): Outcome {
    const { claims, limits } = this;
    const first = findBySecret(claims, wish.deadline?.secret);
    if (first !== undefined) return this.#repeat(first, wish, session, number, mayWait, step);
    if (this.#isFull(session)) return "claims-per-session-max";
    const leased = [...claims.filter(hasSecret), wish].flatMap(({ names }) => names);
    if (wish.deadline?.secret && leased.length > limits.leasesMax) return "leases-max";
    if (claims.length + foreign.claims >= limits.claimsMax) return "locks-max";
    const differs = (name: string) => ![0, wish.permitsMax].includes(sizeOf(this.claims, name));
    if (wish.mode === "permits" && wish.names.some(differs)) return "permits-differ";
    const inUse = new Set([...claims, wish].flatMap(({ names }) => names));
    if (inUse.size + foreign.locks > limits.locksMax) return "locks-max";
    const times = { valueRevision: step.revision, queuedAtMs: step.logTimeMs, grantedAtMs: 0, endsAtMs: 0 };
    const claim: Claim = {
      ...wish,
      sequence: step.revision,
      session,
      claim: number,
      state: "queued",
      token: 0,
      ...times,
    };
    const isFree = mayHave([...claims, claim], claim);
    if (!isFree && !mayWait) {
      this.counts.busyTries += 1;
      return "busy";
    }
    if (wish.names.some((name) => claimsOf(claims, name).filter(waits).length >= limits.waitersMax))
      return "waiters-max";
    this.claims = [...this.claims, claim];
    this.grant(step);
    this.collect(this.claims.at(-1)!, step);
    return "made";
  }

  #repeat(first: Claim, wish: Wish, session: number, number: number, mayWait: boolean, step: Step): Outcome {
    if (termsOf(first) !== termsOf(wish)) return "secret-in-use";
    if (!first.isLease) {
      if (waits(first) && !mayWait) return "busy";
      if (this.#isFull(session)) return "claims-per-session-max";
      this.change(first, { session, claim: number });
    }
    this.collect(findBySecret(this.claims, wish.deadline!.secret)!, step);
    return "made";
  }

  #isFull(session: number): boolean {
    const own = this.claims.filter((each) => each.session === session && each.state !== "lost");
    return own.length >= this.limits.claimsPerSessionMax;
  }

  /** Starts the deadline of a held claim, or postpones it. */
  collect(claim: Claim, { logTimeMs }: Step, ttlMs = claim.deadline?.ttlMs): void {
    if (claim.state !== "held" || ttlMs === undefined) return;
    const sessionTtlMs = Math.max(ttlMs, claim.isLease ? claim.sessionTtlMs : 0);
    const asLease = hasSecret(claim) && { session: claim.sequence, claim: LEASE_CLAIM, isLease: true, sessionTtlMs };
    this.change(claim, { endsAtMs: Math.max(claim.endsAtMs, logTimeMs + ttlMs), ...asLease });
  }

  findByKey({ sequence, secret, locks }: LeaseKey): Claim | undefined {
    const claim = findBySecret(this.claims, secret);
    return claim && [0, claim.sequence].includes(sequence) && claim.names.join() === locks.join() ? claim : undefined;
  }

  change(claim: Claim, changes: Partial<Claim>): void {
    this.claims = this.claims.map((each) => (each === claim ? { ...each, ...changes } : each));
  }

  remove(claim: Claim): void {
    this.claims = this.claims.filter((each) => each !== claim);
  }

  withdraw(claim: Claim, step: Step): void {
    if (waits(claim)) this.#countWait(claim, "abandoned", step);
    this.remove(claim);
  }

  /** A grant that ends in its own step has reached nobody, and needs no delay. */
  endSession(session: number, step: Step): void {
    for (const claim of this.claims.filter((each) => each.session === session && each.state !== "lost")) {
      if (claim.state === "held") this.counts.ended += claim.names.length;
      if (waits(claim) || claim.token === step.revision) this.withdraw(claim, step);
      else this.#lose(claim, step);
    }
  }

  advance(step: Step): void {
    for (const claim of this.claims.filter(({ endsAtMs }) => endsAtMs > 0 && endsAtMs <= step.logTimeMs)) {
      if (claim.state === "held") this.counts.ended += claim.names.length;
      if (claim.state === "lost") this.remove(claim);
      else this.#lose(claim, step);
    }
  }

  force(lock: string, { token = 0, now = false, reason }, session: number, { revision, logTimeMs }: Step) {
    const isMeant = (claim: Claim) => (holds(claim) ? [0, claim.token].includes(token) : now && token === 0);
    const forced = occupantsOf(this.claims, lock)
      .filter(isMeant)
      .slice(0, this.limits.forcedMax)
      .map((claim) => {
        if (claim.state === "held") this.counts.forced += claim.names.length;
        const confirmedUntilMs = claim.isLease ? Infinity : logTimeMs + claim.sessionTtlMs;
        const endsAtMs = now ? 0 : Math.min(claim.endsAtMs || Infinity, confirmedUntilMs);
        if (now) this.remove(claim);
        else this.change(claim, { state: "revoked", endsAtMs });
        return { session: claim.session, claim: claim.claim, token: claim.token, endsAtMs };
      });
    const taken = forced.map((each) => [each.session, each.token]);
    if (taken.length > 0) this.audit.push({ revision, logTimeMs, lock, session, now, reason, taken });
    if (this.audit.length > this.limits.auditMax) this.audit.shift();
    return forced;
  }

  /** Ends each step. */
  grant(step: Step): void {
    for (const claim of this.claims) {
      if (!mayHave(this.claims, claim)) continue;
      if (claim.valueRevision < step.revision) this.#countWait(claim, "granted", step);
      const endsAtMs = claim.deadline?.secret === "" ? step.logTimeMs + claim.deadline.ttlMs : 0;
      this.change(claim, { state: "held", token: step.revision, grantedAtMs: step.logTimeMs, endsAtMs });
    }
  }

  #countWait({ queuedAtMs }: Claim, outcome: "granted" | "abandoned", { logTimeMs }: Step): void {
    this.counts[outcome] += 1;
    this.counts.waitedMs += logTimeMs - queuedAtMs;
  }

  #lose(claim: Claim, { logTimeMs }: Step): void {
    if (claim.delayMs === 0) this.remove(claim);
    else this.change(claim, { state: "lost", endsAtMs: logTimeMs + claim.delayMs });
  }
}

export function describe(claims: Claims, name: string, { describedMax }: Limits) {
  const show = (claim: Claim) => ({
    ...Object.fromEntries(Object.entries(claim).filter(([field]) => !UNSHOWN.includes(field))),
    value: claim.value.slice(0, DESCRIBED_VALUE_LENGTH),
  });
  const [occupants, waiters] = [occupantsOf(claims, name).sort(byToken), claimsOf(claims, name).filter(waits)];
  return {
    name,
    permitsMax: sizeOf(claims, name),
    occupants: occupants.slice(0, describedMax).map(show),
    occupantCount: occupants.length,
    waiters: waiters.slice(0, describedMax).map(show),
    waiterCount: waiters.length,
  };
}

export function list(claims: Claims, { prefix, after = "", limit = Infinity }, limits: Limits) {
  const all = new Set(claims.flatMap(({ names }) => names));
  const names = [...all].filter((name) => name.startsWith(prefix) && name > after).sort();
  return { locks: names.slice(0, limit).map((name) => describe(claims, name, limits)), more: names.length > limit };
}

export function isHeldUnder(claims: Claims, name: string, token: number): boolean {
  return claimsOf(claims, name).some((claim) => holds(claim) && claim.token === token);
}

export function leaderOf(claims: Claims, name: string) {
  const [first] = claimsOf(claims, name).filter(holds).sort(byToken);
  if (first === undefined) return null;
  const { session, token, value, valueRevision, state, endsAtMs } = first;
  return { session, token, value, valueRevision, endsAtMs: state === "revoked" ? endsAtMs : 0 };
}
