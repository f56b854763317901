import type { InvariantId } from "../../world/facts/catalogue.ts";
import type { LeaseBelief } from "./lease-belief.ts";

/**
 * What the callers of one `requestId` have done and learned (lock rules 12 to 14). A `caller` is a text that differs between any two
 * callers whom the log must tell apart.
 */
export class RequestRecord {
  /** Whether a reply has confirmed a withdrawal. */
  hasEnded = false;
  readonly #requestId: string;
  readonly #report: (invariant: InvariantId, witness: string) => void;
  readonly #withdrawers = new Set<string>();
  /** The first lease that a copy has passed on to its caller. */
  #first: { readonly belief: LeaseBelief; readonly caller: string } | null = null;

  constructor(requestId: string, report: (invariant: InvariantId, witness: string) => void) {
    this.#requestId = requestId;
    this.#report = report;
  }

  /** Must be called before the withdrawal is sent. Its caller no longer relies on the lease, also not on one that arrives later. */
  noteWithdrawal(caller: string): void {
    this.#withdrawers.add(caller);
    if (this.#first?.caller === caller) this.#first.belief.isReleased = true;
  }

  /** @param hadEnded - the value of `hasEnded` when the call began. */
  noteLease(belief: LeaseBelief, caller: string, hadEnded: boolean): void {
    const first = (this.#first ??= { belief, caller });
    const what = `the request ${this.#requestId} has got ${belief.names.join(" and ")} with token ${belief.token}`;
    if (hadEnded) this.#report("I9", `${what} after its end`);
    else if (first.belief !== belief) this.#report("I9", `${what}, and another lease with token ${first.belief.token}`);
    else if (first.caller !== caller) this.#report("I11", `${what} for both ${first.caller} and ${caller}`);
    if (this.#withdrawers.has(caller)) belief.isReleased = true;
  }
}
