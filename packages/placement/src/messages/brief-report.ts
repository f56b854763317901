import { checkInt, type Codec, listField, messageCodec } from "@quorate/base";
import { NODE_MAX } from "@quorate/paxos";
import { MAIN_GROUP } from "../groups.ts";
import { NO_MEMBERSHIP, type NodeReport, type View } from "../view.ts";

/**
 * The content of a node request `report` that asks for a brief one: the nodes whose silences it must have.
 */
export const briefReportRequestCodec: Codec<readonly number[]> = messageCodec(
  listField({ encode: (node) => node, decode: checkInt(1, NODE_MAX) }, NODE_MAX),
);

/**
 * Returns a report without the two lists that grow with the cluster: the silences of other nodes than `doubted`, and
 * a non-voter's copy of the members of the main group, which its leader reports.
 */
export function toBriefReport(report: NodeReport, doubted: readonly number[]): NodeReport {
  return {
    ...report,
    silences: report.silences.filter(({ node }) => doubted.includes(node)),
    groups: report.groups.map((replica) =>
      replica.group === MAIN_GROUP && replica.role === "non-voter"
        ? { ...replica, membership: NO_MEMBERSHIP }
        : replica,
    ),
  };
}

/**
 * Returns the nodes that count as dead unless a report has their silence. That includes members which have not
 * registered in the catalog yet.
 */
export function findUnreported({ nodes }: View): ReadonlySet<number> {
  const reports = nodes.flatMap(({ report }) => report ?? []);
  const unreported = new Set(nodes.filter(({ state }) => state !== "removed").map(({ node }) => node));
  for (const { membership } of reports.flatMap(({ groups }) => groups))
    for (const { node } of [...membership.members.voters, ...membership.members.nonVoters]) unreported.add(node);
  for (const { node } of reports) unreported.delete(node);
  return unreported;
}

/** Without the report of the main group's leader, a plan may take the members from the report of a non-voter. */
export function lacksMainMembers({ nodes }: View): boolean {
  const replicas = nodes.flatMap(({ report }) => report?.groups.filter(({ group }) => group === MAIN_GROUP) ?? []);
  return replicas.some(({ role }) => role === "non-voter") && !replicas.some(({ role }) => role === "leader");
}
