/** Judges the calls for leases: `lease`, `extend`, `release` and `withdraw` (lock rules 7, 9, 10 and 12 to 15). */
import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { decodeLeaseId, encodeLeaseId, type Lease, RELAY } from "@quorate/lock";
import { localLeaseMs } from "@quorate/machine";
import type { Caller } from "../harness/run.ts";
import type { Context } from "./acquisition.ts";
import {
  type Copy,
  type LockRequest,
  type LockRequests,
  findBySecret,
  holds,
  type LeaseKey,
  type Outcome,
  type Step,
  type Wish,
  type Withdrawal,
  wishOf,
} from "./plain-locks.ts";

/** The holder's clock may be 2 % slow, and the log's 2 % fast. */
const RELIABLE_SHARE = 0.98 / 1.02;
/** Without faults, a call takes at most this much of the time of its lease. */
const TRANSIT_MS = 100;
/** The share of a wait by which a lease must be longer, so that its holder loses nothing to drift (lock rule 15). */
const ALLOWANCE_SHARE = 1 / RELIABLE_SHARE - 1;
/** Without that allowance, the drift during a wait may cost this share of the time to live. */
const DRIFT_SHARE_MAX = 1 / 10;
/** The client rounds the allowance and `validMs` down. */
const ROUNDING_MS = 2;

const bytesOf = (text: string) => new TextEncoder().encode(text);

/** How a caller gets an id wrong. */
export const FORGERIES = {
  none: (key: LeaseKey) => key,
  revision: (key: LeaseKey) => ({ ...key, sequence: key.sequence + 1 }),
  secret: (key: LeaseKey) => ({ ...key, secret: key.secret.slice(1) + (key.secret.endsWith("0") ? "1" : "0") }),
  names: (key: LeaseKey) => ({ ...key, locks: key.locks.length > 1 ? key.locks.slice(0, -1) : ["l/other"] }),
};
type Forgery = keyof typeof FORGERIES;

/** What the log has answered to an `extend`, a `release` or a `withdraw`. */
interface Answer {
  readonly command: { readonly key: LeaseKey; readonly ttlMs?: number } | Withdrawal;
  readonly result: string | boolean;
}

/** Knows for how long the log has promised each lease, and for how long callers rely on it. */
export class Leases {
  /** The ids that callers have got, oldest first. */
  readonly ids: string[] = [];
  readonly #context: Context;
  /** By revision of the lease, in the time of the world. */
  readonly #times = new Map<number, { token: number; promisedUntilMs: number; reliedUntilMs: number; hasExpired? }>();
  /** Those that no call has got yet. */
  readonly #answers = new Set<Answer>();
  /** What the calls of `extend` have asked for. */
  readonly #extensions: Answer["command"][] = [];

  constructor(context: Context) {
    this.#context = context;
  }

  /** The log has reported the deadline of this lease. */
  notePromise({ sequence, token, endsAtMs }: LockRequest, { logTimeMs }: Step): void {
    const times = this.#times.getOrInsert(sequence, { token, promisedUntilMs: 0, reliedUntilMs: 0 });
    const untilMs = this.#context.run.world.nowMs + (endsAtMs - logTimeMs) * RELIABLE_SHARE;
    times.promisedUntilMs = Math.max(times.promisedUntilMs, untilMs);
  }

  noteAnswer(command: Answer["command"], result: Answer["result"]): void {
    this.#answers.add({ command, result });
  }

  noteExpiry({ sequence, names }: LockRequest): void {
    const { run } = this.#context;
    const earlyMs = this.#times.get(sequence)!.reliedUntilMs - run.world.nowMs;
    assert.ok(earlyMs <= 0, `the lease of ${names.join()} ends ${earlyMs} ms before its holder stops`);
    run.hit("a lease expires");
  }

  /** The lease has left the log with its last copy. */
  noteAbandoned({ sequence, names }: LockRequest): void {
    const { reliedUntilMs } = this.#times.get(sequence)!;
    assert.equal(reliedUntilMs, 0, `the lease of ${names.join()} is given back, but a caller has got it`);
  }

  wasAskedFor(extension: Answer["command"]): boolean {
    return this.#extensions.some((each) => isDeepStrictEqual(each, extension));
  }

