/** Judges the error of an acquisition that was not granted in time, which names the lock and the holder to blame. */
import {
  type LockRequest,
  type LockRequests,
  DESCRIBED_VALUE_LENGTH,
  fits,
  holds,
  mayHave,
  occupantsOf,
} from "./plain-locks.ts";

export interface Blame {
  readonly reason: string;
  readonly detail: {
    readonly busyLock: string;
    readonly holder?: string;
    readonly holderSession?: number;
    readonly holderState?: string;
  };
}

/**
 * Returns the holder that `blame` names if that is right in the state `lockRequests`, "waiter" if it rightly blames an
 * earlier waiter, and otherwise null.
 *
 * @param wanted - a lock request that the log has refused, or has not queued in this state, stands behind all others.
 * @param describedMax - a client sees only so many holders of a lock, and may then even miss its own grant.
 */
export function findBlamed(
  { reason, detail }: Blame,
  lockRequests: LockRequests,
  wanted: LockRequest,
  describedMax: number,
) {
  const queued = lockRequests.findLast(({ session, claim }) => session === wanted.session && claim === wanted.claim);
  const lockRequest = queued ?? wanted;
  const occupants = occupantsOf(lockRequests, detail.busyLock);
  const seesAll = occupants.length <= describedMax;
  if ((holds(lockRequest) && seesAll) || !lockRequest.names.includes(detail.busyLock)) return null;
  if (seesAll && mayHave(queued ? lockRequests : [...lockRequests, lockRequest], lockRequest, [detail.busyLock]))
    return null;
  if (detail.holder === undefined) return occupants.length === 0 && reason === "lock-busy" ? "waiter" : null;

  const living = occupants.filter(holds);
  const own = living.filter(({ session }) => session === lockRequest.session);
  const others = living.filter((each) => !own.includes(each));
  // Its own permits are no obstacle if the other holders can free enough.
  const blamesOthers = lockRequest.mode === "permits" && fits(lockRequest, own) && others.length > 0;
  const suspects = blamesOthers ? others : ([own, living].find((some) => some.length > 0) ?? occupants);
  const isNamed = ({ session, state, value }: LockRequest): boolean =>
    session === detail.holderSession &&
    state === detail.holderState &&
    value.slice(0, DESCRIBED_VALUE_LENGTH) === detail.holder;
  const holder = (seesAll ? suspects : occupants).toSorted((one, other) => one.token - other.token).find(isNamed);
  if (holder === undefined) return null;
  return own.includes(holder) === (reason === "lock-held-by-self") ? holder : null;
}
