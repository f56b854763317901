import type { Ballot } from "./ballot.ts";
import type { Sender } from "./message.ts";
import type { NodeReport } from "./node-report.ts";
import type { HeardPeer } from "./acceptor/record.ts";

/**
 * Another node with one particular disk (rule 14). If the node gets a new disk, it is a new peer.
 * This node records only `node`, `incarnation`, `life` and `unit` on its own disk. The other fields
 * are only in memory.
 */
export interface Peer {
  readonly node: number;
  incarnation: number;
  /** Identifies the peer's process (see `Sender.life`). */
  life: number;
  /** Highest write unit that this node has heard of on the peer's disk (see `Sender.unit`). */
  unit: number;
  /**
   * The `life` of a process whose messages this node ignores; −1 if there is no such process. The
   * process runs on an old copy of the peer's disk: it started with a lower write unit than this
   * node had already heard of.
   */
  refusedLife: number;
  /**
   * The peer has durably accepted the entries of this node's ballot up to this slot (see
   * `Accepted`).
   */
  acceptedTo: number;
  /** The peer knows that all slots up to here are chosen, and has them on disk. */
  chosenTo: number;
  /** The last `chosenTo` with which a heartbeat found the peer behind, and when one first did; −1 if none has. */
  behindAt: number;
  behindSinceMs: number;
  /** When the peer last responded in this node's ballot. −Infinity means not yet. */
  answeredMs: number;
  /** When the peer last reported a new vote in this node's ballot. −Infinity means not yet. */
  votedMs: number;
  /** Highest heartbeat round that the peer responded to in this node's ballot. */
  answeredRound: number;
  /**
   * When this node sent the last heartbeat for which the peer granted a lease, and the length of
   * that lease.
   */
  leaseHeartbeatSentMs: number;
  grantMs: number;
  /**
   * The `acceptedTo` in the peer's last checked heartbeat reply. If the next one has the same value
   * although this node has sent higher slots, an `accept` message was probably lost.
   */
  acceptedToBefore: number;
  /** The last slot and the last heartbeat round that this node had sent when that reply arrived. */
  sentToBefore: number;
  roundBefore: number;
  /**
   * Whether the peer follows this node's ballot: it has answered a heartbeat in this ballot, and has
   * started no pre-vote since.
   */
  isFollowing: boolean;
  /** Whether `answeredMs` is only presumed, because this node sends no heartbeats (rule 27). */
  isAnswerPresumed: boolean;
  /**
   * When the peer last sent a message, or when its node was heard again after a silence or restart.
   */
  activeMs: number;
  /** The process of the last report, and whether the host considers it alive (see `NodeReport`). */
  reportedLife: number;
  isAlive: boolean;
  /** When its node was last heard, if a report in this node's ballot has called it dead; otherwise Infinity. */
  silentSinceMs: number;
  /** The last ballot of this node for which the peer has confirmed the leadership notice (see `NodeReport`). */
  confirmedBallot: Ballot;
}

/**
 * The other nodes of the group. The pair (node, incarnation) identifies a peer's disk.
 *
 * This class also detects disks that were restored from an old copy. Such a disk may lack votes
 * (rule 14). Each node numbers its write units, that is, the portions of data that it writes and
 * syncs together. For each disk, this node records the highest number that it has heard of. If a
 * process starts with a lower number, its disk is an old copy, and this node ignores all messages
 * of that process.
 */
export class Peers {
  /**
   * Peers by node and incarnation. Replaced disks stay in the table, because they may be used
   * again.
   */
  private readonly byIdentity = new Map<string, Peer>();
  /** All peers, ordered by node and incarnation. */
  private readonly sortedPeers: Peer[] = [];
  /** The last used peer of each node id, for a faster lookup. */
  private readonly lastUsed = new Map<number, Peer>();
  /** Whether `unit` or `life` of a peer changed since the last `heard` record. */
  heardChanged = false;

  constructor(heard: readonly HeardPeer[]) {
    for (const { node, incarnation, life, unit } of heard) {
      const peer = this.findOrCreate(node, incarnation);
      peer.life = life;
      peer.unit = unit;
    }
  }

