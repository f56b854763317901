/** The operations that only read a lock: their fields, and the calls of the Node client that serve them. */
import { type argument, hasClass } from "@quorate/base";
import { type DescribedClaim, LEASE_RULES, type LockListing } from "@quorate/lock";
import { CALL_OPTIONS, type LockCall, type Operation, operation, REPEAT } from "./operation.ts";

const { name } = LEASE_RULES;
const digits: argument.ArgumentRule = (given) =>
  typeof given === "string" && /^\d{1,20}$/u.test(given) ? "" : "a fencing token in decimal digits";

export const READ_OPERATIONS: ReadonlyMap<string, Operation> = new Map([
  ["/v1/lock/describe", operation("GET", { lock: name }, describe)],
  ["/v1/lock/validate", operation("GET", { lock: name, token: digits }, validate)],
]);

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
