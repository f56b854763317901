import type { BatchCommand } from "@quorate/machine";
import type { ServedReplica } from "@quorate/net";

/**
 * Returns `submitRun` for a wrapper of `served`. If `mayPass` declines the first call of a run, the wrapper's `submit` gets
 * each call alone. All have the same session and address, and none is urgent.
 */
export function passingRuns(
  served: ServedReplica,
  mayPass: (first: BatchCommand) => boolean,
): NonNullable<ServedReplica["submitRun"]> {
  return (calls, done) => mayPass(calls[0]!) && served.submitRun?.(calls, done) === true;
}
