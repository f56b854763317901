/**
 * Shares a server among callers by deficit round robin. Each key has a queue of its own, its _flow_. The flows take
 * turns. A turn adds 1 to the credit of a flow, which then sends items as long as its credit covers their cost.
 *
 * A new flow with a cheap item goes first, as in FQ-CoDel, so that a polite caller does not wait for a round of many
 * greedy ones. So do the next few cheap items that join it meanwhile. Such items get at most half of the server.
 *
 * With more flows than can get a turn in time, the first one would always be about to give up, and no work would
 * succeed. So once a caller has given up after a long wait for its turn, new flows go first for a while (adaptive LIFO).
 *
 * Invariants:
 * - The items of one key leave in the order of their arrival, except for `addFirst`.
 * - Each flow has an item, and is in the round once.
 */
import { RecentMax } from "./recent-max.ts";

/** The queue is crowded if a flow loses an item after this long without a turn. It then stays so for as long. */
const CROWDED_MS = 1_000;
const SPARSE_COST_MAX = 1 / 8;
const SPARSE_ITEMS_MAX = 4;

/** The place of an item, by which `remove` finds it in constant time. */
export interface FairQueueEntry<K, T> {
  readonly key: K;
  readonly item: T;
}

interface Entry<K, T> extends FairQueueEntry<K, T> {
  readonly addedMs: number;
  isQueued: boolean;
  previous: Entry<K, T> | null;
  next: Entry<K, T> | null;
}

/** The flows form a ring. */
class Flow<K, T> {
  readonly key: K;
  /** A linked list, because `shift` copies a long array. */
  first: Entry<K, T>;
  last: Entry<K, T>;
  credit = 1;
  /** How many more of its items may go out of turn. */
  sparseCount = SPARSE_ITEMS_MAX;
  /** When it began, or last sent an item. */
  servedMs: number;
  next: Flow<K, T> = this;
  previous: Flow<K, T> = this;

  constructor(key: K, entry: Entry<K, T>) {
    this.key = key;
    this.first = entry;
    this.last = entry;
    this.servedMs = entry.addedMs;
  }
}

export class FairQueue<K, T> {
  readonly #costOf: (item: T) => number;
  readonly #nowMs: () => number;
  readonly #flows = new Map<K, Flow<K, T>>();
  readonly #waits = new RecentMax();
  /** The flow whose turn it is. */
  #current: Flow<K, T> | null = null;
  #size = 0;
  /** The cost that new flows may still send out of turn. The flows in the round earn it. */
  #headStart = 0;
  #crowdedToMs = -Infinity;

  /** @param costOf - a finite number above 0. A cost of 1 takes one turn. */
  constructor(costOf: (item: T) => number, nowMs: () => number) {
    this.#costOf = costOf;
    this.#nowMs = nowMs;
  }

  get size(): number {
    return this.#size;
  }

  get flowCount(): number {
    return this.#flows.size;
  }

