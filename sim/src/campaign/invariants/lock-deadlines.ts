import { decodeLeaseId, type DescribedClaim, type HeldLock, type LockResult } from "@quorate/lock";
import { DRIFT_DEFAULT } from "@quorate/machine";
import type { Report } from "../../world/facts/catalogue.ts";
import type { Coverage } from "../../world/facts/coverage.ts";
import type { LeaseBelief } from "../ghost/lease-belief.ts";

/** The log ends a lock this long after its `holdMsMax`, and less than a tenth later for the clocks (lock rule 8). */
const HOLD_GRACE_MS = 500;
const HOLD_FACTOR_MAX = 1.1;

/** An occupant of a lock. */
export interface Grant extends DescribedClaim {
  readonly lock: string;
}

/** Checks the deadlines of the lock requests in the log (I8), and that no holder of a lease relies on more (I1). */
export class DeadlineChecker {
  /** The earliest end of a lock request's state after the last step, as log time. */
  dueMs: number = Infinity;
  readonly #report: Report;
  readonly #coverage: Coverage;
  /** By the revision of a lease: the earliest true time at which the log may end it. */
  readonly #promisedUntilMs = new Map<number, number>();
  #grants: ReadonlyMap<string, Grant> = new Map();
  #logTimeMs = 0;

  constructor(report: Report, coverage: Coverage) {
    this.#report = report;
    this.#coverage = coverage;
  }

  /** @param trueMs - when the first node has applied the command. */
  noteResult(result: LockResult, trueMs: number): void {
    if (result.kind !== "lease" || result.state !== "held") return;
    const untilMs = trueMs + result.remainingMs / (1 + DRIFT_DEFAULT);
    this.#promisedUntilMs.set(result.sequence, Math.max(untilMs, this.#promisedUntilMs.get(result.sequence) ?? 0));
  }

  /** @param grants - all occupants after the step, by keys that stay the same while a grant lasts. */
  checkStep(where: string, grants: ReadonlyMap<string, Grant>, logTimeMs: number): void {
    this.dueMs = Infinity;
    for (const [key, grant] of grants) {
      const before = this.#grants.get(key);
      const problem = describeProblem(before, grant, logTimeMs);
      if (problem !== "")
        this.#report("I8", `${where}, the grant of ${grant.lock} with token ${grant.token} ${problem}`);
      if (grant.endsAtMs > 0) this.dueMs = Math.min(this.dueMs, grant.endsAtMs);
      if (before?.state === "held" && grant.state === "lost" && before.endsAtMs > 0 && before.endsAtMs <= logTimeMs)
        this.#coverage.hit(grant.isLease === true ? "lease expired" : "lock ended by the log at its holdMsMax");
    }
    this.#grants = grants;
    this.#logTimeMs = logTimeMs;
  }

  /** Checks I1 before any harm is done. */
  checkReliance(who: string, { id, names, untilMs }: LeaseBelief): void {
    const excessMs = untilMs - (this.#promisedUntilMs.get(decodeLeaseId(id).sequence) ?? 0);
    if (excessMs <= 0) return;
    const excess = `${excessMs.toFixed(0)} ms longer than the log promised`;
    this.#report("I1", `${who} relies on the lease of ${names.join(" and ")} for ${excess}`);
  }

  /** Checks that the log will end a lock that was acquired with `holdMsMax`, whatever happens to its holder. */
  checkHoldLimit(who: string, { names, token, claim }: HeldLock, holdMsMax: number): void {
    const isIt = (grant: Grant): boolean => grant.lock === names[0] && grant.token === token && grant.claim === claim;
    const leftMs = [...this.#grants.values()]
      .filter((grant) => isIt(grant) && grant.state === "held")
      .map(({ endsAtMs }) => (endsAtMs || Infinity) - this.#logTimeMs);
    // Shared holders may have the same token and lock request number.
    if (leftMs.length === 1 && leftMs[0]! > (holdMsMax + HOLD_GRACE_MS) * HOLD_FACTOR_MAX)
      this.#report("I8", `${who} has ${names[0]} with a holdMsMax of ${holdMsMax}, and the log allows ${leftMs[0]} ms`);
  }
}

function describeProblem(before: Grant | undefined, { state, endsAtMs, isLease }: Grant, logTimeMs: number): string {
  if (endsAtMs > 0 && endsAtMs <= logTimeMs) return `is still ${state} at log time ${logTimeMs}, after ${endsAtMs}`;
  if (isLease === true && endsAtMs === 0) return "is a lease without a deadline";
  if (before === undefined || before.state === "lost") return "";
  if (state === "lost")
    return before.isLease === true && logTimeMs < before.endsAtMs
      ? `is lost before its deadline ${before.endsAtMs}`
      : "";
  const isShortened = endsAtMs < before.endsAtMs && (state === "held" || isLease === true);
  const isPostponed = endsAtMs > before.endsAtMs && before.state === "revoked";
  return isShortened || isPostponed ? `is ${state}, and its end has moved from ${before.endsAtMs} to ${endsAtMs}` : "";
}
