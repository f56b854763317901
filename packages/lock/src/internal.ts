/** For the other packages of the workspace: users cannot import this file. ../README.md has a map of the package. */
export { type Election, election, type Leadership } from "./client/election.ts";
export { LOSS_WORDS } from "./client/errors.ts";
export { Fence, type FenceOptions } from "./client/fence.ts";
export { HeldLock, type HeldLockState } from "./client/held-lock.ts";
export { DELAY_MS_DEFAULT, lock, type LockClientOptions } from "./client/lock.ts";
export type {
  AcquireOptions,
  ExtendOptions,
  ForceOptions,
  IfAvailableOptions,
  Lease,
  LeaseOptions,
  LockClient,
  LockListing,
  WithdrawOptions,
} from "./client/lock-client.ts";
export { LEASE_RULES } from "./client/arguments.ts";
export { RELAY, type Relay, type Relayed } from "./client/lease.ts";
export { decodeLeaseId, encodeLeaseId } from "./client/lease-id.ts";
export type { ClaimState, LockMode, Requester, Want } from "./machine/lock-request.ts";
export type { ForcedClaim, LockCommand, LockRefusal, LockResult } from "./machine/command.ts";
export type { Leader } from "./machine/election.ts";
export { LOCK_MACHINE, lockMachine, type LockShape } from "./machine/machine.ts";
export type {
  AuditEntry,
  DescribedClaim,
  DescribedLock,
  LockAnswer,
  LockEvent,
  LockQuery,
  LockWatch,
} from "./machine/query.ts";
export { isLockRequestWatch } from "./machine/query.ts";
export type { ClaimStatus } from "./machine/status.ts";
export { interruptHolder, JEOPARDY_FRACTION } from "./client/held-lock.ts";
export { isCountedLock, LOCK_WAIT_BOUNDS_MS, LockCounts } from "./machine/counts.ts";
export { countingLockMachine, countLocksOf } from "./machine/machine.ts";
export { LEASE_REQUEST_NUMBER } from "./machine/lock-request.ts";
export {
  DELAY_MS_MAX,
  DESCRIBED_VALUE_BYTES_MAX,
  LEASE_TTL_MS_MAX,
  LEASE_TTL_MS_MIN,
  PERMITS_MAX,
} from "./machine/limits.ts";
