import type { PeerMessage, StoredRecord } from "@quorate/log";
import type { DurableState, DurableRecord, Entry, Output, Sender } from "@quorate/paxos";
import { IgnoringObserver } from "../../world/facts/observer.ts";
import type { GhostBallot } from "./ghost-ballot.ts";
import type { GhostLog, VoteTally } from "./ghost-log.ts";
import type { GhostNode } from "./ghost-node.ts";
import type { Value } from "../../world/state/value.ts";

/**
 * Receives the events that the ghost derives, in addition to all observer events. All methods do
 * nothing by default.
 *
 * When a method is called, the ghost's state of the node does not include the event yet, unless the
 * comment of the method says otherwise.
 */
export class GhostListener extends IgnoringObserver {
  /** An engine produced a record. `value` is the value of a vote, and null for other records. */
  recordProduced(_node: GhostNode, _record: DurableRecord, _value: Value | null): void {}
  /** A record has become durable on the disk of a node. The ghost's state includes it already. */
  recordDurable(_node: GhostNode, _record: StoredRecord, _value: Value | null): void {}
  /** The complete snapshots on a disk were read again. The ghost's state includes them already. */
  snapshotsRead(_node: GhostNode): void {}
  /**
   * A removed replica has durably deleted its votes. The ghost's state includes this already.
   * `base` is the last slot that the replica knew to be chosen.
   */
  replicaLeft(_node: GhostNode, _base: number): void {}
  fileGone(_node: GhostNode, _path: string): void {}
  /** A replica begins. The ghost has read its disk again. */
  replicaRecovered(_node: GhostNode, _durable: DurableState): void {}
  /** A replica that began in another timeline continues in this one. `earlier` is the log of that timeline. */
  replicaArrived(_node: GhostNode, _earlier: GhostLog): void {}
  /** An engine produced an output. `recordProduced` was already called for each record in it. */
  outputProduced(_node: GhostNode, _output: Output, _clockMs: number): void {}
  /**
   * A node has begun to accept requests as the leader of a new ballot. The ghost's state includes
   * this already.
   */
  leaderOpened(_node: GhostNode, _ballot: number): void {}
  messageSentBy(_node: GhostNode, _sender: Sender, _message: PeerMessage): void {}
  /**
   * A leader sends its first accept message for a slot in a ballot. `before` is then null.
   *
   * Also called if the leader later sends a different value for the same slot and ballot, which
   * violates B2. `before` is then the value that it sent first.
   */
  proposed(_node: GhostNode, _ballot: GhostBallot, _entry: Entry, _value: Value, _before: Value | null): void {}
  /**
   * A value was chosen: a quorum has voted for it in one ballot, and these votes are on disk. The
   * ghost's state includes this already, but `log.chosenTo` may still be below the slot.
   *
   * Called again if a quorum also votes in another ballot for the same slot. `before` is the value
   * that was chosen first in the slot; null if this is the first call for the slot.
   */
  chosen(_vote: VoteTally, _before: Value | null): void {}
}
