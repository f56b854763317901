import { type FramePart, LOG_LIMITS, type PeerMessage, SNAPSHOT_DEFAULTS } from "@quorate/log";
import { type Member, type Members, type Output, showBallot, type Sender } from "@quorate/paxos";
import type { GhostNode } from "../ghost/ghost-node.ts";
import { Checker } from "./checker.ts";

/**
 * After healing, the core may start at most this many ballots for each of its nodes. The core is
 * the set of nodes that work without faults from then on. A node may start a ballot for three
 * reasons:
 *
 * - It was already campaigning at the time of healing.
 * - The old leader resigned, and told the node to campaign. If several nodes campaign for this
 *   reason, the highest ballot succeeds, because each node that promises it postpones its own
 *   campaign.
 * - The leader that was elected after healing resigned too, because of the operator or a membership
 *   change.
 */
const BALLOTS_PER_NODE_MAX = 3;
/**
 * Maximum time in milliseconds for which the core may have no open leader (one that accepts
 * requests) that all its members recognize. The check adds the length of the longest lease that was
 * granted. The manual promises an election of about 0.6 s (operating/layouts.md).
 *
 * In this time, processes start and read their disks, an election takes up to four election
 * timeouts, and the new leader learns the chosen entries. A node whose vote is needed may also wait
 * for a snapshot from a peer that is gone. After `giveUpMs`, it accepts one from another peer.
 */
const LEADERLESS_MS_MAX = 5000 + SNAPSHOT_DEFAULTS.giveUpMs;
/**
 * Maximum number of frames per second and link, not counting those that carry entries. An idle node
 * sends frames only in its turns, and its timer starts at most one turn per `tickMs`. The limit allows
 * twice as many frames.
 */
const FRAMES_PER_SECOND_MAX = (2 * 1000) / LOG_LIMITS.tickMs;
/** Maximum number of messages per link for each entry that was chosen after healing. */
const MESSAGES_PER_ENTRY_MAX = 12;
/**
 * Maximum number of messages for each part of a snapshot: one request and one reply. The limit is
 * exceeded if parts are transferred repeatedly.
 */
const MESSAGES_PER_PART = 2;
/** Maximum size of a write unit with one entry, not counting its value. */
const UNIT_BYTES_MAX = 2048;

/**
 * Checks K1 to K3: a healed core soon has a leader and uses few ballots, and nodes outside the core
 * do not campaign again and again. The number of messages stays within what the work requires.
 */
export class LivenessChecker extends Checker {
  #core: readonly number[] = [];
  #hasBounds = true;
  #healedMs = 0;
  /**
   * When the core last had an open leader that all its members recognize. Initially the time of
   * healing. Each part of a snapshot that is sent also sets this time, because a node may need the
   * snapshot before it can vote.
   */
  #lastLedMs = 0;
  /** The node of the core that last reported an open ballot, unless it has resigned since. */
  #leadership: { readonly id: number; readonly members: Members } | null = null;
  /** Whether all members recognized that leader at the last output of any node. */
  #wasLed = false;
  #chosenAtHealing = 0;
  readonly #ballots = new Set<number>();
  /** The first ballot that each node outside the core prepared after healing. */
  readonly #firstBallotsOutsideCore = new Map<number, number>();
  #messageCount = 0;
  /** Parts of snapshots that were sent after healing: receiver, slot and position. */
  readonly #parts = new Set<string>();

  override healed(core: readonly number[]): void {
    this.#core = core;
    this.#healedMs = this.ghost.nowMs;
    this.#lastLedMs = this.#healedMs;
    this.#chosenAtHealing = this.ghost.log.chosenTo;
  }

  /** Ends the bounds on time, ballots and messages, which hold only with the default limits. */
  dropBounds(): void {
    this.#hasBounds = false;
  }

  /** Ends the checks of K1 to K3. */
  end(): void {
    this.#core = [];
  }

