import { Acceptor } from "./acceptor/acceptor.ts";
import type { Ballot } from "./ballot.ts";
import type { EngineConfig } from "./config.ts";
import { ElectionTimeout } from "./election/election-timeout.ts";
import { Durability, type DurableMark, type DurabilityContext } from "./acceptor/durability.ts";
import type { EngineEvent, IgnoreReason } from "./output/events.ts";
import { OutputQueue } from "./output/output-queue.ts";
import { Grants } from "./reads/lease.ts";
import { Learner } from "./learner/learner.ts";
import type { Member, MembershipEpoch } from "./membership/members.ts";
import type { Message, Sender } from "./message.ts";
import type { Send, Supply } from "./output/output.ts";
import { Peers } from "./peers.ts";
import { ReadIndex } from "./reads/read-index.ts";
import type { DurableState } from "./acceptor/record.ts";
import { SlotWindow } from "./acceptor/slot-window.ts";

/**
 * Highest value of `Core.diskStallMs`, in milliseconds. A disk that needs longer is of no use to a
 * leader.
 */
const DISK_STALL_MS_MAX = 30_000;

/** The members of `membership` except this node. Every message needs them, so they are cached. */
interface OtherMembers {
  readonly membership: MembershipEpoch;
  readonly members: readonly Member[];
  readonly nodes: readonly number[];
}

/**
 * The state that all parts of an engine share: acceptor, learner, peers, and the queues for the
 * next output.
 */
export class Core implements DurabilityContext {
  readonly config: EngineConfig;
  nowMs = 0;
  /**
   * Time between the last two calls of `tick`, in milliseconds. Nothing that arrived in this time was
   * read before its end.
   */
  turnMs = 0;
  /**
   * Whether this node should lead only if no other node does. The host sets this while the disk of
   * this node is full.
   *
   * Normally, a leader resigns if its records wait too long for the disk. A leader with a full disk
   * does not resign for this reason. It stays until its host has found a successor. Meanwhile it
   * answers reads, and refuses writes with an error.
   */
  avoidsLeading = false;
  readonly durability: Durability;
  readonly acceptor: Acceptor;
  readonly learner: Learner;
  readonly peers: Peers;
  readonly grants: Grants;
  readonly reads: ReadIndex = new ReadIndex();
  readonly electionTimeout: ElectionTimeout;
  /** This node's votes, and the entries that it learned as chosen. */
  readonly votes: SlotWindow;
  readonly sends: OutputQueue<Send> = new OutputQueue();
  readonly supplyRequests: OutputQueue<Supply> = new OutputQueue();
  readonly events: OutputQueue<EngineEvent> = new OutputQueue();
  private readonly unitAtStart: number;
  /** Messages from this node to itself, ready to be received. */
  readonly loopback: Message[] = [];
  /**
   * The ballot in which this node campaigns or leads; 0 if it does neither. A `prepare` message is
   * sent only once this node's own promise is on disk. If `campaignBallot` has changed by then, the
   * message is dropped.
   */
  campaignBallot: Ballot = 0;
  private others: OtherMembers | null = null;

  constructor(config: EngineConfig, durable: DurableState) {
    this.config = config;
    this.electionTimeout = new ElectionTimeout(config.electionTimeoutMs, config.heartbeatMs);
    this.votes = new SlotWindow(durable.base + 1);
    for (const entry of durable.accepted) if (entry.slot > durable.base) this.votes.set(entry);
    this.learner = new Learner(this.votes, durable.base, durable.memberships);
    const initialDurableMark = {
      seq: 0,
      promised: durable.promised,
      voteBallot: 0,
      acceptedTo: 0,
      chosenTo: this.learner.chosenTo,
    };
    this.unitAtStart = durable.unit;
    this.durability = new Durability(this, durable.unit, initialDurableMark);
    this.acceptor = new Acceptor(durable, this.votes, this.learner, this.durability, config.limits);
    this.peers = new Peers(durable.heard);
    this.grants = new Grants(0, this.acceptor.promised, durable.leaseMsMax, durable.oldestLeaseMembershipSlot);
  }

  get self(): Member {
    return { node: this.config.self, incarnation: this.config.incarnation, zone: 0 };
  }

  get sender(): Sender {
    const { self: node, incarnation, life } = this.config;
    return { node, incarnation, life, unit: this.durability.syncedUnit, unitAtStart: this.unitAtStart };
  }

  /** Whether anything is queued for the next output. */
  get hasOutput(): boolean {
    const { sends, supplyRequests: supply, events, loopback, durability, learner, reads } = this;
    const queued = sends.length + supply.length + events.length + loopback.length;
    return queued + durability.records.length + learner.chosen.length + reads.answers.length > 0;
  }

  /**
   * The current election timeout, in milliseconds: how long to wait for a silent leader or a silent
   * quorum.
   */
  get currentElectionTimeoutMs(): number {
    return this.electionTimeout.timeoutAt(this.nowMs);
  }

