import type { AcceptPhase } from "../leader/accept-phase.ts";
import { slotsAheadMax } from "../config.ts";
import type { Core } from "../core.ts";
import type { Member } from "./members.ts";
import type { Peer } from "../peers.ts";

/** A voter is stuck if it lacks chosen slots, and has stored none of them for this long. */
const STUCK_MS = 5_000;

/**
 * What a leader must send to the other members if it has nothing else to do (rule 27):
 *
 * - `nothing`: no member lacks anything, except members whose nodes are dead.
 * - `heartbeats`: a member lacks something.
 * - `probes`: a member lacks something, but has not responded for a long time. Its replica may have
 *   failed, although its node is alive. So a heartbeat from time to time is enough.
 */
export type MembersNeed = "nothing" | "probes" | "heartbeats";

/**
 * Returns what the leader must send. It does not wait for members whose nodes are dead. But the
 * members that lack nothing and are alive must be a quorum. If they are not, the leader must send
 * heartbeats, to find out whether it must resign.
 *
 * @param silentMsMax - how long a member may be silent until probes are enough, in milliseconds.
 */
export function findMembersNeed(core: Core, accepts: AcceptPhase, silentMsMax: number): MembersNeed {
  const { learner, config, nowMs } = core;
  const { voters, nonVoters } = learner.membership.members;
  let settledVoters = learner.quorum.bit(config.self, config.incarnation);
  let need: MembersNeed = "nothing";
  for (const members of [voters, nonVoters]) {
    for (const member of members) {
      const peer = findPeer(core, member);
      if (peer === null) continue;
      if (isSettled(peer, accepts)) {
        if (peer.isAlive) settledVoters |= learner.quorum.bit(member.node, member.incarnation);
      } else if (nowMs - peer.activeMs <= silentMsMax) return "heartbeats";
      else if (peer.isAlive) need = "probes";
    }
  }
  const { quorum } = learner;
  return quorum.isAcceptQuorum(settledVoters) && quorum.isPrepareQuorum(settledVoters) ? need : "heartbeats";
}

/**
 * Returns how many chosen slots the slowest voter lacks; Infinity if a voter does not follow the
 * leader now, for example because its node is dead or its disk hangs.
 */
export function measureVoterLag(core: Core): number {
  const { membership, chosenTo } = core.learner;
  const lags = membership.members.voters.map((voter) => {
    const peer = findPeer(core, voter);
    if (peer === null) return 0;
    if (peer.behindAt === peer.chosenTo && core.nowMs - peer.behindSinceMs > STUCK_MS) return Infinity;
    return peer.isAlive && peer.isFollowing ? chosenTo - peer.chosenTo : Infinity;
  });
  return Math.max(0, ...lags);
}

/** Must be called with each periodic heartbeat. The leader sends these as long as any member does not vote. */
export function noteVotersBehind(core: Core): void {
  const { membership, chosenTo } = core.learner;
  for (const voter of membership.members.voters) {
    const peer = findPeer(core, voter);
    if (peer === null || peer.chosenTo >= chosenTo || peer.behindAt === peer.chosenTo) continue;
    peer.behindAt = peer.chosenTo;
    peer.behindSinceMs = core.nowMs;
  }
}

/** Whether `peer` lacks so many chosen entries that it cannot vote for new ones yet. */
export function lacksTooManyEntries({ learner, config }: Core, { chosenTo }: Peer): boolean {
  return learner.chosenTo - chosenTo > slotsAheadMax(config.limits);
}

/**
 * Treats members that lack nothing, and whose nodes are alive, as if they had just answered a
 * heartbeat. Must be called while the leader sends no heartbeats, and when it begins to send them
 * again.
 */
export function presumeAnswers(core: Core, accepts: AcceptPhase): void {
  for (const { node, incarnation } of core.otherDisks()) {
    const peer = core.peers.findOrCreate(node, incarnation);
    if (!peer.isAlive || !isSettled(peer, accepts)) continue;
    peer.answeredMs = core.nowMs;
    peer.isAnswerPresumed = true;
  }
}

/**
 * Whether a member lacks nothing: it follows the leader, has all entries on disk, and knows that
 * they are chosen. It must also know the leader's notice, because this replaces the heartbeats.
 */
function isSettled(peer: Peer, { ballot, nextSlot }: AcceptPhase): boolean {
  const lastSlot = nextSlot - 1;
  return (
    peer.isFollowing && peer.confirmedBallot === ballot && peer.acceptedTo >= lastSlot && peer.chosenTo >= lastSlot
  );
}

/** Returns `null` for this node itself. */
function findPeer({ config, peers }: Core, { node, incarnation }: Member): Peer | null {
  return node === config.self ? null : peers.findOrCreate(node, incarnation);
}
