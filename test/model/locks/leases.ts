/** Judges the calls for leases: `lease`, `extend` and `release` (lock rules 7, 9 and 10). */
import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { decodeLeaseId, encodeLeaseId, type Lease } from "@quorate/lock";
import type { Caller } from "../harness/run.ts";
import type { Context } from "./acquisition.ts";
import {
  type LockRequest,
  type LockRequests,
  findBySecret,
  holds,
  type LeaseKey,
  type Outcome,
  type Step,
  type Wish,
  wishOf,
} from "./plain-locks.ts";

/** The holder's clock may be 2 % slow, and the log's 2 % fast. */
const RELIABLE_SHARE = 0.98 / 1.02;
/** Without faults, a call takes at most this much of the time of its lease. */
const TRANSIT_MS = 100;

/** How a caller gets an id wrong. */
export const FORGERIES = {
  none: (key: LeaseKey) => key,
  revision: (key: LeaseKey) => ({ ...key, sequence: key.sequence + 1 }),
  secret: (key: LeaseKey) => ({ ...key, secret: key.secret.slice(1) + (key.secret.endsWith("0") ? "1" : "0") }),
  names: (key: LeaseKey) => ({ ...key, locks: key.locks.length > 1 ? key.locks.slice(0, -1) : ["l/other"] }),
};
type Forgery = keyof typeof FORGERIES;

/** What the log has answered to an `extend` or a `release`. */
interface Answer {
  readonly command: { readonly key: LeaseKey; readonly ttlMs?: number };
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

  /** @param leastMs - the time to live that the caller has asked for. */
  judge(caller: Caller, lease: Lease, calledMs: number, leastMs: number): void {
    const { run, patience } = this.#context;
    const { sequence, locks } = decodeLeaseId(lease.id);
    const times = this.#times.get(sequence) ?? assert.fail(`the log has no lease ${sequence}`);
    assert.deepEqual([lease.token, lease.names], [times.token, locks]);
    const remainingMs = lease.remainingMs();
    const untilMs = Math.max(remainingMs > 0 ? run.world.nowMs + remainingMs : 0, calledMs + lease.validMs);
    const excessMs = untilMs - times.promisedUntilMs;
    assert.ok(excessMs <= 0.001, `${caller.client.owner} relies on ${locks.join()} for ${excessMs} ms too long`);
    times.reliedUntilMs = Math.max(times.reliedUntilMs, untilMs);
    if (!this.ids.includes(lease.id)) this.ids.push(lease.id);
    if (patience.wasTroubled(caller.client, calledMs) || this.#context.isExcused(caller)) return;
    const validLeftMs = calledMs + lease.validMs - run.world.nowMs;
    const waitDriftMs = (run.world.nowMs - calledMs) * (1 - RELIABLE_SHARE);
    const shortestMs = Math.min(remainingMs, validLeftMs + waitDriftMs);
    assert.ok(shortestMs > leastMs / 2 - TRANSIT_MS, `a lease of ${leastMs} ms has only ${shortestMs} ms`);
  }

  async extend(caller: Caller, id: string, forgery: Forgery, ttlMs: number | undefined): Promise<void> {
    const key = FORGERIES[forgery](decodeLeaseId(id));
    const calledMs = this.#context.run.world.nowMs;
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
  /** Its lock request, while that belongs to its session. */
  lockRequest: LockRequest | undefined;
  /** Whether the log has answered one of its commands with a lease that is held. */
  wasServed = false;
  lease: Lease | null = null;
  isOver = false;
  withdrawsAtMs = Infinity;
  readonly #context: Context;
  readonly #leases: Leases;
  readonly #beganMs: number;
  readonly #deadlineMs: number;
  readonly #firstState: number;
  readonly #abort = new AbortController();

  constructor(context: Context, leases: Leases, caller: Caller, names: string[], { abortsAt, ...options }) {
    const { nowMs } = context.run.world;
    this.#context = context;
    this.#leases = leases;
    this.caller = caller;
    this.wish = wishOf(names, options, caller.client.owner);
    this.mayWait = options.ifAvailable !== true;
    this.what = `lease of ${names.join()} by ${caller.client.owner} at ${nowMs}`;
    this.isRepeatable = options.requestId !== undefined;
    this.secret = options.requestId?.replaceAll("-", "");
    this.#beganMs = nowMs;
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

  follow(_lockRequests: LockRequests, lockRequest: LockRequest | undefined): void {
    if (holds(lockRequest) && !holds(this.lockRequest))
      this.#expect(
        "the collection of its grant",
        () => !holds(this.lockRequest) || this.#context.isExcused(this.caller),
      );
    this.lockRequest = lockRequest;
  }

  async #call(names: string[], { value, ...options }): Promise<void> {
    const { run, states, patience } = this.#context;
    const given = { ...options, signal: this.#abort.signal, ...(value && { value: new TextEncoder().encode(value) }) };
    const [{ value: lease, reason }] = await Promise.allSettled([
      this.#context.lockOf(this.caller).lease(names, given),
    ]);
    if (lease !== undefined) {
      this.lease = lease;
      assert.ok(this.wasServed, `${this.what} returns a lease that the log has not given to it`);
      assert.deepEqual([lease.names, decodeLeaseId(lease.id).secret], [this.wish.names, this.secret]);
      return this.#leases.judge(this.caller, lease, this.#beganMs, options.ttlMs);
    }
    if (!this.#explains(reason)) throw reason;
    this.withdrawsAtMs = run.world.nowMs;
    const findLeft = () =>
      this.isRepeatable ? this.lockRequest : findBySecret(states.at(-1)!.lockRequests, this.secret);
    const isGone = () => [undefined, "lost"].includes(findLeft()?.state) || this.#context.isExcused(this.caller);
    patience.keep(this.caller.client, `${this.what} leaves the log`, isGone);
    if (reason.outcome === "unknown") return run.hit("the outcome of a request for a lease is unknown");
    if (reason.code === "LOCK_LOST") return;
    const hasLease = () => (this.isRepeatable ? this.wasServed : findLeft()?.isLease);
    patience.keep(null, `${this.what} is not-applied, and leaves no lease`, () => !hasLease());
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
    const past = states.slice(this.#firstState).map(({ lockRequests }) => findBySecret(lockRequests, this.secret));
    const hasEnded = past.some((lockRequest, index) => index > 0 && past[index - 1] && lockRequest === undefined);
    if (reason === "lease-ended") return hasEnded;
    const hasPassedOn = this.isRepeatable && this.lockRequest === undefined;
    return hasEnded || hasPassedOn || isExcused || past.some((lockRequest) => lockRequest?.state === "revoked");
  }

  #expect(what: string, isMet: () => unknown, extraMs = 0): void {
    this.#context.patience.expect(this.caller.client, `${this.what}: ${what}`, isMet, extraMs);
  }
}
