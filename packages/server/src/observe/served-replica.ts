import type { QuorateError } from "@quorate/base";
import type { Done, GroupReplica, Replica } from "@quorate/log";
import { Reader } from "@quorate/machine";
import { NO_MACHINE, type ServedReplica } from "@quorate/net";
import { Histogram } from "./histogram.ts";
import type { WriteStages } from "./write-stages.ts";

/** Counts the requests of clients to a replica, and measures how long writes take. */
export class RequestMetrics {
  readonly writes: Histogram = new Histogram();
  reads = 0;
  /** Number of requests that were refused and not applied, by error code. */
  readonly refused: Map<string, number> = new Map();

  /**
   * Returns an interface to the replica that counts each request and passes it on.
   *
   * @param stages - gets the times at which writes arrive. Null if their stages are not measured.
   */
  observe(replica: Replica, stages: WriteStages | null): ServedReplica {
    return {
      submit: (request, releasedTo, machine, command, done) => {
        const beganMs = performance.now();
        stages?.submitted(beganMs);
        replica.submit(request, releasedTo, machine, command, (error, reply) => {
          if (error === null) this.writes.add(performance.now() - beganMs);
          else this.#recordRefusal(error);
          done(error, reply);
        });
      },
      submitRun: (calls, done) => {
        const beganMs = performance.now();
        const isTaken = (replica as GroupReplica).submitRun(calls, (index, error, replies) => {
          if (error === null) this.writes.add(performance.now() - beganMs, replies.length);
          else this.#recordRefusal(error);
          done(index, error, replies);
        });
        if (isTaken) stages?.submitted(beganMs);
        return isTaken;
      },
      read: (level, minRevision, machine, query, done) => {
        // The node's own probe for a leader is not a client's request, and fails by design.
        if (machine === NO_MACHINE) return replica.read(level, minRevision, machine, query, done);
        this.reads += 1;
        replica.read(level, minRevision, machine, query, (error, reply) => {
          // A read that its client has cancelled is dropped, not refused.
          if (error !== null && Reader.of(query)?.hasGivenUp !== true) this.#recordRefusal(error);
          done(error, reply);
        });
      },
      watch: (minRevision, machine, request, wake, done) =>
        replica.watch(minRevision, machine, request, wake, this.#countRefusals(done)),
      snapshot: (slot, position, minRevision, done) => replica.snapshot(slot, position, minRevision, done),
      activate: (force, done) => replica.activate(force, done),
      status: () => replica.state(),
      followLeader: (changed) => replica.followLeader(changed),
    };
  }

  #countRefusals<T>(done: Done<T>): Done<T> {
    return (error, value) => {
      if (error !== null) this.#recordRefusal(error);
      done(error, value);
    };
  }

  #recordRefusal({ code, outcome, reason }: QuorateError): void {
    // The client waits for a reserved key by itself, and no limit was reached.
    if (reason === "key-reserved") return;
    if (outcome === "not-applied") this.refused.set(code, (this.refused.get(code) ?? 0) + 1);
  }
}
