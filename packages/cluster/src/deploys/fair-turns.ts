/** The place of one caller's next call of one room. */
export interface Turn<T> {
  readonly owner: T;
  readonly caller: string;
  readonly room: string;
  readonly costMs: number;
  /** The inverse of its weight. */
  readonly rivals: number;
  /** The virtual time at which the call would end. */
  readonly endMs: number;
  /** Breaks ties. */
  readonly number: number;
  isOver: boolean;
}

/**
 * Self-clocked weighted fair queueing in two dimensions. A turn has the weight 1 / n, where n is the number of turns that
 * its caller or its room has, whichever is more. So a caller with many rooms gets one share of the time, and so does a room
 * with many callers. Round robin by callers and then by rooms, or the reverse, would ensure only one of these.
 */
export class FairTurns<T> {
  /** A binary heap. Cancelled turns stay until they reach the top. */
  readonly #heap: Turn<T>[] = [];
  readonly #byCaller = new Map<string, Set<Turn<T>>>();
  readonly #byRoom = new Map<string, number>();
  #virtualMs = 0;
  #lastNumber = 0;

  get isEmpty(): boolean {
    return this.#byCaller.size === 0;
  }

  /** The oldest first. */
  turnsOf(caller: string): Iterable<Turn<T>> {
    return this.#byCaller.get(caller) ?? [];
  }

  add(owner: T, caller: string, room: string, costMs: number): Turn<T> {
    const rivals = 1 + Math.max(this.#byCaller.get(caller)?.size ?? 0, this.#byRoom.get(room) ?? 0);
    const endMs = this.#virtualMs + costMs * rivals;
    return this.#insert({ owner, caller, room, costMs, rivals, endMs, number: ++this.#lastNumber, isOver: false });
  }

  /** Replaces a turn by the one that it would have been with a lower cost. */
  advance(turn: Turn<T>, costMs: number): Turn<T> {
    this.cancel(turn);
    const endMs = Math.max(this.#virtualMs, turn.endMs - (turn.costMs - costMs) * turn.rivals);
    return this.#insert({ ...turn, costMs, endMs, isOver: false });
  }

  cancel(turn: Turn<T>): void {
    turn.isOver = true;
    const ofCaller = this.#byCaller.get(turn.caller)!;
    ofCaller.delete(turn);
    if (ofCaller.size === 0) this.#byCaller.delete(turn.caller);
    const ofRoom = this.#byRoom.get(turn.room)! - 1;
    if (ofRoom === 0) this.#byRoom.delete(turn.room);
    else this.#byRoom.set(turn.room, ofRoom);
    if (this.isEmpty) this.#heap.length = 0;
  }

  /** Must not be called if it is empty. */
  take(): Turn<T> {
    let turn = this.#pop();
    while (turn.isOver) turn = this.#pop();
    this.#virtualMs = turn.endMs;
    this.cancel(turn);
    return turn;
  }

  #insert(turn: Turn<T>): Turn<T> {
    this.#byCaller.set(turn.caller, (this.#byCaller.get(turn.caller) ?? new Set<Turn<T>>()).add(turn));
    this.#byRoom.set(turn.room, (this.#byRoom.get(turn.room) ?? 0) + 1);
    const heap = this.#heap;
    let index = heap.length;
    for (; index > 0 && precedes(turn, heap[(index - 1) >> 1]!); index = (index - 1) >> 1)
      heap[index] = heap[(index - 1) >> 1]!;
    heap[index] = turn;
    return turn;
  }

  #pop(): Turn<T> {
    const heap = this.#heap;
    const first = heap[0]!;
    const last = heap.pop()!;
    if (heap.length === 0) return first;
    let index = 0;
    for (let child = 1; child < heap.length; child = 2 * index + 1) {
      if (child + 1 < heap.length && precedes(heap[child + 1]!, heap[child]!)) child++;
      if (precedes(last, heap[child]!)) break;
      heap[index] = heap[child]!;
      index = child;
    }
    heap[index] = last;
    return first;
  }
}

function precedes<T>(one: Turn<T>, other: Turn<T>): boolean {
  return one.endMs < other.endMs || (one.endMs === other.endMs && one.number < other.number);
}
