/**
 * Lets a client's watch begin with the present state, however far this replica lags.
 *
 * 1. A new watch waits for a linearizable read that begins after it. The watches that wait together share one read.
 * 2. It then opens at the replica's revision. The replica also waits for the transactions that were open by then.
 * 3. If the read fails, the watch is refused, and the leader or another node serves it.
 *
 * Invariant: the first event of such a watch has each write that was acknowledged before the watch arrived.
 */
import type { Clock, QuorateError } from "@quorate/base";
import { KEYSPACE_MACHINE, KV_NAME } from "@quorate/kv";
import { isLockRequestWatch, LOCK_MACHINE } from "@quorate/lock";
import type { Replica } from "@quorate/log";
import { probeRead, type ServedReplica } from "@quorate/net";
import type { NodePart } from "./runtime/node-context.ts";

/**
 * How long new watches wait for an election. After a refusal, a client avoids this node also for its `stale` reads,
 * so a group without a leader must refuse rarely.
 */
const LEADER_WAIT_MS = 2_000;
const RETRY_MS = 50;

type Confirmed = (error: QuorateError | null) => void;

export function presentWatches(clock: Clock): NodePart {
  return {
    serve(replica, served): ServedReplica {
      const barrier = new ReadBarrier(clock, replica);
      return {
        ...served,
        watch(minRevision, machine, request, wake, done) {
          if (continuesEarlierReply(machine, request)) return served.watch(minRevision, machine, request, wake, done);
          barrier.wait((error) => {
            if (error !== null) return done(error, undefined as never);
            served.watch(Math.max(minRevision, served.status().revision), machine, request, wake, done);
          });
        },
      };
    },
  };
}

/**
 * A watch of keys reports the changes after a revision that it names, and that of a lock request follows the request's own
 * reply.
 */
function continuesEarlierReply(machine: string, request: Uint8Array): boolean {
  return (
    machine === KV_NAME || machine === KEYSPACE_MACHINE || (machine === LOCK_MACHINE && isLockRequestWatch(request))
  );
}

/** Waits until a replica has all acknowledged writes, with at most one read at a time. */
class ReadBarrier {
  readonly #clock: Clock;
  readonly #replica: Replica;
  #waiting: Confirmed[] = [];
  #isReading = false;

  constructor(clock: Clock, replica: Replica) {
    this.#clock = clock;
    this.#replica = replica;
  }

  wait(confirmed: Confirmed): void {
    this.#waiting.push(confirmed);
    if (!this.#isReading) this.#read(this.#clock.nowMs() + LEADER_WAIT_MS);
  }

  #read(giveUpMs: number): void {
    const covered = this.#waiting;
    this.#waiting = [];
    this.#isReading = true;
    probeRead(this.#replica, (error) => {
      if (error?.code === "NO_LEADER" && this.#replica.state().leader === 0 && this.#clock.nowMs() < giveUpMs) {
        this.#waiting = covered.concat(this.#waiting);
        return void this.#clock.after(RETRY_MS, () => this.#read(giveUpMs), true);
      }
      this.#isReading = false;
      if (this.#waiting.length > 0) this.#read(this.#clock.nowMs() + LEADER_WAIT_MS);
      for (const confirmed of covered) confirmed(error);
    });
  }
}
