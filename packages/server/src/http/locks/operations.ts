/** The operations of docs/reference/locks.openapi.yaml: their fields, and the calls of the Node client that serve them. */
import { argument, hasClass, QuorateError } from "@quorate/base";
import {
  decodeLeaseId,
  type DescribedClaim,
  type Lease,
  LEASE_RULES,
  type LeaseOptions,
  type LockClient,
  type LockListing,
} from "@quorate/lock";
import type { Quorate } from "@quorate/sdk";
import { badRequest, isBusy } from "./failures.ts";

/** For how long a request that does not wait for a lock waits for the cluster. That covers several elections. */
const ANSWER_MS = 5_000;
const WAIT_MS_MAX = 300_000;
/** A shorter wait may end before the cluster has answered, so the node first asks for the lock without waiting. */
const SHORT_WAIT_MS = 1_000;
const OWNER_LENGTH_MAX = 256;
const CALL_OPTIONS = { timeoutMs: ANSWER_MS };
const REPEAT = "Repeat the request, best at another node.";

export interface CallContext {
  readonly defaultOwner: string;
  /** Ends the wait for a lock. Only a call that waits has it. */
  readonly signal: AbortSignal | undefined;
}

export interface CallResult {
  readonly body: object;
  /** The id of a lease that only this reply tells of. It must be released if the reply is not sent. */
  readonly unclaimedId?: string | undefined;
}

/** A request whose fields are valid. */
export interface LockCall {
  /** The caller needs the right to each of them. */
  readonly locks: readonly string[];
  readonly waits: boolean;
  readonly repeatAdvice: string;
  run(quorate: Quorate, context: CallContext): Promise<CallResult>;
}

export interface Operation {
  readonly method: "GET" | "POST";
  /** Throws if a field is missing, unknown or invalid. */
  parse(input: unknown): LockCall;
}

interface AcquireFields extends Pick<LeaseOptions, "ttlMs" | "shared" | "permits" | "delayMs" | "requestId"> {
  readonly lock: string | readonly string[];
  readonly waitMs?: number;
  readonly owner?: string;
}

const { exactFields, flag, optional, text, wholeNumber } = argument;
const { name, names, ttlMs, permits, delayMs, requestId } = LEASE_RULES;
const digits: argument.ArgumentRule = (given) =>
  typeof given === "string" && /^\d{1,20}$/u.test(given) ? "" : "a fencing token in decimal digits";

const ACQUIRE_RULES = {
  lock: names,
  ttlMs,
  waitMs: optional(wholeNumber(0, WAIT_MS_MAX)),
  shared: optional(flag),
  permits: optional(permits),
  delayMs: optional(delayMs),
  owner: optional(text(1, OWNER_LENGTH_MAX)),
  requestId: optional(requestId),
};

export const OPERATIONS: ReadonlyMap<string, Operation> = new Map([
  ["/v1/lock/acquire", operation("POST", ACQUIRE_RULES, acquire)],
  ["/v1/lock/extend", operation("POST", { id: text(1), ttlMs: optional(ttlMs) }, extend)],
  ["/v1/lock/release", operation("POST", { id: text(1) }, release)],
  ["/v1/lock/describe", operation("GET", { lock: name }, describe)],
  ["/v1/lock/validate", operation("GET", { lock: name, token: digits }, validate)],
]);

function operation<Fields>(
  method: Operation["method"],
  rules: Readonly<Record<keyof Fields, argument.ArgumentRule>>,
  createCall: (fields: Fields) => LockCall,
): Operation {
  const rule = exactFields(rules);
  return {
    method,
    parse(input) {
      const expected = rule(input);
      if (expected !== "") throw badRequest(`The ${method === "GET" ? "query" : "body"} must be ${expected}.`);
      return createCall(input as Fields);
    },
  };
}