  /**
   * @param leastMs - the time to live that the caller has asked for.
   * @param isPassedOn - false if the caller will give the lease back, and does not rely on it.
   */
  judge(caller: Caller, lease: Lease, calledMs: number, leastMs: number, isPassedOn = true): void {
    const { run, patience } = this.#context;
    const { sequence, locks } = decodeLeaseId(lease.id);
    const times = this.#times.get(sequence) ?? assert.fail(`the log has no lease ${sequence}`);
    assert.deepEqual([lease.token, lease.names], [times.token, locks]);
    const remainingMs = lease.remainingMs();
    const untilMs = Math.max(remainingMs > 0 ? run.world.nowMs + remainingMs : 0, calledMs + lease.validMs);
    const excessMs = untilMs - times.promisedUntilMs;
    assert.ok(excessMs <= 0.001, `${caller.client.owner} relies on ${locks.join()} for ${excessMs} ms too long`);
    if (isPassedOn) times.reliedUntilMs = Math.max(times.reliedUntilMs, untilMs);
    if (isPassedOn && !this.ids.includes(lease.id)) this.ids.push(lease.id);
    if (patience.wasTroubled(caller.client, calledMs) || this.#context.isExcused(caller)) return;
    const validLeftMs = calledMs + lease.validMs - run.world.nowMs;
    const waitDriftMs = Math.min((run.world.nowMs - calledMs) * (1 - RELIABLE_SHARE), leastMs * DRIFT_SHARE_MAX);
    const shortestMs = Math.min(remainingMs, validLeftMs + waitDriftMs);
    assert.ok(shortestMs > leastMs / 2 - TRANSIT_MS, `a lease of ${leastMs} ms has only ${shortestMs} ms`);
  }

  async extend(caller: Caller, id: string, forgery: Forgery, ttlMs: number | undefined): Promise<void> {
    const key = FORGERIES[forgery](decodeLeaseId(id));
    const calledMs = this.#context.run.world.nowMs;
    this.#extensions.push({ key, ttlMs: ttlMs ?? 0 });
    const extending = this.#context.lockOf(caller).extend(encodeLeaseId(key), ttlMs === undefined ? {} : { ttlMs });
    const [{ value, reason }] = await Promise.allSettled([extending]);
    if (reason !== undefined && reason.code !== "LOCK_LOST") throw reason;
    this.#takeAnswer({ key, ttlMs: ttlMs ?? 0 }, reason?.reason ?? "held");
    if (value !== undefined) this.judge(caller, value, calledMs, ttlMs ?? 0);
  }

  async release(caller: Caller, id: string, forgery: Forgery): Promise<void> {
    const key = FORGERIES[forgery](decodeLeaseId(id));
    this.#takeAnswer({ key }, await this.#context.lockOf(caller).release(encodeLeaseId(key)));
  }

  async withdraw(caller: Caller, names: string[], { requestId, owner, tokenName }): Promise<void> {
    const options = {
      requestId,
      ...(owner !== undefined && { value: bytesOf(owner) }),
      ...(tokenName !== undefined && { [RELAY]: { tokenName } }),
    };
    const [{ value, reason }] = await Promise.allSettled([this.#context.lockOf(caller).withdraw(names, options)]);
    if (reason !== undefined && reason.code !== "REFUSED") throw reason;
    const requester = { tokenName: tokenName ?? "", hasOwner: owner !== undefined };
    const withdrawal = { secret: requestId, locks: names.toSorted(), value: owner ?? "", requester };
    this.#takeAnswer(withdrawal, reason?.reason ?? value);
  }

  #takeAnswer(command: Answer["command"], result: Answer["result"]): void {
    const answer = this.#answers.values().find((each) => isDeepStrictEqual(each, { command, result }));
    assert.ok(answer !== undefined, `the log has not answered ${JSON.stringify(command)} with ${result}`);
    this.#answers.delete(answer);
  }
}

/** One call of `lease`. It has the members by which the model follows the lock request of an `Acquisition`. */
export class LeaseRequest {
  readonly caller: Caller;
  readonly wish: Wish;
  readonly mayWait: boolean;
  readonly what: string;
  readonly isRepeatable: boolean;
  /** Unless it is the `requestId`, the model learns it from the log. */
  secret: string | undefined;
  outcome: Outcome | null = null;
  session = 0;
  /** The lock request in which this copy waits, or whose grant it has not collected yet. */
  lockRequest: LockRequest | undefined;
  /** The lease that lists this copy as a recipient. */
  received: LockRequest | undefined;
  /** When the log has answered one of its commands with a lease that is held. */
  servedAtMs: number | null = null;
  /** Whether its own command has taken this copy out of the log. */
  wasWithdrawn = false;
  /** Whether a later copy has ended its wait. */
  wasDisplaced = false;
  lease: Lease | null = null;
  isOver = false;
  withdrawsAtMs = Infinity;
  readonly #context: Context;
  readonly #leases: Leases;
  readonly #beganMs: number;
  readonly #deadlineMs: number;
  /** These two are measured by the caller's clock, which stops while its machine sleeps. */
  readonly #beganOwnMs: number;
  #waitMs = 0;
  readonly #firstState: number;
  readonly #abort = new AbortController();

  /**
   * @param options - those of `lease`, and:
   * - `owner`: the value that the caller has chosen. Otherwise it is `defaultValue`, or the client's.
   * - `tokenName`: the client acts as a node does for an HTTP caller with this token.
   * - `declinesAfterMs`: that HTTP caller has gone, so the node gives the lease back.
   * - `isOld`: the client sends no requester.
   */
  constructor(context: Context, leases: Leases, caller: Caller, names: string[], { abortsAt, isOld, ...options }) {
    const { nowMs } = context.run.world;
    const { owner, defaultValue, tokenName = "", requestId } = options;
    this.#context = context;
    this.#leases = leases;
    this.caller = caller;
    this.wish = {
      ...wishOf(names, options, owner ?? defaultValue ?? caller.client.owner),
      ...(requestId !== undefined && !isOld && { requester: { tokenName, hasOwner: owner !== undefined } }),
    };
    this.mayWait = options.ifAvailable !== true;
    this.what = `lease of ${names.join()} by ${caller.client.owner} at ${nowMs}`;
    this.isRepeatable = options.requestId !== undefined;
    this.secret = options.requestId?.replaceAll("-", "");
    this.#beganMs = nowMs;
    this.#beganOwnMs = caller.client.process.clock.nowMs();
    this.#deadlineMs = nowMs + (options.timeoutMs || Infinity);
    this.#firstState = context.states.length - 1;
    if (abortsAt !== undefined) void caller.sleep(abortsAt).then(() => this.giveUp());
    if (options.timeoutMs > 0) this.#expect("its deadline", () => this.isOver, options.timeoutMs);
    context.run.spawn(this.#call(names, options).finally(() => (this.isOver = true)));
  }

  get isAnswered(): boolean {
    return this.isOver;
  }

  get hasTimedOut(): boolean {
    return this.lease === null && this.#context.run.world.nowMs >= this.#deadlineMs - 0.001;
  }

  get isPastHalfTime(): boolean {
    return this.#context.run.world.nowMs >= (this.#beganMs + this.#deadlineMs) / 2 - 2.001;
  }

  giveUp(): void {
    this.#abort.abort();
    this.#expect("its end", () => this.isOver);
  }

  /** Returns the deadline that its command must have, and checks the secret in it. */
  deadlineOf({ secret }): LockRequest["deadline"] {
    assert.equal(secret, (this.secret ??= secret), `${this.what} changes its secret`);
    return { ttlMs: this.wish.ttlMs!, secret };
  }

  /** Whether this call may ask the log for such an extension of its new lease (lock rules 3 and 15). */
  mayExtendBy(ttlMs: number): boolean {
    const allowanceMs = (this.#context.run.world.nowMs - this.#beganMs) * ALLOWANCE_SHARE;
    return this.servedAtMs !== null && ttlMs >= this.wish.ttlMs! && ttlMs <= this.wish.ttlMs! + allowanceMs + 0.001;
  }

  noteServed(): void {
    this.servedAtMs = this.#context.run.world.nowMs;
    this.#waitMs = this.caller.client.process.clock.nowMs() - this.#beganOwnMs;
  }

  /** The log has applied its `acquire`, and has not listed it. */
  noteRefusal(): void {
    this.#expect("the news of its refusal", () => this.isOver || this.outcome === "made");
  }

  /** Called after each step of the model, with the lock request that lists this copy. */
  follow(_lockRequests: LockRequests, listing: LockRequest | undefined, copy?: Copy): void {
    const before = this.lockRequest;
    const living = listing?.state === "lost" ? undefined : listing;
    [this.lockRequest, this.received] = copy?.isRecipient ? [undefined, living] : [living, undefined];
    const isExcused = () => this.#context.isExcused(this.caller);
    if (holds(this.lockRequest) && !holds(before))
      this.#expect("the collection of its grant", () => !holds(this.lockRequest) || isExcused());
    if (before !== undefined && this.lockRequest === undefined && !this.wasWithdrawn)
      this.#expect("the end of its wait", () => this.isOver || this.lockRequest !== undefined || isExcused());
  }

  async #call(names: string[], { owner, defaultValue, tokenName, declinesAfterMs, ...options }): Promise<void> {
    const { run, states, patience } = this.#context;
    let decline: (() => Promise<void>) | undefined;
    const onLease = (given) => (decline = given);
    const given = {
      ...options,
      signal: this.#abort.signal,
      ...(owner !== undefined && { value: bytesOf(owner) }),
      ...(tokenName !== undefined && { [RELAY]: { tokenName, defaultValue: bytesOf(defaultValue), onLease } }),
    };
    const [{ value: lease, reason }] = await Promise.allSettled([
      this.#context.lockOf(this.caller).lease(names, given),
    ]);
    if (lease !== undefined) {
      const declines = tokenName !== undefined && declinesAfterMs !== undefined;
      assert.notEqual(this.servedAtMs, null, `${this.what} returns a lease that the log has not given to it`);
      assert.deepEqual([lease.names, decodeLeaseId(lease.id).secret], [this.wish.names, this.secret]);
      this.#leases.judge(this.caller, lease, this.#beganMs, options.ttlMs, !declines);
      this.#judgeAllowance(lease);
      if (declines) run.spawn(this.caller.sleep(declinesAfterMs).then(() => (this.#expectToLeave(), decline!())));
      else this.lease = lease;
      return;
    }
    if (!this.#explains(reason)) throw reason;
    assert.equal(decline, undefined, `${this.what} fails after it has announced a lease`);
    this.#expectToLeave();
    if (reason.outcome === "unknown") return run.hit("the outcome of a request for a lease is unknown");
    if (reason.code === "LOCK_LOST") return;
    const hasLease = () =>
      this.isRepeatable ? this.servedAtMs !== null : findBySecret(states.at(-1)!.lockRequests, this.secret)?.isLease;
    patience.keep(null, `${this.what} is not-applied, and leaves no lease`, () => !hasLease());
  }

  /** The caller has no lease. A recipient whose session has ended can no longer say so. */
  #expectToLeave(): void {
    const context = this.#context;
    this.withdrawsAtMs = context.run.world.nowMs;
    const isGone = () =>
      this.isRepeatable
        ? (this.lockRequest ?? this.received) === undefined || context.hasSessionEnded(this.session)
        : findBySecret(context.states.at(-1)!.lockRequests, this.secret) === undefined;
    context.patience.keep(
      this.caller.client,
      `${this.what} leaves the log`,
      () => isGone() || context.isExcused(this.caller),
    );
  }

  /** After a long wait, the caller gets a whole lease, as if it had asked only when the log served it (lock rule 15). */
  #judgeAllowance({ validMs }: Lease): void {
    const { run, patience } = this.#context;
    const [waitMs, ttlMs] = [this.#waitMs, this.wish.ttlMs!];
    if (waitMs * (1 - RELIABLE_SHARE) <= ttlMs * DRIFT_SHARE_MAX + ROUNDING_MS) return;
    // If the extension fails, the client returns the lease as it is.
    if (this.#deadlineMs < Infinity && patience.wasTroubled(this.caller.client, this.servedAtMs!)) return;
    run.hit("a long wait needs an allowance for drift");
    const leftMs = validMs - waitMs;
    assert.ok(leftMs >= localLeaseMs(ttlMs) - ROUNDING_MS, `${this.what} has only ${leftMs} ms after its wait`);
  }

  #explains({ code, reason, detail, cause }): boolean {
    const { run, states } = this.#context;
    const isExcused = this.#context.isExcused(this.caller);
    if (["OVERLOADED", "BAD_COMMAND", "REFUSED"].includes(code)) return detail.reason === this.outcome;
    if (code === "ABORTED") return this.#abort.signal.aborted;
    if (code === "DEADLINE") {
      if (!this.mayWait && this.outcome === "busy") return true;
      return cause?.code === "OVERLOADED" ? this.isPastHalfTime : run.world.nowMs >= this.#deadlineMs - 0.001;
    }
    if (code !== "LOCK_LOST") return (code === "SESSION_ENDED" || code === "CLOSED") && isExcused;
    if (this.outcome === "ended") return reason === "lease-ended";
    if (this.outcome !== "made") return false;
    if (this.wasDisplaced) return true;
    const past = states.slice(this.#firstState).map(({ lockRequests }) => findBySecret(lockRequests, this.secret));
    const wasRevoked = past.some((lockRequest) => lockRequest?.state === "revoked");
    if (this.wish.requester !== undefined)
      return reason === "lease-ended" ? this.#context.hasRequestEnded(this.secret) : wasRevoked;
    const hasEnded = past.some((lockRequest, index) => index > 0 && past[index - 1] && lockRequest === undefined);
    return hasEnded || (reason !== "lease-ended" && (wasRevoked || isExcused));
  }

  #expect(what: string, isMet: () => unknown, extraMs = 0): void {
    this.#context.patience.expect(this.caller.client, `${this.what}: ${what}`, isMet, extraMs);
  }
}
