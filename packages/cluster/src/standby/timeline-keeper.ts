import type { HeldLock } from "@quorate/lock";
import { isSameTimeline } from "@quorate/log";
import { standbyReplicasOf } from "@quorate/paxos";
import { type Arbiter, release, withTimeline } from "./arbiter.ts";
import type { StandbyContext } from "./context.ts";
import type { TimelineId } from "./messages.ts";

/**
 * Records an open timeline at an arbiter that has missed or forgotten its failover, and breaks the tie if the record
 * has another timeline with the same number (standby rules 20 and 21). The recorded timeline wins a tie, so the two
 * never stop each other.
 */
export class TimelineKeeper {
  readonly #context: StandbyContext;
  /** Shows that the timeline serves. The open leader of the main group holds it. */
  #lock: { readonly held: HeldLock; readonly arbiter: Arbiter; readonly timeline: TimelineId } | null = null;

  constructor(context: StandbyContext) {
    this.#context = context;
  }

  /** Whether `reconcile` has a lock to acquire, which should not wait for the next regular read of the record. */
  get lacksLock(): boolean {
    return this.#leads && (this.#lock === null || this.#lock.held.signal.aborted);
  }

  /** Releases a lock that no longer tells the truth. `arbiter` is null if the node uses none now. */
  async releaseStaleLock(arbiter: Arbiter | null): Promise<void> {
    const lock = this.#lock;
    if (lock === null) return;
    const isCurrent = lock.arbiter === arbiter && isSameTimeline(lock.timeline, this.#context.host.timelines!.current);
    if (isCurrent && this.#leads) return;
    this.#lock = null;
    await release(lock.held);
  }

  /** @param recorded - the timeline that the arbiter has just named. */
  async reconcile(arbiter: Arbiter, recorded: TimelineId): Promise<void> {
    const timelines = this.#context.host.timelines!;
    const own = timelines.current;
    if (!own.isOpen || recorded.number > own.number) return;
    if (this.lacksLock) {
      const held = await arbiter.tryLock(lockOf(own));
      this.#lock = held === null ? null : { held, arbiter, timeline: own };
    }
    if (isSameTimeline(recorded, own)) return;
    if (recorded.number === own.number) {
      const isRivalServing = await arbiter.isLocked(lockOf(recorded));
      if (!isSameTimeline(timelines.current, own)) return;
      if (isRivalServing) return timelines.yieldTo(own.number);
      // A free lock may only mean an election. But after a failback the rival is gone, and marks must be stored again.
      if (standbyReplicasOf(this.#context.main.state().membership.members).length === 0) return;
    }
    if (!this.#leads) return;
    await arbiter.update((record) => (isSameTimeline(record.timeline, recorded) ? withTimeline(record, own) : null));
  }

  get #leads(): boolean {
    const { host, main } = this.#context;
    return main.state().openBallot !== 0 && host.timelines!.current.number > 0;
  }
}

function lockOf({ number, id }: TimelineId): string {
  return `timeline/${number}/${id}`;
}
