import { nameNodes } from "@quorate/base";
import type { FramePart, PeerMessage } from "@quorate/log";
import type { ReadLevel, Reply } from "@quorate/machine";
import { type HeartbeatAnswer, type Output, showBallot, type Sender } from "@quorate/paxos";
import type { Report } from "../../world/facts/catalogue.ts";
import type { Coverage } from "../../world/facts/coverage.ts";
import type { Ghost } from "../ghost/ghost.ts";
import type { GhostNode } from "../ghost/ghost-node.ts";
import type { CallKind } from "../../world/facts/observer.ts";
import { Checker } from "./checker.ts";
import type { LeaseChecker } from "./lease.ts";

/**
 * A write or linearizable read that was answered. Linearizable reads that begin afterwards must not
 * show an older state.
 */
interface AnsweredCall {
  readonly call: number;
  readonly client: number;
  readonly revision: number;
}

interface OpenRead {
  /**
   * Of the calls that were answered before the read began, the one with the highest revision. The
   * read must not show an older state.
   */
  readonly latestAnsweredCall: AnsweredCall;
  readonly level: ReadLevel;
  /**
   * Whether the read has the level `lease`, and began while a node believed that it held the lease.
   */
  readonly beganUnderLease: boolean;
}

/** The initial value of `#highestAnswered`, until a call is answered. */
const NO_CALL: AnsweredCall = { call: 0, client: 0, revision: 0 };

/**
 * The heartbeat rounds that a leader began in its ballot, and the nodes that answered. All times
 * are values of `#logicalTime`, a counter of this checker.
 */
interface HeartbeatRounds {
  readonly ballot: number;
  readonly life: number;
  /** When each round was sent. The index is the number of the round. */
  readonly sentAt: number[];
  /**
   * For each node: when the latest round that it answered was sent. The key is the incarnation,
   * which identifies one disk of a node. So answers from before and after a disk was replaced stay
   * separate.
   */
  readonly answered: Map<number, { readonly node: number; readonly sentAt: number }>;
}

/**
 * Checks reads:
 * - If a write or linearizable read was answered before a read began, the read shows no older state
 *   (H2).
 * - A leader answers no read before an entry that it proposed in its ballot is chosen (H3).
 * - After a read has arrived, a quorum confirms that the leader still leads, unless the read relies
 *   on a lease (H6).
 * - When a replica answers a read, it has applied every slot up to the read index. If the read
 *   relies on a lease, the lease is still valid at this moment (H7).
 */
export class ReadChecker extends Checker {
  readonly #leases: LeaseChecker;
  readonly #reads = new Map<number, OpenRead>();
  #highestAnswered: AnsweredCall = NO_CALL;
  readonly #openWrites = new Set<number>();
  #logicalTime = 0;
  readonly #rounds = new Map<number, HeartbeatRounds>();
  /**
   * For each read: when it arrived at the node that must confirm it. To confirm a read, a node
   * checks that it is still the leader. `readKeyOf` creates the keys.
   */
  readonly #arrivedAt = new Map<string, number>();
  /**
   * For each node: the slot of the membership that it used at the beginning of its last turn
   * (`before`), and at the end (`slot`). Both are needed, because a node may confirm reads and then
   * change the membership in the same turn.
   */
  readonly #membershipSlots = new Map<number, { readonly before: number; readonly slot: number }>();

  constructor(leases: LeaseChecker, ghost: Ghost, report: Report, coverage: Coverage) {
    super(ghost, report, coverage);
    this.#leases = leases;
  }

  override outputProduced(node: GhostNode, { openBallot, reads, membership: { slot } }: Output): void {
    this.#membershipSlots.set(node.id, { before: this.#membershipSlots.get(node.id)?.slot ?? slot, slot });
    for (const { token, bound, validUntilMs } of reads) {
      const arrivedAt = this.#takeArrivalTime(readKeyOf(node.id, node.id, node.life, token));
      if (bound < 0) continue;
      if (openBallot === 0) {
        if (node.openBallot === 0 && validUntilMs !== Infinity) this.#reportReadAfterLeadership(node, bound);
        continue;
      }
      this.#checkBoundIsChosen(node, openBallot, bound);
      if (validUntilMs === Infinity) this.#checkConfirmed(node, openBallot, arrivedAt, bound);
    }
  }

