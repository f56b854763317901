import { OutputQueue } from "../output/output-queue.ts";
import type { ReadAnswer } from "../output/output.ts";

/** The token of the `read-request` by which a follower asks for a heartbeat once its votes are chosen. */
export const EAGER_TOKEN: number = Number.MAX_SAFE_INTEGER;

/** A read, requested at this node or at a follower, that waits for a round of heartbeats. */
export interface WaitingRead {
  readonly token: number;
  /**
   * 0 if the read was requested at this node. Otherwise the node that forwarded it; `life`
   * identifies its process.
   */
  readonly node: number;
  readonly life: number;
  readonly bound: number;
  /** The round that will confirm the read; 0 until that round begins. */
  round: number;
}

/**
 * Reads that are confirmed without a lease. When a read arrives, the leader notes the last slot
 * that it knows to be chosen. This slot is the bound of the read: the read must see all entries up
 * to it. The next round of heartbeats must then confirm that the leader still leads (rule 18).
 *
 * Source: D. Ongaro, *Consensus: Bridging Theory and Practice*, section 6.4, adapted to ballots.
 */
export class ReadIndex {
  waiting: WaitingRead[] = [];
  /**
   * Reads that this node forwarded to the leader, oldest first: for each token, the time when it
   * was forwarded.
   */
  private readonly forwarded = new Map<number, number>();
  readonly answers: OutputQueue<ReadAnswer> = new OutputQueue();

  get count(): number {
    return this.waiting.length + this.forwarded.size;
  }

  /** Adds a read that waits for a round of heartbeats. */
  addRead(token: number, node: number, life: number, bound: number): void {
    this.waiting.push({ token, node, life, bound, round: 0 });
  }

  /** Remembers a read that was forwarded to the leader. */
  addForwarded(token: number, nowMs: number): void {
    this.forwarded.set(token, nowMs);
  }

  queueAnswer(token: number, bound: number, validUntilMs: number): void {
    this.answers.push({ token, bound, validUntilMs });
  }

  /** Answers a forwarded read with the leader's bound. Returns false if no such read is waiting. */
  answerForwarded(token: number, bound: number): boolean {
    if (!this.forwarded.delete(token)) return false;
    this.queueAnswer(token, bound, Infinity);
    return true;
  }

  /** Whether a read waits for a round that has not begun. */
  get needsRound(): boolean {
    return this.waiting.length > 0 && this.waiting[this.waiting.length - 1]!.round === 0;
  }

  /** Assigns all reads that have no round yet to the round that begins now. */
  assignToRound(round: number): void {
    for (let index = this.waiting.length - 1; index >= 0 && this.waiting[index]!.round === 0; index--) {
      this.waiting[index]!.round = round;
    }
  }

  /**
   * Removes and returns all reads that wait for `round` or an earlier round. Call it once a quorum
   * has replied to `round`, because these replies confirm the reads.
   */
  takeConfirmed(round: number): readonly WaitingRead[] {
    let count = 0;
    while (count < this.waiting.length && this.waiting[count]!.round > 0 && this.waiting[count]!.round <= round)
      count++;
    return count === 0 ? [] : this.waiting.splice(0, count);
  }

  /**
   * Refuses the reads that were forwarded at or before `forwardedUntilMs`, because the leader
   * did not reply.
   */
  refuseForwarded(forwardedUntilMs: number): void {
    if (this.forwarded.size === 0) return;
    for (const [token, forwardedAtMs] of this.forwarded) {
      if (forwardedAtMs > forwardedUntilMs) return;
      this.forwarded.delete(token);
      this.queueAnswer(token, -1, Infinity);
    }
  }

  /**
   * Refuses the waiting reads that were requested at this node, because it no longer leads. Returns
   * the reads that other nodes forwarded. The caller must send a refusal to these nodes.
   */
  refuseWaiting(): readonly WaitingRead[] {
    const refused = this.waiting;
    this.waiting = [];
    for (const read of refused) if (read.node === 0) this.queueAnswer(read.token, -1, Infinity);
    return refused.filter((read) => read.node !== 0);
  }
}
