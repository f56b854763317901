import type { Mutant } from "../mutant.ts";
import { bug } from "./220-deploys.ts";

const DEADLINE = "packages/lock/src/machine/deadline.ts";
const MACHINE = "lock/src/machine/machine.ts";
const LASTS = "A lease lasts as long as it says";
const ENDS = "A lock ends at its deadline";
const LOST = "A lease ends with lost writes";

export const leaseBugs: readonly Mutant[] = [
  {
    id: "500",
    guarantee: LASTS,
    what: "The time of a lease counts from the arrival of the reply (lock rule 7).",
    patches: [
      {
        file: "packages/lock/src/client/lease.ts",
        anchor: "new LocalLease(clock, sentAt, remainingMs,",
        replacement: "new LocalLease(clock, clock.read(), remainingMs,",
      },
    ],
    expects: ["I1"],
    revealedBy: "contention",
  },
  {
    id: "501",
    guarantee: LASTS,
    what: "An extension with a short time to live shortens a lease (lock rule 7).",
    patches: [
      {
        file: DEADLINE,
        anchor: "Math.max(request.endsAtMs, at.logTimeMs + ttlMs)",
        replacement: "at.logTimeMs + ttlMs",
      },
    ],
    expects: ["I8", "I1"],
    revealedBy: "contention",
  },
  {
    id: "502",
    guarantee: ENDS,
    what: "A lock request with `holdMsMax` that has waited gets no deadline (lock rule 8).",
    patches: [
      {
        file: "packages/lock/src/machine/grant.ts",
        anchor: "? at.logTimeMs + request.deadline.ttlMs : 0;",
        replacement: "? request.endsAtMs : 0;",
      },
    ],
    expects: ["I8"],
    revealedBy: "contention",
  },
  {
    id: "503",
    guarantee: LASTS,
    what: "The id of an ended lease releases a later one with the same secret (lock rule 9).",
    patches: [
      {
        file: DEADLINE,
        anchor: "(sequence !== 0 && sequence !== request.sequence)",
        replacement: "sequence < 0",
      },
    ],
    expects: ["I1", "I2"],
    revealedBy: "contention",
  },
  {
    ...bug("504", "locks", ["Q7"], "A restored cluster extends the leases of its backup (lock rule 11).", [
      MACHINE,
      "this.#imageRevision !== revision;",
      "this.#imageRevision > revision;",
    ]),
    guarantee: LOST,
  },
  {
    ...bug("505", "losses", ["Y5"], "A lease outlives a failover with a loss (lock rule 11).", [
      MACHINE,
      "loseLeases(this.#table, ({ sessionTtlMs }) =>",
      "at.revision >= 0 ? [] : loseLeases(this.#table, ({ sessionTtlMs }) =>",
    ]),
    guarantee: LOST,
  },
  {
    ...bug("506", "losses", ["Y5"], "After a loss, grants pause only for as long as sessions live (lock rule 11).", [
      "machine/src/compose/activations.ts",
      "Math.max(longest, ttlMs), leaseMs);",
      "Math.max(longest, ttlMs), Math.min(0, leaseMs));",
    ]),
    guarantee: LOST,
  },
];
