import type { Watcher } from "@quorate/machine";

import type { LockRequest } from "./lock-request.ts";
import type { LockRequestTable } from "./request-table.ts";
import { listWaitingCopies } from "./copies.ts";
import { findLeader } from "./election.ts";
import type { LockEvent, LockWatch } from "./query.ts";
import { getRequestStatus } from "./status.ts";

/**
 * The watchers of lock requests and leaders. When a request changes, this class wakes the watchers of this
 * request and of the leaders of its locks. It also wakes the watchers of the requests that are now
 * first in the queues of these locks. Waking all waiting clients would cause a thundering herd.
 */
export class Watches {
  readonly #wakeCallbacks = new Map<string, Set<() => void>>();
  readonly #getTable: () => LockRequestTable;

  /** @param getTable - returns the table, which does not exist yet when this object is created. */
  constructor(getTable: () => LockRequestTable) {
    this.#getTable = getTable;
  }

  wakeWatchersOf(request: LockRequest): void {
    if (this.#wakeCallbacks.size === 0) return;
    this.#wakeCopies(request);
    const table = this.#getTable();
    for (const { lock } of request.wants) {
      this.#wake(leaderKey(lock));
      const first = table.requests.get(table.locks.get(lock)?.firstWaiting() ?? 0);
      if (first !== undefined) this.#wakeCopies(first);
    }
  }

  open(watch: LockWatch, wake: () => void): Watcher<LockEvent> {
    const key = watch.kind === "claim" ? requestKey(watch.session, watch.claim) : leaderKey(watch.lock);
    const wakeCallbacks = this.#wakeCallbacks.getOrInsertComputed(key, () => new Set());
    // Two watchers may pass the same function as `wake`, and the set would store it only once. So
    // wrap it. Then closing one watcher does not remove the other.
    const wakeThis = (): void => wake();
    wakeCallbacks.add(wakeThis);
    let lastFingerprint = "";
    return {
      pull: () => {
        const event = this.#currentEvent(watch);
        const fingerprint = computeFingerprint(event);
        if (fingerprint === lastFingerprint) return [];
        lastFingerprint = fingerprint;
        return [event];
      },
      close: () => {
        wakeCallbacks.delete(wakeThis);
        if (wakeCallbacks.size === 0 && this.#wakeCallbacks.get(key) === wakeCallbacks) this.#wakeCallbacks.delete(key);
      },
    };
  }

  #currentEvent(watch: LockWatch): LockEvent {
    return watch.kind === "claim"
      ? { kind: "claim", status: getRequestStatus(this.#getTable(), watch.session, watch.claim) }
      : { kind: "leader", leader: findLeader(this.#getTable(), watch.lock) };
  }

  #wakeCopies(request: LockRequest): void {
    for (const { session, id } of listWaitingCopies(request)) this.#wake(requestKey(session, id));
  }

  #wake(key: string): void {
    for (const wake of this.#wakeCallbacks.get(key) ?? []) wake();
  }
}

function requestKey(session: number, id: number): string {
  return `request ${session} ${id}`;
}

function leaderKey(lock: string): string {
  return `leader ${lock}`;
}

/**
 * Returns a text that identifies the content of an event. Two events of the same watch have the
 * same text only if they are equal.
 */
function computeFingerprint(event: LockEvent): string {
  if (event.kind === "claim") {
    const { state, token, untilMs } = event.status;
    return `${state} ${token} ${untilMs}`;
  }
  if (event.leader === null) return "nobody";
  const { session, token, valueRevision, endsAtMs } = event.leader;
  return `${session} ${token} ${valueRevision} ${endsAtMs}`;
}
