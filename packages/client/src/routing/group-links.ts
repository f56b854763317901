import type { Clock } from "@quorate/base";
import type { CallLinks } from "./call-links.ts";
import type { Endpoints } from "../connections/endpoints.ts";
import type { ClientLimits } from "../limits.ts";
import type { Link } from "../connections/link.ts";
import { Refusals } from "../connections/refusals.ts";
import { NearestReplica } from "./nearest-replica.ts";
import { ReplicaChoice } from "./replica-choice.ts";
import type { ReportedLeaderOptions } from "./reported-leader.ts";
import { RollbackCheck, type RollbackCheckOptions } from "./rollback-check.ts";

/**
 * Chooses the connections for requests to one group. All groups share the same connections. But
 * refused requests are counted for each group separately, so a group without a leader does not
 * delay requests to other groups.
 */
export interface GroupLinks {
  readonly endpoints: Endpoints;
  readonly refusals: Refusals;
  /** For requests that only the leader can answer. */
  readonly calls: RollbackCheck;
  /** For requests that any replica can answer. */
  readonly replicas: ReplicaChoice;
  /** For the first attempt of a stale read. */
  readonly nearest: NearestReplica;
}

/** Options of {@link createGroupLinks}. */
export interface GroupLinksOptions {
  readonly clock: Clock;
  readonly seed: number;
  readonly limits: ClientLimits;
  readonly endpoints: Endpoints;
  readonly staysAtOneNode: boolean;
  /** `LeaderSearch` for the main group, and `ReportedLeader` for the others. */
  readonly LeaderFinder: new (options: ReportedLeaderOptions) => CallLinks;
}

export function createGroupLinks(
  group: number,
  options: GroupLinksOptions & Pick<RollbackCheckOptions, "seenRevision" | "wakeAt">,
): GroupLinks {
  const { clock, seed, limits, endpoints, staysAtOneNode } = options;
  const { hedgeMs } = limits;
  const refusals = new Refusals(clock, seed, limits);
  const leaderFinder = new options.LeaderFinder({ group, clock, endpoints, refusals, hedgeMs, staysAtOneNode });
  const calls = new RollbackCheck({ ...options, group, refusals, calls: leaderFinder });
  const replicas = new ReplicaChoice({
    clock,
    seed,
    limits,
    endpoints,
    refusals,
    listLinks: () => calls.listOpen(),
    chosen: (link) => calls.noteUse(link),
  });
  return { endpoints, refusals, calls, replicas, nearest: new NearestReplica({ group, clock, seed, endpoints }) };
}

/**
 * Returns an open link to a replica that can answer a request. Returns null if there is none now,
 * and dials a replica if that may help.
 *
 * @param responder - which replica must answer: the leader, any replica, or the node with this id.
 */
export function chooseLink(
  { calls, replicas, endpoints }: GroupLinks,
  responder: "leader" | "any" | number,
): Link | null {
  if (responder === "leader") return calls.choose();
  return responder === "any" ? replicas.choose() : endpoints.linkToNode(responder);
}
