/** The forecast for the main group from the status of each node, which needs neither a catalog nor a leader. */
import { NO_MEMBERSHIP } from "../view.ts";
import { MAIN_GROUP } from "../groups.ts";
import { Links } from "../sites/links.ts";
import { forecastWithout } from "./forecast.ts";
import { type NodeSituation, type Situation, withoutShortages } from "./situation.ts";
import { findWriteObstacle } from "./write-obstacle.ts";

/** The fields of `ReplicaReport` that the forecast uses. */
interface NodeStatus {
  readonly node?: number | undefined;
  readonly role?: string | undefined;
  readonly vote?: string | undefined;
  readonly error?: string | undefined;
  readonly diskFull?: number | undefined;
  readonly diskUsedPercent?: number | undefined;
  readonly diskStalled?: number | undefined;
  readonly memory?: string | undefined;
  readonly unreachableNodes?: string | undefined;
}

export interface MainGroupForecast {
  /** The nodes that serve as members, and have not lost their vote. */
  readonly members: readonly Pick<NodeSituation, "node" | "obstacle">[];
  /** The size of a quorum. */
  readonly needed: number;
  /** Whether the voters can elect a leader. Full nodes count here. */
  readonly canElect: boolean;
  /** How many more voters may fail before writes stop; −1 if they have. */
  readonly spareNodes: number;
}

/** @param statuses - those of the nodes that answer. */
export function forecastMainGroup(voters: readonly number[], statuses: readonly NodeStatus[]): MainGroupForecast {
  const serving = statuses.filter(
    ({ role, vote, error = "" }) => role !== undefined && role !== "removed" && vote !== "lost" && error === "",
  );
  const nodes = serving.map(readNode);
  const members = { ...NO_MEMBERSHIP.members, voters: voters.map((node) => ({ node, incarnation: 1, zone: 0 })) };
  const groupsWith = (running: readonly number[]): Situation["groups"] => [
    { group: MAIN_GROUP, leader: 0, members, running, caughtUp: running, sync: undefined },
  ];
  const now = {
    standby: undefined,
    nodes,
    groups: groupsWith(nodes.map(({ node }) => node)),
    links: readCuts(serving),
  };
  const whole = { standby: undefined, nodes: [], groups: groupsWith(voters), links: new Links(new Map()) };
  const countSpares = (situation: Situation): number => forecastWithout(situation, []).spareNodes;
  return {
    members: nodes,
    needed: voters.length - countSpares(whole),
    canElect: countSpares(withoutShortages(now)) >= 0,
    spareNodes: countSpares(now),
  };
}

function readNode({ node = 0, diskStalled, diskFull, diskUsedPercent, memory }: NodeStatus): NodeSituation {
  const obstacle = findWriteObstacle({
    isDiskStalled: diskStalled === 1,
    // Below 100 %, the data fits, and the shortage passes.
    isDiskFull: diskFull === 1 && (diskUsedPercent ?? 100) === 100,
    isMemoryFull: memory === "full",
  });
  return { node, obstacle, site: undefined, isUp: true, lacksArbiter: false, permit: "none" };
}

function readCuts(statuses: readonly NodeStatus[]): Links {
  const tried = new Map(statuses.map((each) => [each.node ?? 0, each.unreachableNodes?.split(" ").map(Number) ?? []]));
  return new Links(new Map([...tried.keys()].map((node) => [node, []])), tried);
}