  /** Checks the first part of K1: the core has an open leader, and all members recognize it. */
  override outputProduced({ id }: GhostNode, { openBallot, membership }: Output): void {
    if (this.#core.length === 0 || !this.#hasBounds) return;
    const { nowMs } = this.ghost;
    // The leader of an idle group produces no output, and still leads.
    if (this.#wasLed) this.#lastLedMs = nowMs;
    if (openBallot > 0 && this.#core.includes(id)) this.#leadership = { id, members: membership.members };
    else if (this.#leadership?.id === id) this.#leadership = null;
    const leader = this.#leadership;
    this.#wasLed =
      leader !== null && this.ghost.node(leader.id).isAlive && this.#isRecognizedByCore(leader.id, leader.members);
    if (this.#wasLed) this.#lastLedMs = nowMs;
    else if (nowMs - this.#lastLedMs > LEADERLESS_MS_MAX) this.#checkLeaderlessTime(nowMs - this.#lastLedMs);
  }

  /** Whether all running members of the core recognize this leader. */
  #isRecognizedByCore(leader: number, { voters, nonVoters }: Members): boolean {
    const recognizes = ({ node, incarnation }: Member): boolean => {
      if (node === leader || !this.#core.includes(node)) return true;
      const { member, isAlive, leader: recognized } = this.ghost.node(node);
      return recognized === leader || !isAlive || member.incarnation !== incarnation;
    };
    return voters.every(recognizes) && nonVoters.every(recognizes);
  }

  #checkLeaderlessTime(leaderlessMs: number): void {
    let leaseMsMax = 0;
    for (const { everDurable } of this.ghost.nodes()) leaseMsMax = Math.max(leaseMsMax, everDurable.leaseMsMax);
    if (leaderlessMs <= LEADERLESS_MS_MAX + leaseMsMax) return;
    const core = this.#core.map((id) => this.ghost.node(id));
    const nodes = core.map(
      ({ id, leader, openBallot, promised }) =>
        `node ${id} has promised ballot ${showBallot(promised)}, ${openBallot === 0 ? "does not lead" : `leads in ballot ${showBallot(openBallot)}`}, and ${leader === 0 ? "knows no leader" : `considers node ${leader} the leader`}`,
    );
    this.report(
      "K1",
      `the healed nodes have had no common leader for ${leaderlessMs.toFixed(0)} ms: ${nodes.join("; ")}`,
    );
  }

  override messageSentBy(node: GhostNode, _sender: Sender, message: PeerMessage): void {
    if (message.kind !== "prepare" || this.#core.length === 0) return;
    if (!this.#core.includes(node.id)) this.#checkCampaignOutsideCore(node.id, message.ballot);
    this.#ballots.add(message.ballot);
    const max = BALLOTS_PER_NODE_MAX * this.#core.length;
    if (this.#hasBounds && this.#ballots.size === max + 1) {
      const ballots = [...this.#ballots].map(showBallot).join(", ");
      const healedForMs = (this.ghost.nowMs - this.#healedMs).toFixed(0);
      this.report(
        "K2",
        `node ${node.id} starts ballot number ${this.#ballots.size} in the ${healedForMs} ms since healing, but at most ${max} are expected: ${ballots}`,
      );
    }
  }

  /**
   * Checks that a node outside the core prepares at most one ballot after healing.
   *
   * Such a node cannot send to a quorum, or cannot receive from one. So its pre-votes must fail,
   * and it must not start new campaigns (rule 20). One ballot is allowed: its campaign may already
   * have been running, or a resigning leader may just have told it to campaign.
   */
  #checkCampaignOutsideCore(node: number, ballot: number): void {
    const first = this.#firstBallotsOutsideCore.get(node);
    if (first === undefined) this.#firstBallotsOutsideCore.set(node, ballot);
    else if (first !== ballot) {
      const ballots = `${showBallot(first)} and ${showBallot(ballot)}`;
      this.report("K2", `node ${node} has no working links to a quorum, but starts the ballots ${ballots}`);
    }
  }

  override frameSent(_frame: number, _from: number, to: number, parts: readonly FramePart[]): void {
    if (this.#core.length === 0) return;
    for (const { message } of parts) {
      // Relays carry the requests of clients. Their number depends on the load alone. A node outside
      // the core may receive nothing, and asks for the same entries again and again.
      const isExpected = message.kind === "relay" || (message.kind === "learn" && !this.#core.includes(to));
      if (!isExpected) this.#messageCount += 1;
      if (message.kind !== "snapshot-chunk" || message.bytes.length === 0) continue;
      this.#lastLedMs = this.ghost.nowMs;
      this.#parts.add(`${to}/${message.slot}/${message.position}`);
    }
  }

  /** Checks at the end of a healed run that the number of messages stayed within bounds (K3). */
  checkMessageCount(): void {
    if (this.#core.length === 0 || !this.#hasBounds) return;
    const seconds = (this.ghost.nowMs - this.#healedMs) / 1000;
    const linkCount = this.#core.length * Math.max(1, this.ghost.run.nodes - 1);
    const entryCount = this.ghost.log.chosenTo - this.#chosenAtHealing;
    const messagesWithoutSnapshotsMax =
      linkCount * (FRAMES_PER_SECOND_MAX * (seconds + 1) + MESSAGES_PER_ENTRY_MAX * entryCount);
    const max = messagesWithoutSnapshotsMax + MESSAGES_PER_PART * this.#parts.size;
    if (this.#messageCount <= max) return;
    const work = `${seconds.toFixed(1)} s, ${entryCount} entries, ${linkCount} links and ${this.#parts.size} parts of snapshots`;
    const problem = `the healed nodes sent ${this.#messageCount} messages, but at most ${Math.round(max)} are expected for ${work}`;
    this.report("K3", problem);
  }

  /**
   * Whether a checkpoint would let a node trim its log at once. This is not certain if its disk was
   * damaged, or if it retains entries below its snapshot for a peer.
   */
  canTrimLog(node: number): boolean {
    const { isDamaged, everDurable } = this.ghost.node(node);
    return !isDamaged && everDurable.snapshotTo <= everDurable.trimmedTo;
  }

  /**
   * Returns the maximum size of the entries that a node still needs in its log. Each entry above
   * the last checkpoint may be written twice, each time in its own write unit.
   */
  neededLogBytes(node: number): number {
    const { log } = this.ghost;
    let bytes = 0;
    for (let slot = this.ghost.node(node).everDurable.trimmedTo + 1; slot <= log.chosenTo; slot++) {
      bytes += 2 * (UNIT_BYTES_MAX + (log.chosen(slot)?.bytes.length ?? 0));
    }
    return bytes;
  }
}
