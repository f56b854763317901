/**
 * Shares a server among callers by deficit round robin. Each key has a queue of its own, its _flow_. The flows take
 * turns. A turn adds 1 to the credit of a flow, which then sends items as long as its credit covers their cost.
 *
 * With more flows than can get a turn in time, the first one would always be about to give up, and no work would
 * succeed. So once a caller has given up after a long wait for its turn, new flows go first for a while (adaptive LIFO).
 *
 * Invariants:
 * - The items of one key leave in the order of their arrival.
 * - Each flow has an item, and is in the round once.
 */
import { RecentMax } from "./recent-max.ts";

/** The queue is crowded if a flow loses an item after this long without a turn. It then stays so for as long. */
const CROWDED_MS = 1_000;

interface Entry<T> {
  readonly item: T;
  readonly addedMs: number;
}

/** The flows form a ring. */
class Flow<K, T> {
  readonly key: K;
  readonly entries: Entry<T>[] = [];
  credit = 1;
  /** When it began, or last sent an item. */
  servedMs: number;
  next: Flow<K, T> = this;
  previous: Flow<K, T> = this;

  constructor(key: K, nowMs: number) {
    this.key = key;
    this.servedMs = nowMs;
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
  #crowdedToMs = -Infinity;

  /** @param costOf - a finite number above 0. A cost of 1 takes one turn. */
  constructor(costOf: (item: T) => number, nowMs: () => number) {
    this.#costOf = costOf;
    this.#nowMs = nowMs;
  }

  get size(): number {
    return this.#size;
  }

  /** The longest wait of the items that have left in the last seconds, and of the next one. */
  get delayMs(): number {
    const nowMs = this.#nowMs();
    return Math.max(this.#waits.read(nowMs), nowMs - (this.#current?.entries[0]!.addedMs ?? nowMs));
  }

  has(key: K): boolean {
    return this.#flows.has(key);
  }

  add(key: K, item: T): void {
    const addedMs = this.#nowMs();
    const flow = this.#flows.get(key) ?? this.#addFlow(key, addedMs);
    flow.entries.push({ item, addedMs });
    this.#size += 1;
  }

  /** Removes the next item. The queue must not be empty. */
  take(): T {
    for (let flow = this.#current; flow !== null; flow = this.#current = flow.next) {
      const cost = this.#costOf(flow.entries[0]!.item);
      if (!(cost > 0 && cost < Infinity)) throw new RangeError(`an item of a fair queue has the cost ${cost}`);
      if (cost <= flow.credit) {
        flow.credit -= cost;
        flow.servedMs = this.#nowMs();
        return this.#removeAt(flow, 0, flow.servedMs);
      }
      flow.credit += 1;
    }
    throw new RangeError("the fair queue is empty");
  }

  /** Removes the first item of `key` that matches, because its caller has given up. */
  remove(key: K, matches: (item: T) => boolean): T | undefined {
    const flow = this.#flows.get(key);
    const index = flow?.entries.findIndex(({ item }) => matches(item)) ?? -1;
    if (flow === undefined || index < 0) return undefined;
    const nowMs = this.#nowMs();
    if (nowMs - flow.servedMs > CROWDED_MS) this.#crowdedToMs = nowMs + CROWDED_MS;
    return this.#removeAt(flow, index, nowMs);
  }

  #addFlow(key: K, nowMs: number): Flow<K, T> {
    const flow = new Flow<K, T>(key, nowMs);
    this.#flows.set(key, flow);
    if (this.#current !== null) {
      flow.next = this.#current;
      flow.previous = this.#current.previous;
      flow.previous.next = flow;
      flow.next.previous = flow;
    }
    if (this.#current === null || nowMs < this.#crowdedToMs) this.#current = flow;
    return flow;
  }

  #removeAt(flow: Flow<K, T>, index: number, nowMs: number): T {
    const { item, addedMs } = index === 0 ? flow.entries.shift()! : flow.entries.splice(index, 1)[0]!;
    this.#size -= 1;
    this.#waits.add(nowMs - addedMs, nowMs);
    if (flow.entries.length > 0) return item;
    this.#flows.delete(flow.key);
    flow.previous.next = flow.next;
    flow.next.previous = flow.previous;
    if (this.#current === flow) this.#current = flow.next === flow ? null : flow.next;
    return item;
  }
}
