export { type Ballot, NO_BALLOT, NODE_MAX, ballotOf, nextBallot, nodeOf, roundOf, showBallot } from "./ballot.ts";
export { type EngineConfig, type EngineLimits, ENGINE_DEFAULTS, slotsAheadMax } from "./config.ts";
export { createEngine } from "./create-engine.ts";
export { ElectionTimeout } from "./election/election-timeout.ts";
export type { Engine, MemberChangeOptions, OrderOptions, ProposeResult, Refusal, RemainingInputs } from "./engine.ts";
export {
  type Entry,
  type EntryKind,
  type OrderState,
  FIRST_ORDER_STATE,
  NO_BYTES,
  takesEffect,
  orderStateAfter,
} from "./entry.ts";
export { type EngineEvent, type IgnoreReason } from "./output/events.ts";
export { PROBE_TIMEOUTS } from "./leader/idle-leader.ts";
export { type MembershipEpoch, type Member, type Members, type QuorumRule, MAJORITY } from "./membership/members.ts";
export * from "./message.ts";
export type { NodeReport } from "./node-report.ts";
export type { Damage, Output, ReadAnswer, Send, Supply } from "./output/output.ts";
export * from "./acceptor/record.ts";
export { checkMembers, decodeMembers, encodeMembers, sameMembers } from "./membership/members-codec.ts";
export { CLOCK_PAUSE_MS_MAX } from "./reads/lease.ts";
export { type Quorum, VOTERS_MAX, quorumOf } from "./quorum/quorum.ts";
export { InvariantError } from "./invariants.ts";
export { SynodAcceptor, type SynodPromise, SynodProposer, type SynodVote } from "./synod/synod.ts";
export type { IsQuorum, PhaseQuorums } from "./quorum/is-quorum.ts";
