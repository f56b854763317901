import type { Ballot } from "../ballot.ts";
import type { Entry } from "../entry.ts";
import type { EngineEvent } from "./events.ts";
import type { MembershipEpoch } from "../membership/members.ts";
import type { Message, Sender } from "../message.ts";
import type { DurableRecord } from "../acceptor/record.ts";

/**
 * A message that the host must send now. The protocol stays safe if the message gets lost, or if it
 * arrives late, repeatedly or out of order.
 */
export interface Send {
  readonly to: readonly number[];
  readonly message: Message;
}

/**
 * Asks the host to send chosen entries to the node `to`, because the engine no longer has them in
 * memory. The host reads them from its log and sends them in a `learn` message, or offers a
 * snapshot.
 */
export interface Supply {
  readonly to: number;
  readonly slotFrom: number;
  /** Last slot to send, inclusive. */
  readonly slotTo: number;
}

/**
 * The engine's answer to a read. The host may serve the read once it has applied the slot `bound`,
 * and before the engine's clock reaches `validUntilMs`.
 */
export interface ReadAnswer {
  /** The token that was passed to `Engine.read`. */
  readonly token: number;
  /**
   * The slot that the host must apply before it serves the read. A negative number means that the
   * read is refused, for example because this node knows no leader.
   */
  readonly bound: number;
  /**
   * The host must not serve the read after this time. If the leader's lease confirmed the read,
   * this is the end of the lease, and the host must check the time just before it replies (rule
   * 19). Infinity if a round of heartbeats confirmed the read (rule 18).
   */
  readonly validUntilMs: number;
}

/** How much of its own log this node can no longer read (rule 5). */
export interface Damage {
  /** Number of slots that are unreadable now. This node's promises do not count for these slots. */
  readonly faulty: number;
  /**
   * Number of unreadable slots that were repaired since the process started. A slot is repaired
   * when the node learns or accepts an entry for it again.
   */
  readonly repaired: number;
  /**
   * Whether the record of the promised ballot may be missing from this disk. If so, the node neither
   * promises nor accepts until it has regained its vote from the other voters. It still learns chosen entries.
   */
  readonly abstains: boolean;
}

/**
 * Everything that an engine asks its host to do, and the engine's current state. The host is the
 * code that owns the disk and the network. The caller of `output()` owns the lists, but must not
 * change the messages and entries in them.
 */
export interface Output {
  /** Must be sent along with each message in `sends` (rule 14). */
  readonly sender: Sender;
  readonly sends: readonly Send[];
  readonly supply: readonly Supply[];
  /**
   * The host must make these records durable in this order, and then call `persisted(seq, unit)`.
   */
  readonly records: readonly DurableRecord[];
  /**
   * Number of the last output that had records: this output or an earlier one. Pass it to
   * `persisted` once the records are durable.
   */
  readonly seq: number;
  /** Every slot up to here is known to be chosen. */
  readonly chosenTo: number;
  /**
   * The newly chosen entries, in slot order and each only once. Only slots that an installed
   * snapshot covers are left out.
   *
   * They include void batches, which no replica may apply (rule 9). Apply what `ChosenLog.take` returns instead.
   */
  readonly chosen: readonly Entry[];
  /** The membership in force for the slots above `chosenTo`. */
  readonly membership: MembershipEpoch;
  readonly reads: readonly ReadAnswer[];
  /** The node that leads, as far as this node knows; 0 if it knows none. */
  readonly leader: number;
  /**
   * The ballot in which this node leads and accepts batches, reads and membership changes. 0 if it
   * does not (rule 8).
   */
  readonly openBallot: Ballot;
  /**
   * When this node's leader lease ends, on the clock passed to `tick`. −Infinity means that it has
   * none (rule 19).
   */
  readonly leaseUntilMs: number;
  /** The highest ballot that this node promised, for status output. It may not be durable yet. */
  readonly promised: Ballot;
  /** How much of its own log this node can no longer read. */
  readonly damage: Damage;
  readonly events: readonly EngineEvent[];
}
