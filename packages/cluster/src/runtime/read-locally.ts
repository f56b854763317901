import type { Replica } from "@quorate/log";
import { decodeReport, RANGES_MACHINE, rangesQueries, type RangesQuery, type RangesReport } from "@quorate/keyed";
import type { Reply } from "@quorate/machine";

/** Own reads that begin together may exceed a low `readsMax` each time. Each turn answers at least one of them. */
const ATTEMPTS_MAX = 100;

/** Returns the answer of this replica, which needs no leader and may be old. */
export function readLocally(replica: Replica, machine: string, query: Uint8Array): Promise<Reply> {
  return new Promise((resolve, reject) => {
    const attempt = (count: number): void =>
      replica.read("stale", 0, machine, query, (error, reply) => {
        if (error === null) resolve(reply);
        else if (error.code === "OVERLOADED" && error.detail["what"] === "readsMax" && count < ATTEMPTS_MAX)
          attempt(count + 1);
        else reject(error);
      });
    attempt(1);
  });
}

/** Sends a query to `quorate.ranges` of this replica. */
export async function queryLocally<Q extends NonNullable<RangesQuery>>(
  replica: Replica,
  query: Q,
): Promise<Extract<RangesReport, { kind: Q["kind"] }>> {
  const { bytes } = await readLocally(replica, RANGES_MACHINE, rangesQueries.encode(query));
  return decodeReport<Q["kind"]>(query.kind, bytes);
}
