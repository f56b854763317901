import type { CallOptions, ReadOptions } from "@quorate/machine";
import type { ForcedClaim } from "../machine/command.ts";
import type { AuditEntry, DescribedLock } from "../machine/query.ts";
import type { HeldLock } from "./held-lock.ts";

/** Options of `acquire`, `tryAcquire` and `withLock`. */
export interface AcquireOptions extends CallOptions {
  /**
   * Acquires a shared lock, which several clients can hold at the same time. By default, the lock
   * is exclusive.
   */
  readonly shared?: boolean;
  /** The Web Locks API's spelling of `shared`. It must not contradict `shared` or `permits`. */
  readonly mode?: "exclusive" | "shared";
  /**
   * Acquires permits of a counting semaphore instead of the whole lock. `take` is the number of
   * permits to acquire, and `of` is the size of the semaphore. All holders and waiters must give the same size.
   */
  readonly permits?: { readonly take: number; readonly of: number };
  /**
   * The lock delay in milliseconds, from 0 to 60,000. If this holder loses the lock without
   * releasing it, nobody else gets the lock for this time. So requests that the holder has already
   * sent can arrive before another client gets the lock. A holder loses its lock if the cluster does
   * not confirm it in time, or if it does not release a revoked lock in time. The default is 1,000.
   */
  readonly delayMs?: number;
  /**
   * The longest time to hold the lock, in milliseconds from when the caller gets it. The lock is then lost: its signal
   * aborts, `assertHeld` throws, and the next waiter gets it after `delayMs` and at most about half a second,
   * even if the holder is blocked or dead. The default is 0, which means no limit.
   */
  readonly holdMsMax?: number;
  /**
   * Data that other clients get from `describe`, `list` and `Election.observe`; at most 4,096
   * bytes. The default is the `owner` option of the client.
   */
  readonly value?: Uint8Array;
  /**
   * Called when nobody holds the lock any more, and this client only waits for the end of a lock
   * delay. Gets the milliseconds that remain.
   */
  readonly onDelayed?: (remainingMs: number) => void;
}

/** Options of a call that may decline to wait, as in the Web Locks API. */
export interface IfAvailableOptions extends AcquireOptions {
  /**
   * Does not wait for a busy lock. `withLock` then returns null without calling its function.
   * `acquire` throws `DEADLINE`, so the code after it never runs without the lock.
   */
  readonly ifAvailable: boolean | undefined;
}

/** Options of `lease`. */
export interface LeaseOptions extends Omit<AcquireOptions, "holdMsMax"> {
  /** For how long the lease lasts unless somebody extends it, in milliseconds: from 100 to 86,400,000. */
  readonly ttlMs: number;
  /** Does not wait for a busy lock, but throws `DEADLINE` at once. */
  readonly ifAvailable?: boolean | undefined;
  /**
   * A new random UUID, such as `crypto.randomUUID()` returns. A call with the same `requestId`, `value` and token, in any
   * process, gets the same lease or the same place in the queue. Once the lease has ended, such a call throws `LOCK_LOST`.
   * Keep it as secret as the lease's id.
   */
  readonly requestId?: string;
}

/** Options of `withdraw`. */
export interface WithdrawOptions extends CallOptions {
  /** The `requestId` that `lease` was given. */
  readonly requestId: string;
  /** The `value` that `lease` was given, if any. */
  readonly value?: Uint8Array;
}

/** Options of `extend`. */
export interface ExtendOptions extends CallOptions {
  /** The lease then lasts at least this long from now. The default is the `ttlMs` with which it was requested. */
  readonly ttlMs?: number;
}

/** A grant of locks that belongs to no session. It ends at its deadline, or when somebody releases it. */
export interface Lease {
  /** Any process that has this id, and the right to the locks, can extend or release the lease. Nobody can guess it. */
  readonly id: string;
  /** The fencing token. An extension keeps it. */
  readonly token: number;
  /** Names of the locks, sorted. */
  readonly names: readonly string[];
  /** For how long the holder may rely on the locks, in milliseconds from the start of the call that returned this object. */
  readonly validMs: number;
  /** Returns for how many milliseconds from now the holder may rely on the locks. It knows of no later extension or release. */
  remainingMs(): number;
}

/** A lock with its holders and waiters, and the log time at which they were listed. */
export interface LockListing extends DescribedLock {
  /**
   * Log time of the listing. To find out how long a lock request has waited or has held the lock, subtract
   * its `queuedAtMs` or `grantedAtMs` from this time.
   */
  readonly logTimeMs: number;
}

/** Options of `forceRelease`. */
export interface ForceOptions extends CallOptions {
  /** Revokes only the holder with this fencing token. */
  readonly token?: number;
  /** In place of `token`: revokes whoever holds the lock. `now` implies it if the options have no field `token`. */
  readonly allHolders?: boolean;
  /**
   * Frees the lock immediately, and does not wait until the holder has stopped using it. So for a
   * while, *two clients may believe* that they hold the lock.
   */
  readonly now?: boolean;
  /** Why the lock is released; at most 256 characters. The method `audit` returns it. */
  readonly reason: string;
}

