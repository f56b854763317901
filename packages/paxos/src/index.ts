export { type Ballot, NO_BALLOT, NODE_MAX, ballotOf, nextBallot, nodeOf, roundOf, showBallot } from "./ballot.ts";
export { type EngineConfig, type EngineLimits, ENGINE_DEFAULTS } from "./config.ts";
export { createEngine } from "./create-engine.ts";
export type { Engine, MemberChangeOptions, OrderOptions, ProposeResult, Refusal, RemainingInputs } from "./engine.ts";
export {
  type Entry,
  type EntryKind,
  type OrderState,
  FIRST_ORDER_STATE,
  takesEffect,
  orderStateAfter,
} from "./entry.ts";
export { type EngineEvent, type IgnoreReason } from "./output/events.ts";
export { type MembershipEpoch, type Member, type Members, type QuorumRule, MAJORITY } from "./membership/members.ts";
export type { StandbyMode, StandbyTerms } from "./membership/members.ts";
export type { StandbyProgress, SyncMark } from "./standby/standby-wait.ts";
export type { KnownMembers, LogEnd, LogTail, Takeover } from "./standby/takeover.ts";
export * from "./message.ts";
export type { NodeReport } from "./node-report.ts";
export type { Damage, Output, ReadAnswer, Send, Supply } from "./output/output.ts";
export * from "./acceptor/record.ts";
export { checkMembers, decodeMembers, encodeMembers } from "./membership/members-codec.ts";
export { type Quorum, VOTERS_MAX, quorumOf } from "./quorum/quorum.ts";
export { InvariantError } from "./invariants.ts";
export { SynodAcceptor, type SynodPromise, SynodProposer, type SynodVote } from "./synod/synod.ts";
export type { IsQuorum, PhaseQuorums } from "./quorum/is-quorum.ts";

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