  /** Whether this node may grant leases, or may be bound by one that it granted (rule 19). */
  get usesLeases(): boolean {
    return this.learner.membership.members.leaseMs > 0 || this.grants.longestLeaseMs > 0;
  }

  /** Whether this node votes in the membership in force. */
  get isVoter(): boolean {
    return this.learner.quorum.bit(this.config.self, this.config.incarnation) !== 0;
  }

  /**
   * How long the disk may need for a write before it counts as stalled, in milliseconds: the
   * configured `diskStallMs`, or four times as long as the slowest recent write. With a fixed limit, a
   * cluster whose disks are all slower would have no leader.
   */
  get diskStallMs(): number {
    const recentMs = Math.min(4 * this.durability.writesMs.at(this.nowMs), DISK_STALL_MS_MAX);
    return Math.max(this.config.diskStallMs, recentMs);
  }

  /**
   * Whether the disk is stalled: records wait for it, and none has become durable for
   * `diskStallMs`.
   */
  get isDiskStalled(): boolean {
    const waitedMs = this.nowMs - this.durability.waitingSinceMs;
    return waitedMs > this.config.diskStallMs && waitedMs > this.diskStallMs;
  }

  /**
   * Whether `node`, with the disk `incarnation`, is a voter or non-voter in the membership in
   * force.
   */
  isMember(node: number, incarnation: number): boolean {
    const { voters, nonVoters } = this.learner.membership.members;
    for (const member of voters) if (member.node === node && member.incarnation === incarnation) return true;
    for (const member of nonVoters) if (member.node === node && member.incarnation === incarnation) return true;
    return false;
  }

  /**
   * Whether the sender of a message uses a disk that was replaced, and does not know this yet. The
   * membership in force then names another disk for `node`.
   *
   * Ballots contain a node id but no disk. So a process with the old disk and one with the new disk
   * may lead in the same ballot. Nodes that know the new membership must therefore ignore the
   * process with the old disk (rule 14).
   *
   * @param incarnation - identifies the sender's disk.
   * @param chosenTo - the last slot that the sender knows to be chosen.
   */
  usesReplacedDisk(node: number, incarnation: number, chosenTo: number): boolean {
    const { slot, members } = this.learner.membership;
    if (chosenTo >= slot) return false;
    const { voters, nonVoters } = members;
    for (const member of voters) if (member.node === node) return member.incarnation !== incarnation;
    for (const member of nonVoters) if (member.node === node) return member.incarnation !== incarnation;
    return false;
  }

  /** Returns the ids of the other nodes in the membership in force, voters first. */
  otherMembers(): readonly number[] {
    return this.currentOthers().nodes;
  }

  /** Returns the same members with their disks. */
  otherDisks(): readonly Member[] {
    return this.currentOthers().members;
  }

  private currentOthers(): OtherMembers {
    const { membership } = this.learner;
    if (this.others?.membership === membership) return this.others;
    const { voters, nonVoters } = membership.members;
    const members = [...voters, ...nonVoters].filter(({ node }) => node !== this.config.self);
    this.others = { membership, members, nodes: members.map(({ node }) => node) };
    return this.others;
  }

  /** Returns the ids of the other voters in the membership in force. */
  otherVoters(): number[] {
    return this.learner.quorum.voters.map((voter) => voter.node).filter((node) => node !== this.config.self);
  }

  /**
   * Queues a message that need not wait for the disk. Messages to this node itself go to
   * `loopback`.
   */
  send(to: readonly number[], message: Message): void {
    if (to.length === 0) return;
    if (to.includes(this.config.self)) {
      this.loopback.push(message);
      const others = to.filter((node) => node !== this.config.self);
      if (others.length > 0) this.sends.push({ to: others, message });
    } else this.sends.push({ to, message });
  }

  /**
   * Sends a message once all records made so far are durable, because the message depends on them.
   */
  sendWhenDurable(to: readonly number[], message: Message): void {
    if (to.length > 0) this.durability.whenDurable(to, message);
  }

  /** Reports that a message was ignored, and why. */
  ignore(from: number, message: Message["kind"], why: IgnoreReason): void {
    this.events.push({ kind: "ignored", from, message, why });
  }

  createMark(seq: number): DurableMark {
    const { promised, voteBallot, acceptedTo } = this.acceptor;
    const { chosenTo } = this.learner;
    return { seq, promised, voteBallot, acceptedTo, chosenTo };
  }

  isStillValid(message: Message): boolean {
    if (message.kind === "promise" || message.kind === "heartbeat-answer")
      return message.ballot === this.acceptor.promised;
    if (message.kind === "prepare")
      return message.ballot === this.acceptor.promised && message.ballot === this.campaignBallot;
    return true;
  }
}
