import type { ServedReplica } from "@quorate/net";
import type { Coverage } from "./facts/coverage.ts";

/** Counts what becomes of the runs of calls that reach a replica (rule 77). */
export function observedRuns(served: ServedReplica, coverage: Coverage): ServedReplica {
  /** The run that was declined last. Its calls follow at once, one by one. */
  let declined = { session: 0, first: 0, count: 0 };
  return {
    ...served,
    submit: (request, releasedTo, machine, command, done) => {
      const index = request.number - declined.first;
      if (request.session !== declined.session || index < 0 || index >= declined.count)
        return served.submit(request, releasedTo, machine, command, done);
      if (index === declined.count - 1) declined.count = 0;
      served.submit(request, releasedTo, machine, command, (error, reply) => {
        if (error !== null) coverage.note(`call of a declined run got ${error.code}`);
        done(error, reply);
      });
    },
    submitRun: (calls, done) => {
      let firstLogTimeMs: number | undefined;
      const isTaken = served.submitRun?.(calls, (index, error, replies) => {
        if (error !== null) coverage.note(`call of a run got ${error.code}`);
        firstLogTimeMs ??= replies[0]?.logTimeMs;
        if (replies.some(({ logTimeMs }) => logTimeMs !== firstLogTimeMs)) coverage.hit("run split over batches");
        done(index, error, replies);
      });
      const { session, number } = calls[0]!.request;
      declined = { session, first: number, count: isTaken === true ? 0 : calls.length };
      return isTaken === true;
    },
  };
}
