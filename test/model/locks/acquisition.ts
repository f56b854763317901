/** One call of `acquire`, `tryAcquire`, `withLock` or `campaign`, and all that its caller may see until the release. */
import assert from "node:assert/strict";
import { type Election, type HeldLock, type Leadership, type LockClient } from "@quorate/lock";
import { localLeaseMs } from "@quorate/machine";
import type { Patience } from "../harness/patience.ts";
import type { Caller, Run } from "../harness/run.ts";
import { findBlamed } from "./blame.ts";
import {
  type LockRequest,
  type LockRequests,
  holds,
  isDelayed,
  type Limits,
  type Outcome,
  SESSION_TTL_MS,
  type Wish,
  wishOf,
} from "./plain-locks.ts";

/** A holder relies on a confirmation for at most this long, because its clock may be 2 % slow and the log's 2 % fast. */
const LEASE_MS = (SESSION_TTL_MS * 0.98) / 1.02;
/** A lock with less time left is in jeopardy. */
const JEOPARDY_MS = localLeaseMs(SESSION_TTL_MS) / 3;
/** A client whose deadline is at least this far off has the time to find out whom it waits for. */
const DIAGNOSIS_MS = 200;
/** How far the age of a grant may be off without faults. */
const AGE_ERROR_MS = 100;
/** The uptime is coarse, so the lease clock may gain this much. */
const CLOCK_GAIN_MS = 10;
/** The deadline in the log follows `holdMsMax` by this time, and by less than 10 % more for the clocks (lock rule 8). */
const HOLD_GRACE_MS = 500;

export interface Context {
  readonly run: Run;
  readonly patience: Patience;
  readonly limits: Limits;
  /** All states of the locks so far, each with the time of the world at which it began. */
  readonly states: readonly { readonly lockRequests: LockRequests; readonly atMs: number }[];
  /** Whether the request with this secret has left a tombstone. */
  hasRequestEnded(secret: string | undefined): boolean;
  hasSessionEnded(session: number): boolean;
  /** @param isSecond - whether to take another lock client of the same session. */
  lockOf(caller: Caller, isSecond?: boolean): LockClient;
  /** Whether the caller's machine has slept, or its wall clock was set, lately. Its timers may then be late. */
  hasOddClock(caller: Caller): boolean;
  electionOf(caller: Caller, name: string): Election;
  /** The log has granted the lock request, or has told its owner that it is not revoked. */
  noteConfirmation(acquisition: Acquisition): void;
  /** Whether the caller has closed its client, or a fault may have cost it its session or a confirmation. */
  isExcused(caller: Caller): boolean;
  /** Whether the caller's `close()` may still wait for a function. Until then, it keeps the locks of all that it interrupted. */
  isWindingDown(caller: Caller): boolean;
}

const bytesOf = (text: string) => new TextEncoder().encode(text);

export class Acquisition {
  readonly caller: Caller;
  readonly wish: Wish;
  readonly mayWait: boolean;
  /** The model's answer to the command. */
  outcome: Outcome | null = null;
  /** The session in which the log has made the lock request. */
  session = 0;
  /** Its present state in the model. */
  lockRequest: LockRequest | undefined;
  /** When the log has granted or confirmed it, which is after the start of that lease, and when that answer could arrive at the earliest. */
  readonly confirmations: { readonly atMs: number; readonly arrivalMs: number }[] = [];
  wasForcedNow = false;
  wasWithdrawn = false;
  held: HeldLock | null = null;
  leadership: Leadership | null = null;
  /** From this time on, the client may take the lock request out of the log. */
  withdrawsAtMs = Infinity;
  isOver = false;
  deadlineMs = Infinity;
  grantedAtMs = Infinity;
  /** Whether the log has refused the lock request, as at a limit. */
  wasRefused = false;
  /** Whether its function under `withLock` is running. */
  isWorking = false;
  readonly what: string;
  readonly beganMs: number;
  readonly #context: Context;
  readonly #firstState: number;
  /** Counts the lock requests of its caller. */
  readonly #number: number;
  readonly #abort = new AbortController();
  readonly #tokens: number[] = [];
  #leave = (): void => undefined;
  readonly #holdMsMax: number;
  /** When that time is over. */
  #holdEndMs = Infinity;
  /** The holder may stop from then on. That is before `#holdEndMs` only if a fault has delayed its answers (lock rules 3 and 8). */
  #earliestHoldEndMs = Infinity;
  #isAnswered = false;
  #wasRevoked = false;
  /** Whether the lock request has ended otherwise than by a command of its holder. */
  #wasTaken = false;
  #isDelayed = false;
  #wasDelayed = false;
  #hasHeardOfDelay = false;
  readonly #hearsOfDelays: boolean;
  /** Once revoked, it works on until its lock is lost. Under `withLock`, it also ignores its signal. */
  readonly #isStubborn: boolean;
  /** Its signal fires so many milliseconds after the call, or at that moment. */
  readonly #abortsAt: number | "start" | "grant" | undefined;

