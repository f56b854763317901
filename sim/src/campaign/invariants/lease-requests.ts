/**
 * Checks the requests for leases and their copies (I9 to I11, lock rules 10 and 12 to 14).
 *
 * The checker derives from the commands, their results and the ends of sessions which copies each request has, and whether
 * it has ended. It compares that with each result, and after each step with the locks that the machine lists.
 * It leaves to the other checks of locks when a request is granted, and when its deadline is.
 */
import {
  type ClaimStatus,
  type DescribedClaim,
  type DescribedLock,
  LEASE_REQUEST_NUMBER,
  type LockCommand,
  type LockResult,
  type Requester,
} from "@quorate/lock";
import type { Report } from "../../world/facts/catalogue.ts";
import type { Coverage } from "../../world/facts/coverage.ts";

/** The limit of lock rule 12. */
export const COPIES_MAX = 16;

type Command<Kind> = Extract<LockCommand, { kind: Kind }>;
type End = "release" | "expiry" | "revocation" | "withdrawal";

/** The name by which the log lists a lock request, or by which a session knows its copy. */
export interface ClaimName {
  readonly session: number;
  readonly claim: number;
}

interface Copy extends ClaimName {
  isRecipient: boolean;
}

interface LeaseRequest {
  readonly secret: string;
  /** The revision that has created its lock request. */
  readonly sequence: number;
  /** Null while no copy has had a requester. */
  caller: string | null;
  /** Oldest first. */
  copies: Copy[];
  hasUnlistedRecipient: boolean;
  /** The log time of its deadline after the last step; Infinity if it had none. */
  endsAtMs: number;
}

export class LeaseRequestChecker {
  readonly #report: Report;
  readonly #coverage: Coverage;
  /** By secret: the requests that must wait for their locks, or hold them. */
  readonly #living = new Map<string, LeaseRequest>();
  /** By secret. No run is long enough for the log to forget a tombstone. */
  readonly #ends = new Map<string, End>();
  /** By the name of each copy and lease that there has been. */
  readonly #byName = new Map<string, LeaseRequest>();
  /** The secrets of the leases that have ended without a tombstone. */
  readonly #reusable = new Set<string>();
  #where = "";

  constructor(report: Report, coverage: Coverage) {
    this.#report = report;
    this.#coverage = coverage;
  }

  /** Returns the revision that has created a lock request; undefined unless it is or will be a lease. */
  findSequence(name: ClaimName): number | undefined {
    return this.#byName.get(nameOf(name))?.sequence;
  }

