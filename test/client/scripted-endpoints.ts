/** The real `Endpoints` and routing of a client, over connections that the test plays. */
import { CLIENT_LIMITS } from "@quorate/client";
import { Endpoints } from "../../packages/client/src/connections/endpoints.ts";
import { createGroupLinks } from "../../packages/client/src/routing/group-links.ts";
import { LeaderSearch } from "../../packages/client/src/routing/leader-search.ts";
import { ReportedLeader } from "../../packages/client/src/routing/reported-leader.ts";
import { endpointOf, ScriptedNodes } from "./scripted-nodes.ts";

/** The link to the first of `configured` is the current one. */
export function scriptedEndpoints(configured = [1, 2, 3], { group = 1, ...choices } = {}) {
  const nodes = new ScriptedNodes();
  const { clock, dial } = nodes;
  clock.freeze(100_000);
  const options = { clock, seed: 1, limits: CLIENT_LIMITS, staysAtOneNode: false, staysAtEndpoints: false, ...choices };
  const ignore = () => undefined;
  const addresses = configured.map(endpointOf);
  const endpoints = new Endpoints({
    ...options,
    dial,
    endpoints: addresses,
    connectionsChanged: ignore,
    wakeAt: ignore,
  });
  endpoints.current = endpoints.links[0]!;
  const link = (node: number) => endpoints.linkToEndpoint(endpointOf(node));
  return {
    nodes,
    clock,
    link,
    ...createGroupLinks(group, {
      ...options,
      endpoints,
      seenRevision: () => 0,
      wakeAt: ignore,
      LeaderFinder: group === 1 ? LeaderSearch : ReportedLeader,
    }),
    /** Without `leaders`, the node has not reported them yet. */
    open(node: number, leaders?: Record<number, number>) {
      link(node).dial();
      const connection = nodes.at(node).open(configured);
      return leaders === undefined ? connection : connection.report(leaders);
    },
    /** Lets an attempt to connect fail. */
    fail(node: number, code?: "DENIED" | "WRONG_CLUSTER") {
      link(node).dial();
      nodes.at(node).end(code);
    },
    ask: (node: number) => link(node).ask((id) => ({ kind: "status", id }), { received: ignore, lost: ignore }),
    check(afterMs = 0, lateMs = 0) {
      clock.freeze(afterMs);
      endpoints.checkConnections(clock.nowMs(), lateMs);
    },
  };
}

export function refusal(code = "NO_LEADER", leader = 0) {
  return { kind: "error", id: 1, code, outcome: "not-applied", settled: false, message: "busy", leader } as const;
}
