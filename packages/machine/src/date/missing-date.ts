import { type EntryTime, guardCall, ignoreRejectionsIn, STORED_WORDS } from "@quorate/base";
import { notReady } from "../contract/refuse.ts";
import { isReplicaFailure } from "../contract/replica-failure.ts";

export function dateUnknown(): never {
  notReady(`${STORED_WORDS["date-unknown"]}: all nodes must run this release, and the clocks of a majority must agree`);
}

/**
 * Like `guardCall`, in a log that has no date yet. If the function reads the date, the call ends as it does for
 * `room.dateMs`, whatever the function has returned or thrown.
 */
export function guardCallWithoutDate<T>(name: string, time: EntryTime, run: () => T): T {
  let hasRead = false;
  const watched: EntryTime = {
    ...time,
    get dateMs() {
      hasRead = true;
      return time.dateMs;
    },
  };
  try {
    const returned = guardCall(name, watched, run);
    if (!hasRead) return returned;
    ignoreRejectionsIn(returned);
  } catch (error) {
    if (!hasRead || isReplicaFailure(error)) throw error;
  }
  dateUnknown();
}
