import {
  argument,
  type Clock,
  errorAfterWorkBegan,
  LeaseClock,
  type LeasedRuns,
  leasedRunsOf,
  QuorateError,
  waitBriefly,
} from "@quorate/base";
import {
  type Caller,
  type CallOptions,
  callOptionsOf,
  defaultTimeoutOf,
  DRIFT_DEFAULT,
  type ReadOptions,
  readOptionsOf,
  type SessionLease,
} from "@quorate/machine";

import type { LockMode, Requester, Want } from "../machine/lock-request.ts";
import { encodeCommand, type ForcedClaim, decodeResult } from "../machine/command.ts";
import { LISTED_LOCKS_MAX, LOCK_NAME_LENGTH_MAX, PERMITS_MAX } from "../machine/limits.ts";
import { LOCK_MACHINE } from "../machine/machine.ts";
import { decodeAnswer, type AuditEntry, type LockAnswer, type LockQuery, encodeQuery } from "../machine/query.ts";
import { RequestConfirmer } from "./request-confirmer.ts";
import { acquireLocks, deadlineOfHold } from "./acquire.ts";
import type { Acquisition } from "./request-steps.ts";
import { LOCK_ARGUMENTS, LOCK_CLIENT_ARGUMENTS } from "./arguments.ts";
import { closingError, unexpectedAnswerError } from "./errors.ts";
import { type HeldLock, interruptHolder } from "./held-lock.ts";
import { Leases, RELAY, type Relayed } from "./lease.ts";
import { decodeLeaseId, drawSecret } from "./lease-id.ts";
import type {
  AcquireOptions,
  ExtendOptions,
  ForceOptions,
  IfAvailableOptions,
  Lease,
  LeaseOptions,
  LockClient,
  LockListing,
  WithdrawOptions,
} from "./lock-client.ts";
import { secretOfRequestId } from "./request-id.ts";
import { SharedListings } from "./shared-listings.ts";

/**
 * Default lock delay, in milliseconds of log time: how long a lock stays closed after its holder
 * disappeared without releasing it.
 */
export const DELAY_MS_DEFAULT = 1000;

/** Options of `lock()`. */
export interface LockClientOptions {
  /**
   * Upper bound on clock drift, as a fraction from 0 to less than 1. Must be the same as the option
   * `drift` of the client that is passed as `caller`. The default is 0.02.
   */
  readonly drift?: number;
  /**
   * Default `value` of acquired locks, which tells others who holds them, for instance `host:pid`.
   * The default is empty.
   */
  readonly owner?: string;
  /** Returns 32 hexadecimal digits for the id of a lease. The default is a cryptographic source; only a simulation has another. */
  readonly drawSecret?: (() => string) | undefined;
}

/**
 * The last number that was given to a lock request, per caller. All lock clients of
 * one caller share its session, so they must not reuse each other's numbers.
 */
const requestNumbers = /* @__PURE__ */ new WeakMap<Caller, number>();

/**
 * Creates a lock client. Its locks belong to the session of `caller`, and are lost when that
 * session ends. After each renewal of the session, the client asks the log whether the locks are
 * still held.
 */
export function lock(caller: Caller, clock: Clock, options: LockClientOptions = {}): LockClient {
  argument.checkArguments("lock", LOCK_CLIENT_ARGUMENTS, arguments);
  return argument.withCheckedArguments("lock", new CallerLocks(caller, clock, options) as LockClient, LOCK_ARGUMENTS);
}

type Work<T> = (held: HeldLock) => T | Promise<T>;

class CallerLocks implements LockClient {
  readonly #caller: Caller;
  readonly #clock: Clock;
  readonly #drift: number;
  readonly #defaultTimeoutMs: number;
  readonly #owner: Uint8Array;
  readonly #confirmers = new WeakMap<SessionLease, RequestConfirmer>();
  readonly #listings: SharedListings;
  readonly #runs: LeasedRuns;
  readonly #drawSecret: () => string;
  #leases: Leases | null = null;

  constructor(caller: Caller, clock: Clock, options: LockClientOptions) {
    const { drift = DRIFT_DEFAULT, owner = "" } = options;
    this.#drawSecret = options.drawSecret ?? drawSecret;
    this.#caller = caller;
    this.#clock = clock;
    this.#drift = drift;
    this.#runs = leasedRunsOf(caller);
    this.#listings = new SharedListings(clock, (name, limits) => this.describe(name, limits));
    this.#defaultTimeoutMs = defaultTimeoutOf(caller);
    this.#owner = new TextEncoder().encode(owner);
  }

  async acquire(names: string | readonly string[], options: Partial<IfAvailableOptions> = {}): Promise<HeldLock> {
    const held = await this.#acquire(names, options, options.ifAvailable ? "throw" : "wait");
    if (held === null) throw unexpectedAnswerError("acquire", "busy");
    return held;
  }

  async tryAcquire(names: string | readonly string[], options: AcquireOptions = {}): Promise<HeldLock | null> {
    return this.#acquire(names, options, "return-null");
  }