  /** @param options - their `value` is a text, or undefined for the default. */
  constructor(context: Context, caller: Caller, number: number, method: string, names: string[], options) {
    const { isStubborn, abortsAt, value, ...others } = options;
    this.#isStubborn = isStubborn;
    this.#abortsAt = abortsAt;
    this.#holdMsMax = options.holdMsMax || Infinity;
    this.#number = number;
    this.beganMs = context.run.world.nowMs;
    this.#firstState = context.states.length - 1;
    this.#context = context;
    this.caller = caller;
    this.mayWait = method !== "tryAcquire" && options.ifAvailable !== true;
    this.#hearsOfDelays = options.onDelayed === true;
    this.what = `${method} of ${names.join()} by ${caller.client.owner} at ${context.run.world.nowMs}`;
    this.wish = wishOf(names, options, caller.client.owner);
    if (abortsAt === "start") this.#abort.abort();
    if (typeof abortsAt === "number") void caller.sleep(abortsAt).then(() => this.giveUp());
    context.run.spawn(this.#call(method, names, others, value).finally(() => (this.isOver = true)));
  }

  get isAnswered(): boolean {
    return this.#isAnswered;
  }

  /** The client withdraws at once, but its error may still wait for the name of the holder. */
  get hasTimedOut(): boolean {
    return this.held === null && this.#context.run.world.nowMs >= this.deadlineMs - 0.001;
  }

  /** Less the slack of a timer. Before that, no lock request may leave its queue (lock rule 4). */
  get isPastHalfTime(): boolean {
    return this.#context.run.world.nowMs >= (this.beganMs + this.deadlineMs) / 2 - 2.001;
  }

  /** Stops waiting, or releases. */
  giveUp(): void {
    this.#abort.abort();
    this.#leave();
    this.#expect("its end", () => this.isOver);
  }

  /** Returns the deadline that its command must have, and checks the time in it. */
  deadlineOf({ ttlMs = Infinity }): LockRequest["deadline"] {
    const leastMs = this.#holdMsMax + HOLD_GRACE_MS;
    assert.ok(ttlMs >= leastMs && ttlMs <= 1.1 * leastMs, `${this.what} asks for a deadline of ${ttlMs} ms`);
    return ttlMs === Infinity ? undefined : { ttlMs, secret: "" };
  }

  /** A holder must not rely on more than the log has confirmed. */
  judgeLease(): void {
    const { held } = this;
    if (held === null || !this.caller.client.process.isRunning) return;
    const remainingMs = held.remainingMs();
    const { nowMs } = this.#context.run.world;
    const confirmedMs = this.confirmations.findLast(({ arrivalMs }) => arrivalMs <= nowMs)?.atMs ?? -Infinity;
    const allowedMs = Math.max(0, confirmedMs + LEASE_MS - nowMs);
    assert.ok(remainingMs <= allowedMs + 0.001, `${this.what} counts on ${remainingMs} ms, not on ${allowedMs}`);
    const holdLeftMs = Math.max(0, this.#holdEndMs - nowMs);
    assert.ok(remainingMs <= holdLeftMs + CLOCK_GAIN_MS, `${this.what} counts on more than its holdMsMax`);
    // Then `remainingMs` says nothing about the lease.
    if (remainingMs >= holdLeftMs - CLOCK_GAIN_MS) return;
    if (held.state !== "held")
      return assert.ok(held.revoked || remainingMs < LEASE_MS / 3, `${this.what} is ${held.state} too early`);
    // The deadline in the log also limits `remainingMs`, and a step of the wall clock brings it nearer (lock rule 7).
    const mayDeadlineBeNear =
      this.#holdMsMax < Infinity &&
      (this.#context.hasOddClock(this.caller) || nowMs + remainingMs >= this.#earliestHoldEndMs - CLOCK_GAIN_MS);
    assert.ok(mayDeadlineBeNear || remainingMs > 0.95 * (LEASE_MS / 3), `${this.what} is not in jeopardy`);
  }

  /** The wall clock has just jumped beyond the lease. It may be wrong, so the lock is in doubt, but not lost. */
  judgeJump(): void {
    const { held } = this;
    const { run, patience } = this.#context;
    if (held === null || this.#hasEnded(held)) return;
    assert.throws(() => held.assertHeld(), { code: "LOCK_LOST" }, `${this.what} ignores the wall clock`);
    assert.notEqual(held.state, "held");
    run.hit("a lock is in doubt");
    const sinceMs = run.world.nowMs - SESSION_TTL_MS;
    const hasReason = () =>
      this.#wasRevoked ||
      this.wasForcedNow ||
      this.#isTooLong(held) ||
      patience.wasTroubled(this.caller.client, sinceMs);
    const isOut = () => ["held", "released"].includes(held.state) || hasReason() || this.caller.isClosed;
    this.#expect("the end of its doubt", isOut);
  }

  /** Called after each step of the model. */
  follow(lockRequests: LockRequests, lockRequest: LockRequest | undefined): void {
    const before = this.lockRequest;
    this.lockRequest = lockRequest;
    if (lockRequest?.state === "revoked" && !this.#wasRevoked) {
      this.#wasRevoked = true;
      this.#context.run.hit("a holder is revoked");
      const hasHeard = () => this.isOver || (this.held !== null && (this.held.revoked || this.#hasEnded(this.held)));
      this.#expect("the news of its revocation", hasHeard, SESSION_TTL_MS / 3);
    }
    const isDelayedNow = lockRequest !== undefined && isDelayed(lockRequests, lockRequest);
    if (isDelayedNow && !this.#isDelayed && this.#hearsOfDelays)
      this.#expect("onDelayed", () => this.#hasHeardOfDelay || !this.#isDelayed || this.#isAnswered);
    this.#isDelayed = isDelayedNow;
    this.#wasDelayed ||= isDelayedNow;
    if (holds(lockRequest) && !holds(before)) {
      this.#tokens.push(lockRequest!.token);
      this.grantedAtMs = this.#context.run.world.nowMs;
      this.#context.noteConfirmation(this);
      const { hit } = this.#context.run;
      if (this.#wasDelayed) hit("a waiter is granted after a lock delay");
      if (before !== undefined && this.wish.names.length > 1) hit("a waiter is granted several locks at once");
      if (before !== undefined && this.wish.mode === "permits") hit("a waiter is granted permits");
      if (this.#abortsAt === "grant") void this.caller.sleep(0).then(() => this.giveUp());
      if (this.#isAnswered || this.#abort.signal.aborted) hit("a lock is granted to a caller that has given up");
      // A client repeats `acquire` if its session has changed. If the grant was taken meanwhile, that queues a new lock
      // request.
      this.#expect("the news of its grant", () => this.#isAnswered || this.lockRequest?.state === "queued");
    }
    if (holds(before) && !holds(lockRequest)) this.#judgeEnd();
  }

  /** The lock may pass on, so its holder must know that it is gone. */
  #judgeEnd(): void {
    const { held } = this;
    this.#wasTaken = !this.wasWithdrawn;
    if (held === null || !this.caller.client.process.isAlive || this.#hasEnded(held)) return;
    if (this.wasForcedNow) return this.#expect("the news of its loss", () => this.#hasEnded(held), SESSION_TTL_MS / 3);
    const mayBeLate = this.caller.client.process.isStopped || this.#context.hasOddClock(this.caller);
    assert.ok(mayBeLate, `${this.what}: its signal is late`);
    this.#context.run.hit("a frozen holder loses its lock");
    assert.throws(() => held.assertHeld(), { code: "LOCK_LOST" }, `${this.what} is trusted too long`);
    assert.deepEqual([held.state, held.remainingMs()], ["lost", 0]);
  }

  #isTooLong(held: HeldLock): boolean {
    return held.signal.reason?.reason === "lock-held-too-long";
  }

  #hasEnded(held: HeldLock): boolean {
    return held.signal.aborted || this.withdrawsAtMs < Infinity;
  }

  async #call(method: string, names: string[], all, value?: string): Promise<void> {
    const { holdMs, exit, onDelayed, isSecond, ...drawn } = all;
    const { run } = this.#context;
    const lock = this.#context.lockOf(this.caller, isSecond);
    const options = { ...drawn, signal: this.#abort.signal, ...(onDelayed && { onDelayed: this.#onDelayed }) };
    const given = [names.length === 1 ? names[0]! : names, { ...options, ...(value && { value: bytesOf(value) }) }];
    this.deadlineMs = run.world.nowMs + (drawn.timeoutMs || Infinity);
    if (drawn.timeoutMs > 0) this.#expect("its deadline", () => this.#isAnswered, drawn.timeoutMs);
    if (!this.mayWait) this.#expect("an answer", () => this.#isAnswered);
    try {
      if (method === "withLock") return await this.#withLock(lock, given, holdMs, exit === "dispose");
      if (method === "campaign") {
        const elected = await this.#context.electionOf(this.caller, names[0]!).campaign(bytesOf(value!), options);
        this.leadership = run.cover("Leadership", elected);
      }
      const granted = this.leadership?.held ?? (await lock[method](...given));
      if (granted === null) return assert.equal(this.outcome, "busy", `${this.what} is refused`);
      await this.#hold(granted, holdMs);
      if (exit === "dispose") await (this.leadership ?? this.held!)[Symbol.asyncDispose]();
      else await (this.leadership?.resign() ?? Promise.all([this.held!.release(), this.held!.release()]));
      this.#judgeRelease(() => this.held!.assertHeldUntilRelease());
    } catch (error) {
      if (!this.#explains(error)) throw error;
      this.withdrawsAtMs = Math.min(this.withdrawsAtMs, run.world.nowMs);
    } finally {
      this.#isAnswered = true;
      const isGone = () => this.lockRequest === undefined || this.lockRequest.state === "lost";
      const what = `${this.what} leaves the log`;
      const isKept = () => method === "withLock" && this.held !== null && this.#context.isWindingDown(this.caller);
      const limitMs = this.wish.delayMs + SESSION_TTL_MS;
      this.#context.patience.keep(this.caller.client, what, () => isGone() || isKept(), limitMs);
      if (!this.held?.signal.aborted) this.#expect("its withdrawal", () => isGone() || this.#isExcused());
    }
  }

  async #withLock(lock, [names, options], holdMs: number, throws: boolean): Promise<void> {
    const result = new Error("the result of the work");
    const work = async (held: HeldLock) => {
      if (!this.#isStubborn) held.signal.addEventListener("abort", () => this.#leave());
      this.isWorking = true;
      await this.#hold(held, holdMs).finally(() => (this.isWorking = false));
      if (throws && held.signal.aborted) held.assertHeld();
      if (throws) throw result;
      return result;
    };
    const [{ value, reason }] = await Promise.allSettled([lock.withLock(names, work, options)]);
    if (value === null) return assert.deepEqual([this.outcome, this.held], ["busy", null], `${this.what} is refused`);
    if (this.held === null) throw reason;
    assert.notEqual(reason?.outcome, "not-applied", `${this.what} has begun its work`);
    if (throws && this.held.signal.aborted && reason !== result) return assert.equal(reason.code, "LOCK_LOST");
    if (throws) return assert.equal(reason, result);
    this.#judgeRelease(() => {
      if (reason !== undefined) throw reason;
      assert.equal(value, result);
    });
  }

  /** Resolves when the holder is about to release. */
  async #hold(granted: HeldLock, holdMs: number): Promise<void> {
    const { run } = this.#context;
    // Only the lock client calls the others.
    const held = (this.held = run.cover("HeldLock", granted, ["handleStatus", "checkClocks"]));
    this.#isAnswered = true;
    this.#holdEndMs = run.world.nowMs + this.#holdMsMax;
    const wasTroubled = this.#context.patience.wasTroubled(this.caller.client, this.beganMs);
    const provenEndMs = wasTroubled ? this.beganMs + this.#holdMsMax + HOLD_GRACE_MS : Infinity;
    this.#earliestHoldEndMs = Math.min(this.#holdEndMs, provenEndMs);
    assert.deepEqual([held.names, held.token], [this.wish.names, this.#tokens.at(-1)], `${this.what} is granted`);
    assert.ok(holds(this.lockRequest) || this.wasForcedNow || this.#isExcused(), `${this.what} has an old grant`);
    if (!holds(this.lockRequest)) this.#judgeEnd();
    this.judgeLease();
    const states = [held.state];
    held.onState((state) => {
      if (state === "held" && states.at(-1) === "jeopardy") run.hit("a lock in jeopardy is held again");
      states.push(state);
      if (state === "lost") this.withdrawsAtMs = run.world.nowMs + this.wish.delayMs;
      if (this.#isTooLong(held))
        this.#expect("its end in the log", () => !holds(this.lockRequest) || this.#isExcused(), this.wish.delayMs);
      run.spawn(Promise.resolve().then(() => this.#judgeState(states, held)));
    });
    held.onState(() => states.push("a listener that has unsubscribed"))();
    const { clock } = await this.caller.client.client.session({ timeoutMs: 0 });
    const began = clock.read();
    const dueMs = run.world.nowMs + holdMs;
    if (!this.#abort.signal.aborted)
      await new Promise<void>((resolve) => void this.caller.sleep(holdMs).then((this.#leave = resolve)));
    while (this.#isStubborn && this.#wasRevoked && !held.signal.aborted && !this.#abort.signal.aborted)
      await this.caller.sleep(50);
    const heard = states.at(-1);
    const { state } = held;
    // If this timer was on time, all earlier ones have fired.
    const isOnTime = Math.abs(run.world.nowMs - dueMs) < 0.001 && !this.#context.hasOddClock(this.caller);
    // The uptime is coarse, so even without a sleep the lease clock gains up to 10 ms on the clock of the timers.
    const ended = clock.read();
    const gainMs = ended.elapsedMsMax - began.elapsedMsMax - (ended.nowMs - began.nowMs);
    const isEarlyJeopardy =
      heard === "held" && state === "jeopardy" && held.remainingMs() + gainMs > JEOPARDY_MS - 0.002;
    const isEarlyLoss = (heard === "jeopardy" || this.#isTooLong(held)) && state === "lost" && gainMs > 0.001;
    if (isOnTime && !isEarlyJeopardy && !isEarlyLoss) assert.equal(heard, state, `${this.what}: a timer is late`);
    this.judgeLease();
    assert.equal(state, states.at(-1), "onState misses a change");
    assert.equal(held.signal.aborted, state === "lost");
    if (state === "lost") return;
    assert.ok(run.world.nowMs <= this.#holdEndMs + CLOCK_GAIN_MS, `${this.what} outlasts its holdMsMax`);
    assert.ok(state === "jeopardy" || !held.revoked);
    if (held.remainingMs() > 0) held.assertHeld();
    else assert.ok(this.#context.hasOddClock(this.caller), `${this.what} is in doubt without a reason`);
    this.withdrawsAtMs = run.world.nowMs;
  }

  #judgeState(states: string[], held: HeldLock): void {
    assert.match(states.join(" "), /^(?:jeopardy )?(?:held jeopardy )*(?:held )?(?:held|jeopardy|lost|released)$/u);
    assert.ok(this.#wasRevoked || this.wasForcedNow || !held.revoked, `${this.what} reports a false revocation`);
    if (this.#isTooLong(held)) {
      this.#context.run.hit("a holder exceeds its time");
      const { nowMs } = this.#context.run.world;
      return assert.ok(nowMs >= this.#earliestHoldEndMs - CLOCK_GAIN_MS, `${this.what} is lost early`);
    }
    if (this.wasForcedNow || this.#isExcused() || ["held", "released"].includes(states.at(-1)!)) return;
    assert.ok(held.revoked, `${this.what} became ${states.at(-1)} without a reason`);
  }

  /** @param assertHeld - must throw if the lock was lost before its release. */
  #judgeRelease(assertHeld: () => void): void {
    const isLost = this.held!.signal.aborted;
    assert.equal(this.held!.state, isLost ? "lost" : "released");
    // The holder waits for no answer after an abort or the end of its session.
    const isAnswered = !isLost && !this.#abort.signal.aborted && !this.#isExcused();
    if (isAnswered) assert.ok(!holds(this.lockRequest), `${this.what}: the release has returned early`);
    if (isLost || (isAnswered && this.#wasTaken)) assert.throws(assertHeld, { code: "LOCK_LOST" });
    else if (!this.#wasTaken && !this.#isExcused()) assertHeld();
  }

  #judgeBlame(error): void {
    const { run, states, limits, patience } = this.#context;
    const isCalm = !patience.wasTroubled(this.caller.client, this.beganMs) && !this.#isExcused();
    if (error.detail.busyLock === undefined) {
      // Nodes with low limits can overload a client without any fault. A lock request that it sheds never reaches the
      // log.
      const isThrottled = ["port.inFlightMax", "log.waitingCommandsMax"].some((name) => name in run.world.lowLimits);
      const wasShed = isThrottled && error.cause?.detail?.shedBy === "client";
      const hadTime = this.mayWait && !wasShed && this.deadlineMs - this.beganMs >= DIAGNOSIS_MS;
      const mustKnow = isCalm && hadTime && this.#tokens.length === 0 && this.wish.names.length === 1;
      return assert.ok(!mustKnow, `${this.what} does not say whom it has waited for: ${error.message}`);
    }
    const wanted = { ...this.wish, session: this.session, claim: this.#number, state: "queued" } as LockRequest;
    const found = states
      .slice(this.#firstState)
      .map(({ lockRequests }) => findBlamed(error, lockRequests, wanted, limits.describedMax));
    const blamed = found.filter((each) => each !== null);
    assert.ok(blamed.length > 0, `${this.what} blames ${JSON.stringify(error.detail)} as ${error.reason}`);
    run.hit("a late acquisition names the holder");
    const { heldForMs } = error.detail;
    if (heldForMs === undefined || !isCalm || run.wasUpset) return;
    const ageOf = ({ token }) =>
      run.world.nowMs - states.find(({ lockRequests }) => lockRequests.some((each) => each.token === token))!.atMs;
    const isRight = blamed.some((holder) => Math.abs(ageOf(holder) - heldForMs) < AGE_ERROR_MS);
    assert.ok(isRight, `${this.what} says that the lock was held for ${heldForMs} ms`);
  }

  #explains(error): boolean {
    const { code, reason, outcome, detail } = error;
    const { run, patience } = this.#context;
    if (["ABORTED", "DEADLINE", "OVERLOADED"].includes(code) && this.held === null) {
      assert.equal(outcome, "not-applied");
      if (code === "DEADLINE") this.#judgeBlame(error);
    }
    if (code === "OVERLOADED" || code === "BAD_COMMAND") {
      this.wasRefused = true;
      if (code === "OVERLOADED") run.hit("a lock request is refused at a limit");
      return detail.reason === this.outcome && (code === "BAD_COMMAND") === (this.outcome === "permits-differ");
    }
    if (reason === "lock-unanswered" && !this.mayWait && this.outcome === "busy") return true;
    if (reason === "lock-busy" || reason === "lock-held-by-self") {
      assert.notEqual(this.outcome, null, `${this.what} is called busy, but the log has not seen it`);
      if (!this.mayWait) return this.outcome === "busy";
    }
    if (code === "ABORTED") return this.#abort.signal.aborted;
    // Several faults in a row can outlast the timeout of a release.
    if (code === "DEADLINE" && this.held !== null)
      return outcome === "unknown" && patience.wasTroubled(this.caller.client, run.world.nowMs);
    // The client sheds a command that has waited for most of its time, as for a new leader.
    if (code === "DEADLINE" && error.cause?.code === "OVERLOADED") return this.isPastHalfTime;
    if (code === "DEADLINE") return run.world.nowMs >= this.deadlineMs - 0.001;
    if (code === "LOCK_LOST" && this.held === null) return this.wasForcedNow || this.#wasRevoked || this.#isExcused();
    return (code === "SESSION_ENDED" || code === "CLOSED") && this.#isExcused();
  }

  readonly #onDelayed = (remainingMs: number): void => {
    this.#hasHeardOfDelay = true;
    const isRight = this.#wasDelayed && remainingMs >= 0 && remainingMs <= 1_000.001;
    assert.ok(isRight, `${this.what} hears of a delay of ${remainingMs} ms`);
  };

  #isExcused(): boolean {
    return this.#context.isExcused(this.caller);
  }

  #expect(what: string, isMet: () => unknown, extraMs = 0): void {
    this.#context.patience.expect(this.caller.client, `${this.what}: ${what}`, isMet, extraMs);
  }
}
