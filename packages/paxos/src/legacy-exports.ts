/** Names that earlier releases have exported. They stay, so that programs keep working. */

// Internals that earlier releases exported. The packages get them from internal.ts.
export {
  /** @deprecated Internal. */
  slotsAheadMax,
} from "./config.ts";
export {
  /** @deprecated Internal. */
  ElectionTimeout,
} from "./election/election-timeout.ts";
export {
  /** @deprecated Internal. */
  NO_BYTES,
} from "./entry.ts";
export {
  /** @deprecated Internal. */
  PROBE_TIMEOUTS,
} from "./leader/idle-leader.ts";
export {
  /** @deprecated Internal. */
  sameMembers,
} from "./membership/members-codec.ts";
export {
  /** @deprecated Internal. */
  CLOCK_PAUSE_MS_MAX,
} from "./reads/lease.ts";
export {
  /** @deprecated Internal. */
  SLOT_MAX,
} from "./message.ts";

// Names of the first release.
export {
  /** @deprecated Internal. */
  slotsAheadMax as openSlotsMax,
} from "./config.ts";
export {
  /** @deprecated Use `ProposeResult`. */
  type ProposeResult as Proposed,
} from "./engine.ts";
export {
  /** @deprecated Use `OrderState`. */
  type OrderState as Standing,
  /** @deprecated Use `FIRST_ORDER_STATE`. */
  FIRST_ORDER_STATE as FIRST_STANDING,
  /** @deprecated Use `takesEffect`. */
  takesEffect as counts,
  /** @deprecated Use `orderStateAfter`. */
  orderStateAfter as standingAfter,
} from "./entry.ts";
export {
  /** @deprecated Use `MembershipEpoch`. */
  type MembershipEpoch as Governing,
} from "./membership/members.ts";
export {
  /** @deprecated Internal. */
  CLOCK_PAUSE_MS_MAX as STOOD_STILL_MS_MAX,
} from "./reads/lease.ts";
export {
  /** @deprecated Use `Sender`. */
  type Sender as Speaker,
  /** @deprecated Use `PreVote`. */
  type PreVote as Canvass,
  /** @deprecated Use `PreVoteAnswer`. */
  type PreVoteAnswer as CanvassAnswer,
} from "./message.ts";
export {
  /** @deprecated Use `emptyDurableState`. */
  emptyDurableState as emptyDurable,
  /** @deprecated Use `DurableState`. */
  type DurableState as Durable,
} from "./acceptor/record.ts";