  withLock<T>(names: string | readonly string[], work: Work<T>, options: IfAvailableOptions): Promise<T | null>;
  withLock<T>(names: string | readonly string[], work: Work<T>, options?: AcquireOptions): Promise<T>;
  async withLock<T>(
    names: string | readonly string[],
    work: Work<T>,
    options: Partial<IfAvailableOptions> = {},
  ): Promise<T | null> {
    const held = await (options.ifAvailable ? this.tryAcquire(names, options) : this.acquire(names, options));
    if (held === null) return null;
    const lease = { signal: held.signal, interrupt: (): void => interruptHolder(held) };
    let hasBegun = false;
    try {
      const result = await this.#runs.run(lease, {
        work: () => {
          hasBegun = true;
          return work(held);
        },
        cleanUp: () => waitBriefly(this.#clock, options.signal, this.#release(held), () => undefined),
      });
      held.assertHeldUntilRelease();
      return result;
    } catch (error) {
      throw hasBegun ? errorAfterWorkBegan(error) : error;
    }
  }

  /** Never rejects. Waits for at most the default timeout, although a release behind a backlog takes longer. */
  #release(held: HeldLock): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        stopTimer?.();
        resolve();
      };
      const stopTimer = this.#defaultTimeoutMs === 0 ? null : this.#clock.after(this.#defaultTimeoutMs, resolve);
      held.release().then(end, end);
    });
  }

  async lease(names: string | readonly string[], options: Relayed<LeaseOptions>): Promise<Lease> {
    const { ttlMs, requestId, [RELAY]: relay } = options;
    const secret = requestId === undefined ? this.#drawSecret() : secretOfRequestId(requestId, [names].flat());
    const acquisition = this.#createAcquisition(names, options, options.ifAvailable ? "throw" : "wait");
    return this.#getLeases().acquire({
      ...acquisition,
      value: options.value ?? relay?.defaultValue ?? this.#owner,
      deadline: { ttlMs, secret },
      requester: requestId === undefined ? undefined : requesterOf(options),
      relay,
    });
  }

  async withdraw(names: string | readonly string[], options: Relayed<WithdrawOptions>): Promise<boolean> {
    const locks = createWants([names].flat(), {}).map((want) => want.lock);
    const { requestId, value = new Uint8Array(0) } = options;
    const request = { secret: secretOfRequestId(requestId, locks), locks, value, requester: requesterOf(options) };
    return this.#getLeases().withdraw(request, callOptionsOf(options));
  }

  async extend(id: string, options: ExtendOptions = {}): Promise<Lease> {
    return this.#getLeases().extend(decodeLeaseId(id), options.ttlMs ?? 0, callOptionsOf(options));
  }

  async release(id: string, options: CallOptions = {}): Promise<boolean> {
    return this.#getLeases().release(decodeLeaseId(id), callOptionsOf(options));
  }

  #getLeases(): Leases {
    return (this.#leases ??= new Leases(this.#caller, new LeaseClock(this.#clock), this.#drift));
  }

  async describe(name: string, options: ReadOptions = {}): Promise<LockListing> {
    const { answer, logTimeMs } = await this.#ask("describe", { kind: "describe", lock: checkName(name) }, options);
    return { ...answer.lock, logTimeMs };
  }

  async list(
    options: ReadOptions & { readonly prefix?: string; readonly after?: string; readonly limit?: number } = {},
  ): Promise<{ readonly locks: readonly LockListing[]; readonly more: boolean }> {
    const { prefix = "", after = "", limit = LISTED_LOCKS_MAX } = options;
    const { answer, logTimeMs } = await this.#ask("list", { kind: "list", prefix, after, limit }, options);
    return { locks: answer.locks.map((one) => ({ ...one, logTimeMs })), more: answer.more };
  }

  async validate(name: string, token: number, options: ReadOptions = {}): Promise<boolean> {
    if (!Number.isSafeInteger(token) || token < 1) return false;
    const { answer } = await this.#ask("validate", { kind: "validate", lock: checkName(name), token }, options);
    return answer.held;
  }

  async forceRelease(name: string, options: ForceOptions): Promise<readonly ForcedClaim[]> {
    const { now = false, reason } = options;
    const token = chooseHolder(options);
    const command = encodeCommand({ kind: "force", lock: checkName(name), token, now, reason });
    const reply = await this.#caller.call(LOCK_MACHINE, command, callOptionsOf(options));
    const result = decodeResult(reply.bytes);
    if (result.kind !== "forced") throw unexpectedAnswerError("force", result.kind);
    return result.claims;
  }

  async audit(options: ReadOptions = {}): Promise<readonly AuditEntry[]> {
    return (await this.#ask("audit", { kind: "audit" }, options)).answer.entries;
  }

  async #acquire(
    names: string | readonly string[],
    options: AcquireOptions,
    ifBusy: Acquisition["ifBusy"],
  ): Promise<HeldLock | null> {
    const held = await acquireLocks(this.#createAcquisition(names, options, ifBusy));
    if (held === null || !this.#runs.isClosing) return held;
    void this.#release(held);
    throw closingError(held.names.join(", "));
  }

  #createAcquisition(
    names: string | readonly string[],
    options: AcquireOptions,
    ifBusy: Acquisition["ifBusy"],
  ): Acquisition {
    const caller = this.#caller;
    const clock = this.#clock;
    const drift = this.#drift;
    const { delayMs = DELAY_MS_DEFAULT, value = this.#owner, timeoutMs = this.#defaultTimeoutMs, signal } = options;
    const { holdMsMax = 0 } = options;
    const wants = createWants(typeof names === "string" ? [names] : names, options);
    if (this.#runs.isClosing) throw closingError(wants.map((want) => want.lock).join(", "));
    const requestNumber = (requestNumbers.get(caller) ?? 0) + 1;
    requestNumbers.set(caller, requestNumber);
    return {
      caller,
      clock,
      getConfirmer: (lease) => this.#getConfirmer(lease),
      requestNumber,
      wants,
      ifBusy,
      listings: this.#listings,
      delayMs,
      holdMsMax,
      deadline: deadlineOfHold(holdMsMax, drift),
      value,
      timeoutMs,
      signal,
      onDelayed: options.onDelayed,
      drift,
    };
  }

  #getConfirmer(lease: SessionLease): RequestConfirmer {
    return this.#confirmers.getOrInsertComputed(lease, () => new RequestConfirmer(this.#caller, this.#clock, lease));
  }

  async #ask<K extends LockQuery["kind"]>(
    kind: K,
    query: LockQuery,
    options: ReadOptions,
  ): Promise<{ readonly answer: Extract<LockAnswer, { kind: K }>; readonly logTimeMs: number }> {
    const reply = await this.#caller.read(LOCK_MACHINE, encodeQuery(query), readOptionsOf(options));
    const answer = decodeAnswer(reply.bytes);
    if (answer.kind !== kind) throw unexpectedAnswerError(kind, answer.kind);
    return { answer: answer as Extract<LockAnswer, { kind: K }>, logTimeMs: reply.logTimeMs };
  }
}

