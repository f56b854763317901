/**
 * Decides which members get a new entry at once (rule 67). A lone caller proposes one slot after the other, and each
 * `accept` costs its receiver two turns and a sync. So the members outside the quickest quorum get several entries together.
 *
 * 1. A new batch goes to all members: a *broadcast*.
 * 2. If it follows a run of others closely, the voters that choose it are the *quick* ones. The other members are *spared*.
 * 3. For `SPARING_MS` after the broadcast, the next batches go only to the quick voters, one at a time and without a pause.
 * 4. Anything else ends the sparing: the spared members get the withheld entries, and the next batch is a broadcast.
 *
 * Invariants:
 * - Safety depends on nothing here: a withheld entry is like a delayed message.
 * - The withheld entries fit in one `accept`.
 * - No heartbeat overtakes them, because its receiver would fetch the chosen entries that it lacks.
 */
import type { Core } from "../core.ts";
import type { Entry } from "../entry.ts";

/** Less than the default interval of heartbeats, for which the votes of the spared members stand in. */
const SPARING_MS = 30;
/** A pause of this length ends the sparing. So a call waits this long if a quick voter or the leader's disk stalls. */
const PAUSE_MS = 10;
/** A short burst would save no message, and cost a timer. So this many broadcasts in a row must have followed another closely. */
const CLOSE_BROADCASTS_MIN = 3;
const CLOSE_MS = 2 * PAUSE_MS;
/** With more bytes than these, the turns that a member saves are a small part of its work. */
const WITHHELD_BYTES_MAX = 32 * 1024;
/** After a caller has waited on a follower, no member is spared for this long. */
const DEMAND_MS = 1_000;

const NOBODY: readonly number[] = [];

export class ThriftyAccepts {
  /** The quick voters, without this node. Empty unless members are spared. */
  quick: readonly number[] = NOBODY;
  /** How many of the last sent entries only `quick` has. */
  withheldCount = 0;
  /** When the last broadcast was sent. */
  broadcastMs: number = -Infinity;
  /** When the last batch was sent, to anybody. */
  private sentMs = -Infinity;
  private broadcastSlot = 0;
  private closeBroadcasts = 0;
  private withheldBytes = 0;
  private demandMs = -Infinity;
  private readonly core: Core;

  constructor(core: Core) {
    this.core = core;
  }

  /** When the spared members must get the withheld entries; Infinity if there are none. */
  get dueMs(): number {
    return this.withheldCount === 0 ? Infinity : this.endMs;
  }

  private get endMs(): number {
    if (this.core.nowMs < this.demandMs + DEMAND_MS) return -Infinity;
    return Math.min(this.broadcastMs + SPARING_MS, this.sentMs + PAUSE_MS);
  }

  /** Notes that a watch or a read waits on a follower, which must then not lag. */
  noteDemand(): void {
    this.demandMs = this.core.nowMs;
  }

  recordBroadcast(slot: number): void {
    this.closeBroadcasts = this.core.nowMs < this.sentMs + CLOSE_MS ? this.closeBroadcasts + 1 : 0;
    this.broadcastSlot = slot;
    this.broadcastMs = this.sentMs = this.core.nowMs;
  }

  /** @param votedBy - the voters whose votes have chosen `entry`, as a bit set. */
  recordChosen({ slot, kind }: Entry, votedBy: number): void {
    const { core } = this;
    if (slot !== this.broadcastSlot || kind !== "batch") return;
    if (this.closeBroadcasts < CLOSE_BROADCASTS_MIN || core.nowMs >= this.endMs) return;
    const { self, incarnation } = core.config;
    const { quorum } = core.learner;
    // If the others have outrun the disk of this node, they may all be needed.
    if ((votedBy & quorum.bit(self, incarnation)) === 0) return;
    const quick = quorum.voters.filter(({ node }, index) => node !== self && (votedBy & (1 << index)) !== 0);
    if (quick.length < core.otherMembers().length) this.quick = quick.map(({ node }) => node);
  }

  /** Returns whether the new `entry` goes only to `quick`. If so, it counts as withheld. */
  withhold({ slot, kind, bytes }: Entry): boolean {
    const { nowMs, learner, config } = this.core;
    if (this.quick.length === 0 || kind !== "batch" || nowMs >= this.endMs) return false;
    // Under a steady load, an undecided earlier slot is the first sign of a stalled quick voter.
    if (learner.chosenTo < slot - 1) return false;
    const { messageEntriesMax, messageBytesMax } = config.limits;
    const withheldBytes = this.withheldBytes + bytes.length;
    if (this.withheldCount >= messageEntriesMax || withheldBytes > Math.min(WITHHELD_BYTES_MAX, messageBytesMax))
      return false;
    this.sentMs = nowMs;
    this.withheldCount += 1;
    this.withheldBytes = withheldBytes;
    return true;
  }

  /** Must be called once all members were sent all entries. */
  endSparing(): void {
    this.quick = NOBODY;
    this.withheldCount = 0;
    this.withheldBytes = 0;
  }
}