/**
 * `q.lock`: locks and semaphores. Every method throws `QuorateError`. Lock names have 1 to 256
 * characters.
 *
 * @example
 * ```ts
 * import { connect } from "quorate";
 *
 * await using q = connect();
 * await using held = await q.lock.acquire("report", { timeoutMs: 5_000 });
 * console.log("write the report with the fencing token", held.token);
 * ```
 */
export interface LockClient {
  /**
   * Waits in a first-come, first-served queue, and resolves once the lock is held.
   *
   * If you pass several names, you get all of these locks together or none. So such calls never
   * deadlock with each other. But a client that already holds a lock while it waits for another one
   * can still cause a deadlock. A list has at most 16 different names. While it waits, later calls for any of
   * them wait behind it, even if that lock is free.
   *
   * Locks are not re-entrant: a second acquisition by the same session waits like any other.
   * `timeoutMs` includes the time in the queue (by default that of the connection; 0 means no limit). After it,
   * the call throws `DEADLINE`, whose `reason` says why, and whose `detail` names the holder.
   */
  acquire(names: string | readonly string[], options?: AcquireOptions | IfAvailableOptions): Promise<HeldLock>;
  /**
   * Acquires the lock without waiting. Resolves to null if others hold it or wait for it, or if a
   * lock delay is running.
   */
  tryAcquire(
    names: string | readonly string[],
    options?: AcquireOptions | IfAvailableOptions,
  ): Promise<HeldLock | null>;
  /** @hidden Only options of type `any` match this overload. The next one would make their result nullable. */
  withLock<T>(
    names: string | readonly string[],
    work: (held: HeldLock) => T | Promise<T>,
    options: AcquireOptions & { readonly ifAvailable: never },
  ): Promise<T>;
  /** With `ifAvailable`, returns null if the lock is busy. Unlike the Web Locks API, it does not call `work` then. */
  withLock<T>(
    names: string | readonly string[],
    work: (held: HeldLock) => T | Promise<T>,
    options: IfAvailableOptions,
  ): Promise<T | null>;
  /**
   * Runs `work` while holding the lock, then releases it. Throws `LOCK_LOST` if this client lost the
   * lock, or may have lost it, before `work` ended. The result of `work` is then dropped.
   *
   * The outcome `not-applied` means that `work` has not begun. If `work` itself throws an error with
   * that outcome, the call throws a copy with the outcome `applied`, whose `cause` is the original.
   *
   * `timeoutMs` and `signal` limit only the wait for the lock: it must not pass on while `work` runs.
   * After `holdMsMax` it does pass on, and this call still waits for `work` to end.
   */
  withLock<T>(
    names: string | readonly string[],
    work: (held: HeldLock) => T | Promise<T>,
    options?: AcquireOptions,
  ): Promise<T>;
  /**
   * Waits in the queue as `acquire` does, and returns a lease, which outlives this client.
   *
   * @example
   * ```ts
   * import { connect } from "quorate";
   *
   * await using q = connect();
   * const { id, token } = await q.lock.lease("checkout/17", { ttlMs: 30_000 });
   * console.log("work with the fencing token", token);
   * await q.lock.release(id); // in this process, or in any other
   * ```
   */
  lease(names: string | readonly string[], options: LeaseOptions): Promise<Lease>;
  /** Extends a lease. Throws `LOCK_LOST` with the reason `lease-ended` or `lock-revoked` if that is too late. */
  extend(id: string, options?: ExtendOptions): Promise<Lease>;
  /** Releases a lease, without a lock delay. Returns false if it had ended already. */
  release(id: string, options?: CallOptions): Promise<boolean>;
  /**
   * Ends a request for a lease, whether it waits or is still on its way, and releases its lease. Returns false if it neither
   * waited nor held the locks. Never ask with this `requestId` again, even if this call fails: it may still take effect.
   */
  withdraw(names: string | readonly string[], options: WithdrawOptions): Promise<boolean>;
  /** Returns the holders and waiters of one lock. */
  describe(name: string, options?: ReadOptions): Promise<LockListing>;
  /**
   * Lists the locks that are not free, sorted by name. A page has at most 100 locks. If `more` is
   * true, pass the last name as `after` to get the next page.
   */
  list(
    options?: ReadOptions & { readonly prefix?: string; readonly after?: string; readonly limit?: number },
  ): Promise<{ readonly locks: readonly LockListing[]; readonly more: boolean }>;
  /**
   * Returns whether the lock is held under this fencing token. A program that received the token
   * from the holder can check it this way. But the holder may lose the lock right after the answer,
   * so a `Fence` is safer.
   */
  validate(name: string, token: number, options?: ReadOptions): Promise<boolean>;
  /**
   * Takes a lock away from the holder of `token`, or from `allHolders`. The lock becomes free once they have released it. If a
   * holder does not respond, it loses the lock after the time to live of its session, or at the end of its lease. The lock then
   * stays closed for the lock delay. With `now`, the lock is free immediately.
   */
  forceRelease(name: string, options: ForceOptions): Promise<readonly ForcedClaim[]>;
  /** Returns the last forced releases, oldest first; at most 256. */
  audit(options?: ReadOptions): Promise<readonly AuditEntry[]>;
}