/** If this client has a token, the node fills in its name. */
function requesterOf({ value, [RELAY]: relay }: Relayed<{ readonly value?: Uint8Array }>): Requester {
  return { tokenName: relay?.tokenName ?? "", hasOwner: value !== undefined };
}

/** Returns the token of the command `force`, in which 0 stands for all holders. */
function chooseHolder(options: ForceOptions): number {
  const { token = 0, now = false, allHolders = now && !("token" in options) } = options;
  const advice = "Pass the fencing token of one holder as token, or allHolders: true to revoke whoever holds the lock";
  requireOption(allHolders || token > 0, `forceRelease has no token. ${advice}`);
  requireOption(!allHolders || options.token === undefined, `forceRelease has both token and allHolders. ${advice}`);
  return token;
}

function createWants(names: readonly string[], options: AcquireOptions): readonly Want[] {
  const { shared = false, permits } = options;
  requireOption(new Set(names).size === names.length, "one lock is named twice");
  requireOption(!(shared && permits !== undefined), "a lock is shared or has permits, not both");
  const { take = 0, of = 0 } = permits ?? {};
  if (permits !== undefined) {
    const valid = Number.isInteger(take) && Number.isInteger(of) && take >= 1 && take <= of && of <= PERMITS_MAX;
    requireOption(valid, `${take} of ${of} permits; at least 1, and of at most ${PERMITS_MAX}`);
  }
  const mode = chooseMode(options);
  return [...names]
    .sort(compareCodeUnits)
    .map((name) => ({ lock: checkName(name), mode, permits: take, permitsMax: of }));
}

function chooseMode({ mode, shared = mode === "shared", permits }: AcquireOptions): LockMode {
  const chosen = permits !== undefined ? "permits" : shared ? "shared" : "exclusive";
  const advice = 'Pass "mode" without "shared" and "permits", or leave it out';
  requireOption(mode === undefined || mode === chosen, `the mode "${mode}" contradicts another option. ${advice}`);
  return chosen;
}

/**
 * Compares two names by UTF-16 code units. The state machine requires the locks of a lock request in this
 * order.
 */
function compareCodeUnits(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

/**
 * Returns `name` if its length is allowed.
 *
 * @throws QuorateError `BAD_OPTION`.
 */
export function checkName(name: string): string {
  requireOption(
    name.length >= 1 && name.length <= LOCK_NAME_LENGTH_MAX,
    `the name of a lock has ${name.length} characters, 1 to ${LOCK_NAME_LENGTH_MAX} are allowed`,
  );
  return name;
}

function requireOption(valid: boolean, words: string): void {
  if (!valid)
    throw new QuorateError("BAD_OPTION", `The lock client refused an option: ${words}.`, { outcome: "not-applied" });
}