  /** The longest wait of the items that have left in the last seconds, and of the next one. */
  get delayMs(): number {
    const nowMs = this.#nowMs();
    return Math.max(this.#waits.read(nowMs), nowMs - (this.#current?.first.addedMs ?? nowMs));
  }

  /** The first item of the flow whose turn it is. */
  get first(): T | undefined {
    return this.#current?.first.item;
  }

  has(key: K): boolean {
    return this.#flows.has(key);
  }

  add(key: K, item: T): FairQueueEntry<K, T> {
    const flow = this.#flows.get(key);
    const previous = flow?.last ?? null;
    const entry: Entry<K, T> = { key, item, addedMs: this.#nowMs(), isQueued: true, previous, next: null };
    if (flow === undefined) this.#addFlow(key, entry);
    else {
      flow.last.next = entry;
      flow.last = entry;
    }
    this.#size += 1;
    return entry;
  }

  /** Puts an item back at the front of its flow. */
  addFirst(key: K, item: T): FairQueueEntry<K, T> {
    const flow = this.#flows.get(key);
    if (flow === undefined) return this.add(key, item);
    const entry: Entry<K, T> = { key, item, addedMs: this.#nowMs(), isQueued: true, previous: null, next: flow.first };
    flow.first.previous = entry;
    flow.first = entry;
    this.#size += 1;
    return entry;
  }

  /** Removes the next item. The queue must not be empty. */
  take(): T {
    const item = this.takeIf(null);
    if (item === undefined) throw new RangeError("the fair queue is empty");
    return item;
  }

  /** Like `take`, but the flows that are not ready lose their turns. Returns undefined if none is ready. */
  takeIf(isReady: ((key: K) => boolean) | null): T | undefined {
    for (let skipped = 0; skipped < this.#flows.size; this.#current = this.#current!.next) {
      const flow = this.#current!;
      if (isReady !== null && !isReady(flow.key)) {
        skipped += 1;
        continue;
      }
      skipped = 0;
      const cost = this.#costOf(flow.first.item);
      if (!(cost > 0 && cost < Infinity)) throw new RangeError(`an item of a fair queue has the cost ${cost}`);
      if (cost <= flow.credit || this.#grantHeadStart(flow)) {
        flow.credit -= cost;
        this.#headStart = Math.min(1, this.#headStart + cost);
        flow.servedMs = this.#nowMs();
        return this.#removeEntry(flow, flow.first, flow.servedMs);
      }
      flow.credit += 1;
    }
    return undefined;
  }

  /** Removes an item of this queue, because its caller has given up. Returns false if it has already left. */
  remove(place: FairQueueEntry<K, T>): boolean {
    const entry = place as Entry<K, T>;
    if (!entry.isQueued) return false;
    const flow = this.#flows.get(entry.key)!;
    const nowMs = this.#nowMs();
    if (nowMs - flow.servedMs > CROWDED_MS) this.#crowdedToMs = nowMs + CROWDED_MS;
    this.#removeEntry(flow, entry, nowMs);
    return true;
  }

  #addFlow(key: K, entry: Entry<K, T>): void {
    const flow = new Flow(key, entry);
    this.#flows.set(key, flow);
    if (this.#current !== null) {
      flow.next = this.#current;
      flow.previous = this.#current.previous;
      flow.previous.next = flow;
      flow.next.previous = flow;
    }
    if (this.#current === null) {
      this.#current = flow;
      this.#headStart = 0;
    } else if (entry.addedMs < this.#crowdedToMs || this.#grantHeadStart(flow)) this.#current = flow;
  }

  #grantHeadStart(flow: Flow<K, T>): boolean {
    const cost = this.#costOf(flow.first.item);
    const isSparse = flow.sparseCount > 0 && cost <= Math.min(SPARSE_COST_MAX, this.#headStart);
    flow.sparseCount = isSparse ? flow.sparseCount - 1 : 0;
    if (!isSparse) return false;
    // Taking the item adds its cost again.
    this.#headStart -= 2 * cost;
    flow.credit = cost;
    return true;
  }

  #removeEntry(flow: Flow<K, T>, entry: Entry<K, T>, nowMs: number): T {
    const { item, addedMs, previous, next } = entry;
    this.#size -= 1;
    this.#waits.add(nowMs - addedMs, nowMs);
    // Its owner may keep the entry, which must not keep its neighbours in memory.
    entry.isQueued = false;
    entry.previous = null;
    entry.next = null;
    if (previous !== null) previous.next = next;
    else if (next !== null) flow.first = next;
    if (next !== null) next.previous = previous;
    else if (previous !== null) flow.last = previous;
    if (previous === null && next === null) this.#removeFlow(flow);
    return item;
  }

  #removeFlow(flow: Flow<K, T>): void {
    this.#flows.delete(flow.key);
    flow.previous.next = flow.next;
    flow.next.previous = flow.previous;
    if (this.#current === flow) this.#current = flow.next === flow ? null : flow.next;
  }
}
