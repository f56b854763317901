import { checkInt, type Codec, listField, messageCodec } from "@quorate/base";
import { NODE_MAX } from "@quorate/paxos";
import { MAIN_GROUP } from "../groups.ts";
import { NO_MEMBERSHIP, type NodeReport } from "../view.ts";

/**
 * The content of a node request `report` that asks for a brief one: the nodes whose silences it must have. Older
 * releases ignore it, and send the whole report.
 */
export const briefReportRequestCodec: Codec<readonly number[]> = messageCodec(
  listField({ encode: (node) => node, decode: checkInt(1, NODE_MAX) }, NODE_MAX),
);

/**
 * Returns a report without the two lists that grow with the cluster: the silences of other nodes than `doubted`, and
 * a non-voter's copy of the members of the main group, which the voters report.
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
