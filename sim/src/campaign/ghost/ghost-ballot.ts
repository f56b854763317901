import { type Entry, type PromiseMessage, SLOT_MAX } from "@quorate/paxos";
import type { Value } from "../../world/state/value.ts";

/**
 * The part of a node's promise that has reached the candidate. A node sends its promise as one or
 * more messages, which are called pages.
 */
export interface HeardPromise {
  readonly node: number;
  readonly incarnation: number;
  /**
   * The slot at which the next page must begin, because the earlier pages cover all lower slots.
   * Above {@link SLOT_MAX} after the last page.
   */
  nextPageSlot: number;
  /** The highest chosen slot that any of the pages reported. */
  chosenTo: number;
  readonly votes: Map<number, { readonly ballot: number; readonly value: Value }>;
  readonly faulty: Set<number>;
}

/** One ballot: its leader, the promises that it received, and its proposals. */
export class GhostBallot {
  readonly ballot: number;
  readonly node: number;
  /** Identifies the process of the node that campaigned. */
  readonly life: number;
  /** Value of `Ghost.eventCount` when the leader itself promised the ballot. */
  readonly preparedAt: number;
  /**
   * Whether a message of this ballot was sent. If a process dies before that, the next process of
   * the node may use the same ballot.
   */
  isUsed = false;
  /**
   * The first slot in which the leader proposes an entry. 0 until it has sent an accept message or
   * a heartbeat.
   */
  startSlot = 0;
  readonly proposals: Map<number, Value> = new Map<number, Value>();
  readonly promises: Map<number, HeardPromise> = new Map<number, HeardPromise>();
  /** Whether an entry was chosen in this ballot. */
  hasChosen = false;

  constructor(ballot: number, node: number, life: number, preparedAt: number) {
    this.ballot = ballot;
    this.node = node;
    this.life = life;
    this.preparedAt = preparedAt;
  }

  /** Adds one page of a promise, which has reached the candidate. */
  receivePromise(node: number, incarnation: number, page: PromiseMessage, valueOf: (entry: Entry) => Value): void {
    let promise = this.promises.get(node);
    if (promise === undefined || promise.incarnation !== incarnation) {
      promise = {
        node,
        incarnation,
        nextPageSlot: page.slotFrom,
        chosenTo: 0,
        votes: new Map(),
        faulty: new Set(),
      };
      this.promises.set(node, promise);
    }
    if (page.slotFrom !== promise.nextPageSlot) {
      // The candidate has requested the promise again, from another slot. If the last page of the
      // promise had already arrived, this page adds nothing.
      if (promise.nextPageSlot > SLOT_MAX) return;
      promise.nextPageSlot = page.slotFrom;
    }
    promise.chosenTo = Math.max(promise.chosenTo, page.chosenTo);
    for (const vote of page.votes) promise.votes.set(vote.slot, { ballot: vote.ballot, value: valueOf(vote) });
    for (const slot of page.faulty) promise.faulty.add(slot);
    promise.nextPageSlot = page.slotTo >= SLOT_MAX ? SLOT_MAX + 1 : page.slotTo + 1;
  }
}