  /**
   * Reports a read that relies on a lease, although the node stopped leading in an earlier turn
   * (H7).
   */
  #reportReadAfterLeadership({ id }: GhostNode, bound: number): void {
    this.report("H7", `node ${id} answers a read at slot ${bound} under its lease, but no longer leads`);
  }

  /**
   * Checks H3: before a leader answers a read, an entry that it proposed in its ballot must be
   * chosen. `bound` is the read index.
   */
  #checkBoundIsChosen(node: GhostNode, ballot: number, bound: number): void {
    if (this.ghost.hasChosen(ballot, bound)) return;
    const why = `no entry that it proposed in ballot ${showBallot(ballot)} is chosen up to there`;
    this.report("H3", `node ${node.id} answers a read at slot ${bound}, but ${why}`);
  }

  override readsAsked(id: number, token: number): void {
    this.#logicalTime += 1;
    this.#arrivedAt.set(readKeyOf(id, id, this.ghost.node(id).life, token), this.#logicalTime);
  }

  override frameDelivered(_frame: number, _from: number, to: number, parts: readonly FramePart[]): void {
    for (const { sender, message } of parts) {
      if (message.kind === "heartbeat-answer") this.#recordAnswer(to, sender, message);
      else if (message.kind === "read-request") {
        const readKey = readKeyOf(to, sender.node, sender.life, message.token);
        this.#logicalTime += 1;
        this.#arrivedAt.getOrInsert(readKey, this.#logicalTime);
      } else if (message.kind === "read-bound") {
        // The leader has confirmed the read, so this node need not confirm it.
        this.#arrivedAt.delete(readKeyOf(to, to, message.life, message.token));
      }
    }
  }

  #recordAnswer(leader: number, { node, incarnation }: Sender, { ballot, life, round }: HeartbeatAnswer): void {
    const rounds = this.#rounds.get(leader);
    if (rounds?.ballot !== ballot || rounds.life !== life) return;
    const sentAt = rounds.sentAt[round] ?? 0;
    if (sentAt > (rounds.answered.get(incarnation)?.sentAt ?? 0)) rounds.answered.set(incarnation, { node, sentAt });
  }

  override messageSent(id: number, _sender: Sender, to: readonly number[], message: PeerMessage): void {
    const node = this.ghost.node(id);
    if (message.kind === "heartbeat") {
      let rounds = this.#rounds.get(id);
      if (rounds?.ballot !== message.ballot || rounds.life !== node.life) {
        rounds = { ballot: message.ballot, life: node.life, sentAt: [], answered: new Map() };
        this.#rounds.set(id, rounds);
      }
      this.#logicalTime += 1;
      rounds.sentAt[message.round] = this.#logicalTime;
    } else if (message.kind === "read-bound") {
      const arrivedAt = this.#takeArrivalTime(readKeyOf(id, to[0]!, message.life, message.token));
      if (message.bound < 0) return;
      const ballot = this.#ballotOf(node);
      this.#checkBoundIsChosen(node, ballot, message.bound);
      this.#checkConfirmed(node, ballot, arrivedAt, message.bound);
    }
  }

  /**
   * Returns the ballot in which a node answers reads. The node may have resigned in the same turn
   * in which the reads were confirmed, so its `openBallot` may already be 0.
   */
  #ballotOf({ id, openBallot, life }: GhostNode): number {
    if (openBallot !== 0) return openBallot;
    const rounds = this.#rounds.get(id);
    return rounds?.life === life ? rounds.ballot : 0;
  }

  #takeArrivalTime(readKey: string): number {
    const moment = this.#arrivedAt.get(readKey) ?? 0;
    this.#arrivedAt.delete(readKey);
    return moment;
  }

  /**
   * Checks that a quorum answered a heartbeat round that began after the read arrived (H6).
   * `arrivedAt` is the arrival time of the read, or 0 if it is unknown.
   */
  #checkConfirmed(node: GhostNode, ballot: number, arrivedAt: number, bound: number): void {
    if (ballot === 0 || arrivedAt === 0) return;
    const { before, slot } = this.#membershipSlots.get(node.id) ?? { before: 0, slot: 0 };
    if (this.#hasQuorumConfirmed(slot, node, ballot, arrivedAt)) return;
    if (before !== slot && this.#hasQuorumConfirmed(before, node, ballot, arrivedAt)) return;
    const confirmingNodes = this.#nodesThatAnsweredAfter(node, ballot, arrivedAt).map(([other]) => other);
    const by = confirmingNodes.length === 0 ? "no node" : `only ${nameNodes(confirmingNodes)}`;
    const what = `node ${node.id} answers a read at slot ${bound} in ballot ${showBallot(ballot)}`;
    this.report("H6", `${what}, but ${by} confirmed its leadership after the read arrived`);
  }

  /**
   * Whether a quorum answered a heartbeat round that began after the read arrived. The membership
   * from slot `membershipSlot` decides which nodes are a quorum.
   */
  #hasQuorumConfirmed(membershipSlot: number, node: GhostNode, ballot: number, arrivedAt: number): boolean {
    const { quorum } = this.ghost.log.membershipAt(membershipSlot + 1);
    // The leader counts itself if it had promised no other ballot at the beginning of this turn. It
    // may have promised a higher one later in the turn, after it had confirmed the read.
    let bits = node.promisedBefore === ballot ? quorum.bit(node.id, node.member.incarnation) : 0;
    for (const [other, incarnation] of this.#nodesThatAnsweredAfter(node, ballot, arrivedAt))
      bits |= quorum.bit(other, incarnation);
    return quorum.isAcceptQuorum(bits);
  }

  /**
   * Returns the nodes, with their incarnations, that answered a heartbeat round of this ballot.
   * Only rounds that were sent at `arrivedAt` or later count.
   */
  #nodesThatAnsweredAfter(
    { id }: GhostNode,
    ballot: number,
    arrivedAt: number,
  ): (readonly [node: number, incarnation: number])[] {
    const answeredNodes: (readonly [number, number])[] = [];
    const rounds = this.#rounds.get(id);
    if (rounds?.ballot !== ballot) return answeredNodes;
    for (const [incarnation, { node, sentAt }] of rounds.answered) {
      if (sentAt >= arrivedAt) answeredNodes.push([node, incarnation]);
    }
    return answeredNodes;
  }

  /**
   * Checks that the replica has applied every slot up to the read index, `bound`, and that the
   * lease of the reads is still valid (H7).
   */
  override readsAnswered(id: number, bound: number, validUntilMs: number): void {
    const { appliedTo } = this.ghost.node(id);
    if (bound > appliedTo) {
      this.report(
        "H7",
        `node ${id} answers a read at slot ${bound}, but has applied only the slots up to ${appliedTo}`,
      );
    }
    const overMs = this.ghost.run.clockMs(id) - validUntilMs;
    if (overMs > 0) {
      this.report(
        "H7",
        `node ${id} answers a read under a lease that ended ${overMs.toFixed(3)} ms ago by its own clock`,
      );
    }
  }

  override callInvoked(_client: number, call: number, kind: CallKind, _machine: string, level: ReadLevel | null): void {
    if (kind === "call") this.#openWrites.add(call);
    if (level !== "linearizable" && level !== "lease") return;
    this.#reads.set(call, {
      latestAnsweredCall: this.#highestAnswered,
      level,
      beganUnderLease: level === "lease" && this.#leases.isLeased(),
    });
  }

  /**
   * Checks that a read shows no older state than the calls that were answered before the read began
   * (H2).
   */
  override callAnswered(client: number, call: number, { revision }: Reply): void {
    const read = this.#reads.get(call);
    const limitsLaterReads = this.#openWrites.delete(call) || read?.level === "linearizable";
    if (limitsLaterReads && revision > this.#highestAnswered.revision)
      this.#highestAnswered = { call, client, revision };
    if (read === undefined) return;
    this.#reads.delete(call);
    const { latestAnsweredCall, level, beganUnderLease } = read;
    if (beganUnderLease && !this.#leases.isLeased()) this.coverage.hit("read lease expired while reading");
    if (revision >= latestAnsweredCall.revision || (level === "lease" && !this.ghost.areAllWithinDrift())) return;
    const before = `call ${latestAnsweredCall.call} of client ${latestAnsweredCall.client} was answered at revision ${latestAnsweredCall.revision} before it began`;
    this.report("H2", `${level} read ${call} of client ${client} shows revision ${revision}, but ${before}`);
  }

  override callFailed(_client: number, call: number): void {
    this.#reads.delete(call);
    this.#openWrites.delete(call);
  }
}

/**
 * Returns a key that identifies a read: the node that must confirm it, the node and the process
 * that asked, and the token of the read.
 */
function readKeyOf(confirmingNode: number, askingNode: number, life: number, token: number): string {
  return `${confirmingNode} ${askingNode} ${life} ${token}`;
}
