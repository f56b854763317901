import type { Clock } from "@quorate/base";
import type { Done } from "@quorate/log";
import { peekParticipantStep, RANGES_ADDRESS } from "@quorate/keyed";
import type { Reply } from "@quorate/machine";
import type { ServedReplica } from "@quorate/net";
import { passingRuns } from "../runtime/passing-runs.ts";

/** Watches, and reads at followers, see a commit at most this much later. */
const HOLD_MS = 10;
/** Transactions follow each other closely if the last two reserved their keys within this time. */
const STREAM_MS = 50;

export interface HoldingReplica extends ServedReplica {
  /** Must be called for a read that does not pass through this object. Returns what must get its answer. */
  noteRead(done: Done<Reply>): Done<Reply>;
}

/**
 * Lets a `resolve` share the slot of the group's next command, while transactions follow each other closely. In a slot
 * of its own, it would occupy the disks just when the next transaction needs them. To the protocol, this is a delay
 * of the network (rule 36).
 */
export function holdingResolves(clock: Clock, served: ServedReplica): HoldingReplica {
  let held: Parameters<ServedReplica["submit"]>[] = [];
  let cancelTimer: (() => void) | null = null;
  let [reservedMs, reservedBeforeMs] = [-Infinity, -Infinity];
  /** Any of them may wait for the keys. */
  let openReads = 0;
  const release = (): void => {
    if (cancelTimer === null) return;
    cancelTimer();
    const resolves = held;
    [held, cancelTimer] = [[], null];
    for (const resolve of resolves) served.submit(...resolve);
  };
  const noteRead = (done: Done<Reply>): Done<Reply> => {
    release();
    openReads += 1;
    return (error, reply) => {
      openReads -= 1;
      done(error, reply);
    };
  };
  return {
    ...served,
    noteRead,
    submit(request, releasedTo, machine, command, done) {
      const step = machine === RANGES_ADDRESS ? peekParticipantStep(command) : null;
      if (step === "resolve" && openReads === 0 && clock.nowMs() - reservedBeforeMs < STREAM_MS) {
        held.push([request, releasedTo, machine, command, done]);
        cancelTimer ??= clock.after(HOLD_MS, release);
        return;
      }
      if (step === "reserve") [reservedBeforeMs, reservedMs] = [reservedMs, clock.nowMs()];
      release();
      served.submit(request, releasedTo, machine, command, done);
    },
    submitRun: passingRuns(served, ({ machine }) => {
      if (machine === RANGES_ADDRESS) return false;
      release();
      return true;
    }),
    read: (level, minRevision, machine, query, done) => served.read(level, minRevision, machine, query, noteRead(done)),
  };
}
