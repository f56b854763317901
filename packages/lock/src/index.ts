export { type Election, election, type Leadership } from "./client/election.ts";
export { Fence, type FenceOptions } from "./client/fence.ts";
export { HeldLock, type HeldLockState } from "./client/held-lock.ts";
export { DELAY_MS_DEFAULT, lock, type LockClientOptions } from "./client/lock.ts";
export type { AcquireOptions, ForceOptions, LockClient, LockListing } from "./client/lock-client.ts";
export type { ClaimState, LockMode, Want } from "./machine/claim.ts";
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
export type { ClaimStatus } from "./machine/status.ts";

// Internals that earlier releases exported. The packages get them from internal.ts.
export {
  /** @deprecated Internal. */
  JEOPARDY_FRACTION,
} from "./client/held-lock.ts";

// Names of the first release.
export {
  /** @deprecated Internal. */
  JEOPARDY_FRACTION as JEOPARDY_PART,
} from "./client/held-lock.ts";
