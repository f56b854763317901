/**
 * `quorate/paxos`: Paxos without clocks, sockets, disks or promises. `createEngine` is Multi-Paxos for a host that you write
 * (docs/low-level/paxos-engine.md). `SynodProposer` and `SynodAcceptor` are single-decree Paxos.
 *
 * @example
 * ```ts
 * import { ballotOf, SynodAcceptor } from "quorate/paxos";
 *
 * const acceptor = new SynodAcceptor<string>();
 * const [earlier, later] = [ballotOf(1, 1), ballotOf(2, 3)];
 * acceptor.prepare(later);
 * console.log(acceptor.accept(earlier, "tea")); // false: it has promised a later ballot
 * console.log(acceptor.accept(later, "coffee")); // true
 * ```
 * @packageDocumentation
 */

export { type Ballot, ballotOf } from "./ballot.ts";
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
export type { EngineEvent, IgnoreReason } from "./output/events.ts";
export {
  type MembershipEpoch,
  type Member,
  type Members,
  type QuorumRule,
  MAJORITY,
  type StandbyMode,
  type StandbyTerms,
} from "./membership/members.ts";
export type { StandbyProgress, SyncMark } from "./standby/standby-wait.ts";
export type { KnownMembers, LogEnd, LogTail, Takeover } from "./standby/takeover.ts";
export type {
  Sender,
  PreVote,
  PreVoteAnswer,
  Prepare,
  PromiseMessage,
  Reject,
  Accept,
  Accepted,
  Heartbeat,
  HeartbeatAnswer,
  Fetch,
  Learn,
  ReadRequest,
  ReadBound,
  Resign,
  Message,
} from "./message.ts";
export type { NodeReport } from "./node-report.ts";
export type { Damage, Output, ReadAnswer, Send, Supply } from "./output/output.ts";
export {
  type PromisedRecord,
  type AcceptedRecord,
  type MembersRecord,
  type ChosenRecord,
  type FaultyRecord,
  type HeardRecord,
  type HeardPeer,
  type LeaseRecord,
  type DurableRecord,
  type DurableState,
  emptyDurableState,
} from "./acceptor/record.ts";
export { type Quorum, quorumOf } from "./quorum/quorum.ts";
export { ChosenLog } from "./hosting/chosen-log.ts";
export { decodeMessage, decodeRecords, encodeMessage, encodeRecords, type WriteUnit } from "./hosting/codec.ts";
export { restoreState } from "./hosting/restore-state.ts";
export { SynodAcceptor, type SynodPromise, SynodProposer, type SynodVote } from "./synod/synod.ts";
export type { IsQuorum, PhaseQuorums } from "./quorum/is-quorum.ts";