function acquire({ lock, waitMs = 0, owner, ...terms }: AcquireFields): LockCall {
  const isRepeatable = terms.requestId !== undefined;
  return {
    locks: typeof lock === "string" ? [lock] : lock,
    waits: waitMs > 0,
    repeatAdvice: isRepeatable ? "Repeat the request with the same requestId, best at another node." : REPEAT,
    async run(quorate, { defaultOwner, signal }) {
      const options = { ...terms, value: Buffer.from(owner ?? defaultOwner), ...(signal && { signal }) };
      const lease = await takeLease(quorate.lock, lock, options, waitMs);
      return { body: leaseBody(lease), unclaimedId: isRepeatable ? undefined : lease.id };
    },
  };
}

async function takeLease(
  locks: LockClient,
  lock: AcquireFields["lock"],
  options: LeaseOptions,
  waitMs: number,
): Promise<Lease> {
  if (waitMs >= SHORT_WAIT_MS) return locks.lease(lock, { ...options, timeoutMs: waitMs });
  const endMs = performance.now() + waitMs;
  try {
    return await locks.lease(lock, { ...options, timeoutMs: ANSWER_MS, ifAvailable: true });
  } catch (busy) {
    const timeoutMs = endMs - performance.now();
    if (!isBusy(busy) || timeoutMs <= 0) throw busy;
    return locks.lease(lock, { ...options, timeoutMs }).catch((error: unknown) => {
      const isTooShort =
        error instanceof QuorateError && error.reason === "lock-unanswered" && error.outcome === "not-applied";
      throw isTooShort ? busy : error;
    });
  }
}

function extend({ id, ...terms }: { readonly id: string; readonly ttlMs?: number }): LockCall {
  return {
    locks: decodeLeaseId(id).locks,
    waits: false,
    repeatAdvice: `${REPEAT} Until then, rely on the lock only for the last validMs.`,
    run: async ({ lock }) => ({ body: leaseBody(await lock.extend(id, { ...terms, ...CALL_OPTIONS })) }),
  };
}

function release({ id }: { readonly id: string }): LockCall {
  return {
    locks: decodeLeaseId(id).locks,
    waits: false,
    repeatAdvice: `${REPEAT} Or let the lease expire.`,
    run: async ({ lock }) => ({ body: { released: await lock.release(id, CALL_OPTIONS) } }),
  };
}

function describe(fields: { readonly lock: string }): LockCall {
  return {
    locks: [fields.lock],
    waits: false,
    repeatAdvice: REPEAT,
    async run({ client, lock }) {
      // A read has the log time of the last write, which is long ago in an idle cluster. A session writes regularly.
      await client.session(CALL_OPTIONS).catch((error: unknown) => {
        if (!hasClass(error, "full")) throw error;
      });
      return { body: listingBody(await lock.describe(fields.lock, CALL_OPTIONS)) };
    },
  };
}

function validate(fields: { readonly lock: string; readonly token: string }): LockCall {
  return {
    locks: [fields.lock],
    waits: false,
    repeatAdvice: REPEAT,
    run: async ({ lock }) => ({
      body: { valid: await lock.validate(fields.lock, Number(fields.token), CALL_OPTIONS) },
    }),
  };
}

function leaseBody({ id, token, names: locks, validMs }: Lease): object {
  return { id, token, locks, validMs };
}

function listingBody(listing: LockListing): object {
  const { logTimeMs } = listing;
  const between = (fromMs: number, toMs: number): number => Math.max(0, Math.round(toMs - fromMs));
  const common = (lockRequest: DescribedClaim): object => ({
    owner: new TextDecoder().decode(lockRequest.value),
    mode: lockRequest.mode,
    permits: lockRequest.permits,
  });
  return {
    lock: listing.name,
    permitsMax: listing.permitsMax,
    holders: listing.occupants.map((lockRequest) => ({
      ...common(lockRequest),
      state: lockRequest.state,
      token: lockRequest.token,
      isLease: lockRequest.isLease === true,
      heldMs: between(lockRequest.grantedAtMs, logTimeMs),
      remainingMs: lockRequest.endsAtMs === 0 ? null : between(logTimeMs, lockRequest.endsAtMs),
    })),
    holderCount: listing.occupantCount,
    waiters: listing.waiters.map((lockRequest) => ({
      ...common(lockRequest),
      waitedMs: between(lockRequest.queuedAtMs, logTimeMs),
    })),
    waiterCount: listing.waiterCount,
  };
}