  /** Sessions expire first, and then deadlines pass. The commands of the batch follow. */
  beginStep(slot: number, logTimeMs: number, expiredSessions: readonly number[]): void {
    this.#where = `in slot ${slot}`;
    this.endSessions(expiredSessions);
    for (const request of this.#living.values()) if (request.endsAtMs <= logTimeMs) this.#end(request, "expiry");
  }

  endSessions(sessions: readonly number[]): void {
    if (sessions.length === 0) return;
    for (const request of this.#living.values())
      this.#leave(request, ({ session, isRecipient }) => sessions.includes(session) && !isRecipient);
  }

  addCommand(session: number, command: LockCommand, result: LockResult, revision: number): void {
    if (command.kind === "acquire" && command.deadline?.secret)
      this.#acquire({ session, claim: command.claim }, command, result, revision);
    else if (command.kind === "collect") this.#collect({ session, claim: command.claim }, result);
    else if (command.kind === "cancel") this.#cancel({ session, claim: command.claim });
    else if (command.kind === "dequeue" && result.kind === "confirmed") this.#dequeue(session, result.statuses);
    else if (command.kind === "release-lease") this.#release(command, result);
    else if (command.kind === "withdraw") this.#withdraw(command, result);
    else if (command.kind === "force" && result.kind === "forced")
      for (const name of result.claims) this.#revoke(name, command.now);
  }

  /** @param isKnown - asks the machine whether a session has a lock request under this name. */
  checkStep(locks: readonly DescribedLock[], isKnown: (name: ClaimName) => boolean): void {
    if (this.#byName.size === 0) return;
    const listed = new Set<LeaseRequest>();
    for (const { name, occupants, waiters } of locks) {
      for (const described of [...occupants, ...waiters]) {
        const request = this.#byName.get(nameOf(described));
        if (request === undefined || described.state === "lost") continue;
        listed.add(request);
        request.endsAtMs = described.endsAtMs || Infinity;
        this.#checkHasClaimant(request, name, described);
      }
    }
    for (const request of this.#living.values()) {
      if (!listed.has(request)) this.#fail("I10", request, `is gone, but ${describeCopies(request)}`);
      const dropped = request.copies.find((copy) => !copy.isRecipient && !isKnown(copy));
      if (dropped !== undefined) this.#fail("I10", request, `has dropped ${nameOf(dropped)}, which has not left`);
    }
  }

  #checkHasClaimant(request: LeaseRequest, lock: string, { state }: DescribedClaim): void {
    const end = this.#ends.get(request.secret);
    if (end !== undefined && state !== "revoked") this.#fail("I9", request, `has ${lock} ${state} after its ${end}`);
    else if (!this.#isLiving(request)) this.#fail("I9", request, `has ${lock} ${state}, but no copy is left`);
  }

  #acquire(name: ClaimName, command: Command<"acquire">, result: LockResult, revision: number): void {
    const { secret } = command.deadline!;
    const caller = command.requester === undefined ? null : callerOf(command.requester, command.value);
    let request = this.#living.get(secret);
    if (!this.#checkCaller(secret, caller, result) || result.kind === "refused") return;
    const end = this.#ends.get(secret);
    const isTurnedAway = result.kind === "lease" && result.state === "ended";
    if (end === undefined && isTurnedAway)
      return this.#fail("I10", { secret }, `has not ended, but ${nameOf(name)} is told so`);
    if (end !== undefined && request === undefined) {
      if (isTurnedAway) return this.#coverage.hit(`request for a lease repeated after its ${end}`);
      return this.#fail("I9", { secret }, `answers ${nameOf(name)} with "${result.kind}" after its ${end}`);
    }
    if (result.kind === "busy") return;
    if (request === undefined) {
      request = { secret, sequence: revision, caller, copies: [], hasUnlistedRecipient: false, endsAtMs: Infinity };
      this.#living.set(secret, request);
      if (this.#reusable.has(secret)) this.#coverage.hit("secret of a lease used again without a tombstone");
    }
    request.caller ??= caller;
    this.#join(request, name);
    this.#collect(name, result);
  }

  /**
   * Checks that a command is refused exactly if the request belongs to another caller. The clients repeat all other terms
   * unchanged. Returns whether the command concerns the caller's own request.
   */
  #checkCaller(secret: string, caller: string | null, result: LockResult): boolean {
    const owner = this.#living.get(secret)?.caller ?? null;
    const isForeign = owner !== null && caller !== null && owner !== caller;
    const isRefused = result.kind === "refused" && result.reason === "secret-in-use";
    if (isForeign && isRefused) this.#coverage.hit("request for a lease refused to another caller");
    else if (isForeign) this.#fail("I11", { secret }, `belongs to ${owner}, but accepts a command of ${caller}`);
    else if (isRefused) this.#fail("I11", { secret }, `belongs to no other caller, but refuses ${caller}`);
    return !isForeign;
  }

  #join(request: LeaseRequest, name: ClaimName): void {
    this.#byName.set(nameOf(name), request);
    if (request.copies.some((copy) => isSame(copy, name))) return;
    // Without a requester, a repetition takes the lock request from its session.
    if (request.caller === null) request.copies = [];
    if (request.copies.length === COPIES_MAX) {
      const recipientIndex = request.copies.findIndex(({ isRecipient }) => isRecipient);
      request.copies.splice(Math.max(0, recipientIndex), 1);
      request.hasUnlistedRecipient ||= recipientIndex >= 0;
      this.#coverage.hit("copy of a request displaced by a further one");
    }
    request.copies.push({ ...name, isRecipient: false });
  }

  #collect(name: ClaimName, result: LockResult): void {
    const request = this.#byName.get(nameOf(name));
    if (request === undefined || result.kind !== "lease") return;
    const copy = this.#isLiving(request) ? request.copies.find((each) => isSame(each, name)) : undefined;
    if (copy === undefined) return this.#fail("I9", request, `gives its lease to ${nameOf(name)}, which has left`);
    if (result.sequence !== request.sequence)
      return this.#fail("I10", request, `gives ${nameOf(name)} the lease ${result.sequence}, not ${request.sequence}`);
    this.#byName.set(nameOf({ session: result.sequence, claim: LEASE_REQUEST_NUMBER }), request);
    copy.isRecipient = true;
    if (request.caller !== null) return;
    request.copies = [];
    request.hasUnlistedRecipient = true;
  }

  #cancel(name: ClaimName): void {
    const request = this.#findLiving(name);
    if (request === undefined) return;
    const isDeclined = request.copies.some((copy) => isSame(copy, name) && copy.isRecipient);
    this.#leave(request, (copy) => isSame(copy, name));
    if (isDeclined) this.#coverage.hit(this.#isLiving(request) ? "lease kept for another copy" : "lease given back");
  }

