import type { Ballot } from "./ballot.ts";
import type { Members } from "./membership/members.ts";
import type { Message, Sender } from "./message.ts";
import type { NodeReport } from "./node-report.ts";
import type { Output } from "./output/output.ts";
import type { StandbyProgress, SyncMark } from "./standby/standby-wait.ts";
import type { KnownMembers, Takeover } from "./standby/takeover.ts";

/**
 * The outcome of `propose`. `taken`: the batch was proposed. Every other outcome means that nothing
 * happened. `overloaded`: the window of unchosen slots is full. `barrier`: a membership change or a
 * leadership transfer must finish first.
 */
export type ProposeResult = "taken" | "overloaded" | "not leader" | "barrier";

/** Why a request was refused. A refused request changed nothing. */
export interface Refusal {
  readonly why: string;
  /** Set if the leader may take the same request later. */
  readonly isBusy?: true;
}

/** Options of a request to the leader of a group. */
export interface OrderOptions {
  /**
   * Slot of the membership on which the request was planned (`MembershipEpoch.slot`). The engine
   * refuses the request if another membership is in force. So a request that arrives late does no
   * harm. By default, the request is valid for any membership.
   */
  readonly plannedAtSlot?: number;
}

/** Options of a request to change the members of a group. */
export interface MemberChangeOptions extends OrderOptions {
  /**
   * Whether to accept members even if the group could then not write, or would survive fewer
   * failures than now. The default is false.
   */
  readonly force?: boolean;
}

/**
 * The inputs that a test will still pass to an engine. `fingerprint` leaves out state that matters
 * only for other inputs.
 */
export interface RemainingInputs {
  /**
   * Whether `tick` will be called. If not, the engine campaigns only when `campaignNow` is called.
   */
  readonly ticks: boolean;
  /** Whether `persisted` will be called. */
  readonly syncs: boolean;
}

/**
 * The Paxos engine of one node in one group. It is synchronous and deterministic, and uses no
 * clock, disk or socket. The host calls the input methods, and then carries out what `output()`
 * returns.
 *
 * Comments in this package cite the numbered rules of docs/internals/protocol-paxos.md.
 */