  /**
   * Records the state of the sender's disk, and returns the peer. Returns `null` if the sender's
   * messages must be ignored.
   */
  admit(sender: Sender): Peer | null {
    const peer = this.findOrCreate(sender.node, sender.incarnation);
    if (peer.life !== sender.life) {
      if (sender.life === peer.refusedLife) return null;
      if (sender.unitAtStart < peer.unit) {
        peer.refusedLife = sender.life;
        return null;
      }
      peer.life = sender.life;
      // The new process may no longer know which slots are chosen (rule 17).
      peer.chosenTo = 0;
      peer.isFollowing = false;
      this.heardChanged = true;
    }
    if (sender.unit > peer.unit) {
      peer.unit = sender.unit;
      this.heardChanged = true;
    }
    return peer;
  }

  /** Records what the host has heard from the process of a peer. */
  recordReport({ node, incarnation, life, heardMs, isAlive, confirmedBallot }: NodeReport): void {
    const peer = this.findOrCreate(node, incarnation);
    if (life !== peer.life) peer.isFollowing = false;
    const hasReturned = life !== peer.reportedLife || !peer.isAlive;
    if (isAlive && hasReturned) peer.activeMs = Math.max(peer.activeMs, heardMs);
    peer.reportedLife = life;
    peer.isAlive = isAlive;
    peer.silentSinceMs = isAlive ? Infinity : heardMs;
    peer.confirmedBallot = confirmedBallot;
  }

  /** Whether a peer has only presumably answered since `sinceMs` (see `Peer.isAnswerPresumed`). */
  hasPresumedAnswer(sinceMs: number): boolean {
    return this.sortedPeers.some(({ isAnswerPresumed, answeredMs }) => isAnswerPresumed && answeredMs > sinceMs);
  }

  /** Returns the peer with this identity, and creates it if it is new. */
  findOrCreate(node: number, incarnation: number): Peer {
    const last = this.lastUsed.get(node);
    if (last !== undefined && last.incarnation === incarnation) return last;
    const key = `${node} ${incarnation}`;
    let peer = this.byIdentity.get(key);
    if (peer === undefined) {
      peer = newPeer(node, incarnation);
      this.byIdentity.set(key, peer);
      this.sortedPeers.push(peer);
      this.sortedPeers.sort((one, other) => one.node - other.node || one.incarnation - other.incarnation);
    }
    this.lastUsed.set(node, peer);
    return peer;
  }

  /** Resets the progress of all peers for a new ballot of this node. */
  resetProgress(acceptedTo: number): void {
    for (const peer of this.sortedPeers) {
      peer.acceptedTo = acceptedTo;
      peer.behindAt = -1;
      peer.answeredMs = -Infinity;
      peer.votedMs = -Infinity;
      peer.answeredRound = 0;
      peer.leaseHeartbeatSentMs = -Infinity;
      peer.grantMs = 0;
      peer.acceptedToBefore = -1;
      peer.sentToBefore = 0;
      peer.roundBefore = 0;
      peer.isFollowing = false;
      peer.confirmedBallot = 0;
      peer.silentSinceMs = Infinity;
    }
  }

  /** Returns what this node records on its disk about all peers. */
  heardPeers(): readonly HeardPeer[] {
    return this.sortedPeers.map(({ node, incarnation, life, unit }) => ({ node, incarnation, life, unit }));
  }
}

function newPeer(node: number, incarnation: number): Peer {
  return {
    node,
    incarnation,
    life: -1,
    unit: 0,
    refusedLife: -1,
    acceptedTo: 0,
    chosenTo: 0,
    behindAt: -1,
    behindSinceMs: 0,
    answeredMs: -Infinity,
    votedMs: -Infinity,
    answeredRound: 0,
    leaseHeartbeatSentMs: -Infinity,
    grantMs: 0,
    acceptedToBefore: -1,
    sentToBefore: 0,
    roundBefore: 0,
    isFollowing: false,
    isAnswerPresumed: false,
    activeMs: -Infinity,
    reportedLife: -1,
    isAlive: false,
    silentSinceMs: Infinity,
    confirmedBallot: 0,
  };
}