  #dequeue(session: number, statuses: readonly ClaimStatus[]): void {
    for (const { claim, state } of statuses) {
      const request = this.#findLiving({ session, claim });
      if (request !== undefined && state === "none")
        this.#leave(request, (copy) => isSame(copy, { session, claim }) && !copy.isRecipient);
    }
  }

  #release({ lease }: Command<"release-lease">, result: LockResult): void {
    const request = this.#living.get(lease.secret);
    if (request === undefined || result.kind !== "released" || !result.released) return;
    if (lease.sequence === 0 && request.caller !== null)
      this.#fail("I10", request, `is released by a copy that gives up, although ${describeCopies(request)}`);
    this.#end(request, "release");
  }

  #withdraw({ secret, requester, value }: Command<"withdraw">, result: LockResult): void {
    if (!this.#checkCaller(secret, callerOf(requester, value), result)) return;
    const wasLiving = this.#living.delete(secret);
    if (!wasLiving && !this.#ends.has(secret)) this.#coverage.hit("request for a lease withdrawn without a copy");
    this.#ends.getOrInsert(secret, "withdrawal");
  }

  #revoke(name: ClaimName, isImmediate: boolean): void {
    const request = this.#findLiving(name);
    if (request === undefined) return;
    if (isImmediate) this.#end(request, "revocation");
    else if (request.caller !== null) this.#ends.getOrInsert(request.secret, "revocation");
  }

  #leave(request: LeaseRequest, isLeaving: (copy: Copy) => boolean): void {
    if (!request.copies.some(isLeaving)) return;
    request.copies = request.copies.filter((copy) => !isLeaving(copy));
    if (request.copies.length === 0 && !request.hasUnlistedRecipient) this.#living.delete(request.secret);
    if (request.copies.some(({ isRecipient }) => !isRecipient))
      this.#coverage.hit("copy of a request left while another waited");
  }

  #end({ secret, caller }: LeaseRequest, end: End): void {
    this.#living.delete(secret);
    if (caller === null) this.#reusable.add(secret);
    else this.#ends.getOrInsert(secret, end);
  }

  #findLiving(name: ClaimName): LeaseRequest | undefined {
    const request = this.#byName.get(nameOf(name));
    return request !== undefined && this.#isLiving(request) ? request : undefined;
  }

  #isLiving(request: LeaseRequest): boolean {
    return this.#living.get(request.secret) === request;
  }

  #fail(invariant: "I9" | "I10" | "I11", { secret }: Pick<LeaseRequest, "secret">, what: string): void {
    this.#report(invariant, `${this.#where}, the request with the secret ${secret} ${what}`);
  }
}

export function nameOf({ session, claim }: ClaimName): string {
  return claim === LEASE_REQUEST_NUMBER ? `lease ${session}` : `lock request ${claim} of session ${session}`;
}

function isSame(one: ClaimName, other: ClaimName): boolean {
  return one.session === other.session && one.claim === other.claim;
}

function callerOf({ tokenName, hasOwner }: Requester, value: Uint8Array): string {
  return `the token "${tokenName}" ${hasOwner ? `with the owner "${new TextDecoder().decode(value)}"` : "without an owner"}`;
}

function describeCopies({ copies, hasUnlistedRecipient }: LeaseRequest): string {
  const listed = copies.map((copy) => `${nameOf(copy)} ${copy.isRecipient ? "has its lease" : "waits"}`);
  return [...listed, ...(hasUnlistedRecipient ? ["an unlisted copy has its lease"] : [])].join(", and ");
}