export interface Engine {
  /**
   * Advances the engine's clock. Call it before any other input that has arrived since the last
   * call. Without input, call it every 10 ms from the time `dueMs` on.
   *
   * Leases are safe only if the host calls `tick` before it passes received messages to the engine.
   * It must read the clock for this call after these messages have arrived.
   *
   * @param nowMs - the time of a monotonic clock, in milliseconds.
   * @param stalledMs - for how many milliseconds before this call the process could not handle any
   * input. By default, this is the time since the last call.
   * @param reports - one report for each node that the host has heard from. Only needed if one of
   * them has changed since the last call. The default is none.
   */
  tick(nowMs: number, stalledMs?: number, reports?: readonly NodeReport[]): void;
  /**
   * A cheaper `tick`, which only advances the clock. It is allowed before `dueMs`, if no report has
   * changed as described there. Returns false and does nothing if the last `tick` was half a heartbeat
   * interval ago or more. Call `tick` then.
   */
  advance(nowMs: number): boolean;
  /**
   * When the engine next needs a call of `tick`, on the clock of `tick`. Infinity while the group is
   * idle (rule 27); for a busy leader or one with leases, its next heartbeat. Read it after `output`.
   *
   * The host must call `tick` earlier if there is other input. A changed report is such input if
   * `life`, `isAlive`, `claimedBallot` or `membersSlot` has changed.
   */
  readonly dueMs: number;
  /** Handles a message from another node. */
  receive(from: Sender, message: Message): void;
  /**
   * Proposes a batch of commands. `openBallot` is the value that `Output.openBallot` had when the
   * batch was stamped with log time. The engine refuses the batch if this node no longer leads in
   * that ballot (rule 8).
   */
  propose(openBallot: Ballot, batch: Uint8Array): ProposeResult;
  /**
   * Requests the bound of a read: the slot that the host must apply before it answers the read. The
   * bound arrives in `Output.reads`.
   *
   * @param token - identifies the read. It must be unique until the process restarts.
   * @param mayUseLease - whether a leader lease is enough to confirm the read. If so, and if this
   * node has such a lease, the bound arrives without a round of heartbeats.
   */
  read(token: number, mayUseLease: boolean): void;
  /**
   * While `isEager`, a follower asks its leader to say at once when the entries that it has voted for are chosen.
   * Otherwise, it learns that from the next `accept` or heartbeat.
   */
  followEagerly?(isEager: boolean): void;
  /**
   * Reports that the records of all outputs up to number `seq` (`Output.seq`) are durable, in write
   * unit `unit` or an earlier one. A write unit is one synced write of the host's log.
   *
   * @param endedMs - when the write ended, if the host has put off this call (`awaitsOtherVotes`). The call must then precede
   * the next `tick`, which would take the delay for a slow disk.
   */
  persisted(seq: number, unit: number, endedMs?: number): void;
  /** Reports that the host has applied every slot up to `slot`. */
  applied(slot: number): void;
  /**
   * No later output has the bytes of a vote below this slot, except in a message that was already waiting for `output`.
   *
   * @hidden
   */
  readonly firstHeldSlot: number;
  /** Reports that a durable checkpoint covers every slot up to `slot`. */
  checkpointed(slot: number): void;
  /**
   * Reports that a snapshot which covers every slot up to `slot` is durably installed. `membership`
   * comes from the snapshot.
   */
  installed(slot: number, membership: Output["membership"]): void;
  /**
   * Reports that the process of `node` is gone, because a new connection to it was refused. If that
   * node led, the election starts earlier (rule 22).
   */
  suspect(node: number): void;
  /**
   * Reports that the machine slept or a clock jumped. The leader then stops using its lease until a
   * new round of heartbeats renews it (rule 26).
   */
  suspended(): void;
  /**
   * Starts a change of the group's members to `target`, and returns `null` if it was accepted. A
   * change may need several steps. The engine proposes each of them by itself, once the step is
   * safe.
   *
   * The engine refuses a target whose quorum does not respond now, because the group could not
   * choose anything afterwards. The option `force` skips this check.
   */
  changeMembers(target: Members, options?: MemberChangeOptions): Refusal | null;
  /**
   * Starts to hand leadership over to the voter `node`, and returns `null` if the engine accepts
   * the request. This node resigns once that voter has all proposed entries. Until then it accepts
   * no new batches.
   */
  transferTo(node: number, options?: OrderOptions): Refusal | null;
  /** Resigns, if this node leads or campaigns. */
  stepDown(): void;
  /**
   * Sets whether this node should lead only if no other node does, for example because its disk is
   * full.
   */
  avoidLeading(avoids: boolean): void;
  /** How far the standby replicas have come; `null` if this node does not lead, or the group has none. */
  readonly standby: StandbyProgress | null;
  /**
   * Lets the leader continue without its standby replicas. The arbiter, if there is one, must have
   * stored `mark`. Does nothing unless that is still the leader's latest request (standby rule 2).
   */
  fallBack(mark: SyncMark): void;
  /**
   * Resigns, ignores all messages and starts no election until `takeOver` is called (standby rule 7).
   * After a restart, the host must repeat the last of these two calls before any other input.
   */
  pause(): void;
  /**
   * Continues the group in a new timeline (standby rule 9). From now on, the host must pass on only
   * messages of nodes in this timeline.
   */
  takeOver(takeover: Takeover): void;
  readonly knownMembers: KnownMembers;
  /** Returns the work that was queued since the last call, and the current state. */
  output(): Output;
  /**
   * Whether the next `output()` contains any work, or a state that differs from the last output. If
   * false, the host may skip the call.
   */
  readonly hasOutput: boolean;
  /**
   * Campaigns immediately, without asking the other voters first. This is always safe, but it can
   * depose a healthy leader. For tests.
   */
  campaignNow(): void;
  /**
   * How many chosen slots the slowest voter lacks, for status output. Infinity if a voter does not
   * follow this leader now, for example because its node is dead or its disk hangs. 0 if this node does not lead.
   */
  readonly voterLag: number;
  /**
   * Whether this node leads, and its durable records can change nothing before a peer answers. The host may then put off
   * `persisted` until its next input or `tick`.
   */
  readonly awaitsOtherVotes?: boolean;
  /** Whether some records are not durable yet, for status output. */
  readonly waitsForDisk?: boolean;
  /** This node's disk has the entries of all chosen slots up to this one, for status output. */
  readonly durableTo: number;
  /** The highest slot above chosenTo in which this node has a readable batch; 0 if there is none. */
  readonly undecidedBatchSlot?: number;
  /** The last slot that the leader has reported as chosen, if this node lacks it; otherwise 0. */
  readonly missingTo?: number;
  /** The memory of the entries that wait behind such missing ones. The host must limit it (rule 63). */
  readonly aheadBytes?: number;
  /** Returns an independent engine with the same state. For tests. */
  copy(): Engine;
  /**
   * Returns the state of the protocol as a string, without timers and output numbers. Tests assume
   * that two engines with the same string will handle all inputs that `future` allows in the same
   * way.
   */
  fingerprint(future?: RemainingInputs): string;
}
