/** The operations that take, extend and end leases: their fields, and the calls of the Node client that serve them. */
import { argument, QuorateError } from "@quorate/base";
import {
  decodeLeaseId,
  type Lease,
  LEASE_RULES,
  type LeaseOptions,
  type LockClient,
  RELAY,
  type Relay,
  type Relayed,
} from "@quorate/lock";
import { HttpFailure, isBusy, toFailure } from "./failures.ts";
import { ANSWER_MS, CALL_OPTIONS, type LockCall, type Operation, operation, REPEAT, WAIT_MS_MAX } from "./operation.ts";

/** A shorter wait may end before the cluster has answered, so the node first asks for the lock without waiting. */
const SHORT_WAIT_MS = 1_000;
const OWNER_LENGTH_MAX = 256;

interface AcquireFields extends Pick<LeaseOptions, "ttlMs" | "shared" | "permits" | "delayMs" | "requestId"> {
  readonly lock: string | readonly string[];
  readonly waitMs?: number;
  readonly owner?: string;
}

interface WithdrawFields extends Pick<AcquireFields, "lock" | "owner"> {
  readonly requestId: string;
}

const { flag, optional, text, wholeNumber } = argument;
const { names, ttlMs, permits, delayMs, requestId } = LEASE_RULES;

const ownerRule = optional(text(1, OWNER_LENGTH_MAX));

const ACQUIRE_RULES = {
  lock: names,
  ttlMs,
  waitMs: optional(wholeNumber(0, WAIT_MS_MAX)),
  shared: optional(flag),
  permits: optional(permits),
  delayMs: optional(delayMs),
  owner: ownerRule,
  requestId: optional(requestId),
};

export const LEASE_OPERATIONS: ReadonlyMap<string, Operation> = new Map([
  ["/v1/lock/acquire", operation("POST", ACQUIRE_RULES, acquire)],
  ["/v1/lock/extend", operation("POST", { id: text(1), ttlMs: optional(ttlMs) }, extend)],
  ["/v1/lock/release", operation("POST", { id: text(1) }, release)],
  ["/v1/lock/withdraw", operation("POST", { lock: names, requestId, owner: ownerRule }, withdraw)],
]);

function acquire({ lock, waitMs = 0, owner, ...terms }: AcquireFields): LockCall {
  const isRepeatable = terms.requestId !== undefined;
  return {
    locks: typeof lock === "string" ? [lock] : lock,
    waits: waitMs > 0,
    repeatAdvice: isRepeatable ? "Repeat the request with the same requestId, best at another node." : REPEAT,
    async run(quorate, { defaultOwner, tokenName, signal }) {
      let decline: (() => Promise<void>) | undefined;
      const relay: Relay = {
        tokenName,
        defaultValue: Buffer.from(defaultOwner),
        onLease: (given) => (decline = given),
      };
      const options = { ...terms, ...valueOf(owner), ...(signal && { signal }), [RELAY]: relay };
      const lease = await takeLease(quorate.lock, lock, options, waitMs).catch((error: unknown) => {
        throw isRepeatable && isBusy(error) ? adviseWithdrawal(error as QuorateError) : error;
      });
      return { body: leaseBody(lease), decline };
    },
  };
}

/** The status 409 does not end a request, and another copy of it may still take the lock (lock rule 14). */
function adviseWithdrawal(busy: QuorateError): HttpFailure {
  const { status, body } = toFailure(busy, REPEAT);
  return new HttpFailure(status, { ...body, message: `${body.message} If you give up, withdraw its requestId.` });
}

function valueOf(owner: string | undefined): Pick<LeaseOptions, "value"> {
  return owner === undefined ? {} : { value: Buffer.from(owner) };
}

async function takeLease(
  locks: LockClient,
  lock: AcquireFields["lock"],
  options: Relayed<LeaseOptions>,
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

function withdraw({ lock, owner, ...terms }: WithdrawFields): LockCall {
  return {
    locks: typeof lock === "string" ? [lock] : lock,
    waits: false,
    repeatAdvice: REPEAT,
    async run(quorate, { tokenName }) {
      const options = { ...terms, ...valueOf(owner), ...CALL_OPTIONS, [RELAY]: { tokenName } };
      return { body: { withdrawn: await quorate.lock.withdraw(lock, options) } };
    },
  };
}

function leaseBody({ id, token, names: locks, validMs }: Lease): object {
  return { id, token, locks, validMs };
}
