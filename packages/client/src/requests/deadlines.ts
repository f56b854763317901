import { ExpiryQueue, type IdMap } from "@quorate/base";

interface Timed {
  readonly serial: number;
  /** May be postponed after `takeDue`, which `postpone` must then be told. */
  readonly deadlineMs: number;
}

/**
 * The deadlines of open requests. Most requests end long before theirs. So a request enters the heap only when some
 * deadline comes while it is open, and adding or ending one costs a comparison at most.
 */
export class Deadlines<R extends Timed> {
  /** No open request has an earlier deadline. */
  nextMs: number = Infinity;
  readonly #open: IdMap<R>;
  readonly #heap = new ExpiryQueue((serial) => this.#open.get(serial)?.deadlineMs ?? -1);
  /** The requests after `#indexedTo`, up to `#lastSerial`, are not in the heap. */
  #indexedTo = 0;
  #lastSerial = 0;

  /** @param open - by serial number. */
  constructor(open: IdMap<R>) {
    this.#open = open;
  }

  /** Serial numbers must rise. Returns whether `nextMs` has changed. */
  add(serial: number, deadlineMs: number): boolean {
    this.#lastSerial = serial;
    if (deadlineMs >= this.nextMs) return false;
    this.nextMs = deadlineMs;
    return true;
  }

  /** Removes the requests whose deadline has come, and returns them in the order of their serial numbers. */
  takeDue(nowMs: number): readonly R[] {
    for (const { serial, deadlineMs } of this.#listNew()) if (deadlineMs < Infinity) this.#heap.add(serial, deadlineMs);
    this.#indexedTo = this.#lastSerial;
    this.#heap.rebuildIfSparse(this.#open.size);
    const due = this.#heap.removeExpired(nowMs).map((serial) => this.#open.get(serial)!);
    this.nextMs = this.#heap.earliestMs();
    return due;
  }

  postpone({ serial, deadlineMs }: R): void {
    this.#heap.add(serial, deadlineMs);
    this.nextMs = Math.min(this.nextMs, deadlineMs);
  }

  /** Passes either the new serial numbers or the open requests, whichever are fewer. */
  #listNew(): readonly R[] {
    const newCount = this.#lastSerial - this.#indexedTo;
    if (newCount > this.#open.size) return this.#open.values().filter(({ serial }) => serial > this.#indexedTo);
    const requests = Array.from({ length: newCount }, (_, index) => this.#open.get(this.#indexedTo + 1 + index));
    return requests.filter((request) => request !== undefined);
  }
}
