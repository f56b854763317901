import type { HeldLock, Want } from "@quorate/lock";
import type { Coverage } from "../../world/facts/coverage.ts";
import type { Report } from "../../world/facts/catalogue.ts";
import type { Observer } from "../../world/facts/observer.ts";
import type { ForcedLocks } from "./forced-locks.ts";

/** A client that may hold locks. */
export interface Holder {
  readonly id: number;
  readonly process: { readonly isAlive: boolean; readonly isStopped: boolean };
}

/** A `HeldLock` or a `LeaseBelief`. */
type Belief = Pick<HeldLock, "names" | "token" | "revoked" | "remainingMs">;

interface Hold {
  readonly client: Holder;
  readonly held: Belief;
  readonly want: Want;
}

/**
 * The highest fencing tokens under which clients have used a lock: in any mode, and in exclusive
 * mode.
 */
interface HighestTokens {
  any: number;
  exclusive: number;
}

/**
 * Tracks which clients believe that they hold which locks. Whenever a client acts under a lock,
 * this class checks that no other client believes that it holds the same lock (I1), and that
 * fencing tokens increase (I2).
 */
export class LockHolders {
  readonly #report: Report;
  readonly #coverage: Coverage;
  readonly #observer: Observer;
  readonly #forcedLocks: ForcedLocks;
  readonly #holdsByLock = new Map<string, Hold[]>();
  readonly #highestTokens = new Map<string, HighestTokens>();
  /** Locks whose last holder lost them or died. */
  readonly #orphaned = new Set<string>();

  constructor(report: Report, coverage: Coverage, observer: Observer, forced: ForcedLocks) {
    this.#report = report;
    this.#coverage = coverage;
    this.#observer = observer;
    this.#forcedLocks = forced;
  }

  /** Called when a client has acquired the locks. They may have expired already. */
  granted(wants: readonly Want[], client: Holder, held: Belief): void {
    for (const want of wants) {
      const { lock } = want;
      this.#observer.lockHeld(lock, client.id, held.token);
      const holds = this.#holdsByLock.get(lock) ?? [];
      if (holds.some((each) => !each.client.process.isAlive)) this.#orphaned.add(lock);
      this.#holdsByLock.set(lock, [...holds.filter((each) => each.client.process.isAlive), { client, held, want }]);
    }
    if (held.remainingMs() > 0) this.holderActs(held);
  }

  /** Called when the holder of these locks acts under them. */
  holderActs(held: Belief): void {
    if (this.isForced(held)) {
      this.#coverage.hit("lock used after its immediate forced release");
      return;
    }
    for (const lock of held.names) {
      const holds = this.#holdsByLock.get(lock) ?? [];
      const self = holds.find((each) => each.held === held);
      if (self === undefined) continue;
      this.#checkFencingToken(lock, self);
      this.#checkNoOtherHolder(lock, self, holds);
      if (held.revoked) this.#coverage.hit("lock used after its forced release");
    }
  }

  /**
   * Checks I1 when the log has ended a grant. The log may now grant the lock to another client, so
   * the old holder must no longer believe that it holds the lock.
   */
  checkEndedGrant(lock: string, token: number): void {
    const hold = this.#holdsByLock
      .get(lock)
      ?.find(({ held, want }) => held.token === token && want.mode === "exclusive");
    if (hold === undefined || this.isForced(hold.held)) return;
    const { client, held } = hold;
    if (!client.process.isAlive || client.process.isStopped) return;
    const remainingMs = held.remainingMs();
    if (remainingMs <= 0) return;
    const belief = `client ${client.id} believes to hold it for ${remainingMs.toFixed(0)} ms more`;
    this.#report("I1", `${lock}: the log ended the grant with token ${token}, and ${belief}`);
  }

  /** Called when a client has released the locks of `held`, or has lost them (`lost`). */
  releasedOrLost({ id }: Holder, held: Belief, lost: boolean): void {
    for (const lock of held.names) {
      this.#observer.lockGone(lock, id, held.token, lost);
      if (lost) this.#orphaned.add(lock);
      const otherHolds = (this.#holdsByLock.get(lock) ?? []).filter((each) => each.held !== held);
      this.#holdsByLock.set(lock, otherHolds);
    }
  }

  /**
   * Whether one of these locks was released by force with the option `now`. The API documents that
   * two clients may then believe that they hold the lock.
   */
  isForced({ names, token }: Belief): boolean {
    return this.#forcedLocks.includesAny(names, token);
  }

  /**
   * Checks I2: a client must not use a lock under a lower fencing token than an earlier holder with
   * a conflicting mode. A resource that checks tokens would refuse such a client. Holders of
   * semaphore permits may act in any order, so their tokens are not checked.
   */
  #checkFencingToken(lock: string, { client, held: { token }, want: { mode } }: Hold): void {
    const highest = this.#highestTokens.get(lock) ?? { any: 0, exclusive: 0 };
    const highestConflicting = mode === "exclusive" ? highest.any : mode === "shared" ? highest.exclusive : 0;
    if (token < highestConflicting) {
      this.#report("I2", `${lock}: client ${client.id} acts under token ${token}, after token ${highestConflicting}`);
    }
    if (token <= highest.any) return;
    if (this.#orphaned.delete(lock)) this.#coverage.hit("lock granted again after its holder was lost");
    this.#highestTokens.set(lock, { any: token, exclusive: mode === "exclusive" ? token : highest.exclusive });
  }

  /** Checks I1: no other client believes that it holds the lock in an incompatible way. */
  #checkNoOtherHolder(lock: string, self: Hold, holds: readonly Hold[]): void {
    const others = holds.filter(({ client: { process }, held }) => {
      return (
        held !== self.held && !this.isForced(held) && process.isAlive && !process.isStopped && held.remainingMs() > 0
      );
    });
    const { mode, permits, permitsMax } = self.want;
    const hasConflict =
      mode === "permits"
        ? others.reduce((sum, { want }) => sum + want.permits, permits) > permitsMax
        : others.some(({ want }) => mode === "exclusive" || want.mode === "exclusive");
    if (mode === "shared" && others.length > 0 && !hasConflict) this.#coverage.hit("lock shared by two clients");
    if (!hasConflict) return;
    const all = [self, ...others].map(({ client, held, want }) => {
      const what = want.mode === "permits" ? `${want.permits} of ${want.permitsMax} permits, ` : `${want.mode}, `;
      return `client ${client.id} (${what}token ${held.token})`;
    });
    this.#report("I1", `${lock}: ${all.join(" and ")} all believe to hold it`);
  }
}
