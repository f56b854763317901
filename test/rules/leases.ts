import type { Removal } from "./removal.ts";

const MODEL = "test/model/locks.test.ts";
const LEASE = "packages/lock/src/client/lease.ts";
const MACHINE = "packages/lock/src/machine/machine.ts";
const LASTS = "A lease lasts as long as it says";
const ENDS = "A lock ends at its deadline";
const ONE_LEASE = "A repeated request gets the same lease";

/** Removals of lock rules 7 to 10. The simulator hunts those of rule 11. */
export const LEASES: readonly Removal[] = [
  {
    guarantee: ENDS,
    without: "holdMsMax is only a timer in the holder (lock rule 8)",
    patches: [
      {
        file: "packages/lock/src/client/acquire.ts",
        anchor: "return holdMsMax > 0 &&",
        replacement: "return holdMsMax < 0 &&",
      },
    ],
    test: MODEL,
  },
  {
    guarantee: LASTS,
    without: "the names in an id do not count, although the node checks rights by them (lock rule 9)",
    patches: [
      {
        file: "packages/lock/src/machine/deadline.ts",
        anchor: "return isForLocks(request, locks) ? request : null;",
        replacement: "return isForLocks(request, locks) || locks.length > 0 ? request : null;",
      },
    ],
    test: MODEL,
  },
  {
    guarantee: ONE_LEASE,
    without: "a repetition makes a second lock request (lock rule 10)",
    patches: [
      {
        file: MACHINE,
        anchor: "if (first !== null) return this.#repeat(",
        replacement: "if (first?.session === at.session) return this.#repeat(",
      },
    ],
    test: MODEL,
  },
  {
    guarantee: ONE_LEASE,
    without: "a caller that gives up releases the lease of its repetition (lock rule 10)",
    patches: [
      {
        file: LEASE,
        anchor: "isRepeatable ? requested : { ...requested, releaseLease };",
        replacement: "{ ...requested, releaseLease };",
      },
    ],
    test: MODEL,
  },
];
