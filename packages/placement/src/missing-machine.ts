import { QuorateError } from "@quorate/base";
import { type GroupState, groupsOf, MAIN_GROUP } from "./groups.ts";
import { nameGroups } from "./notes.ts";
import { supports } from "./targets.ts";
import type { View } from "./view.ts";

/**
 * Returns an error if a node lacks a machine or a version that one of its groups needs, or that all keyed groups
 * need. Other groups do not count: during a rolling upgrade, they do not wait for this node.
 */
export function findMissingMachine(view: View, node: number): QuorateError | null {
  const report = view.nodes.find((each) => each.node === node && each.report !== null)?.report;
  if (!report) return null;
  const groups = groupsOf(view);
  // A log of the first release also runs versions below `versionMin`.
  const running = new Set(report.groups.flatMap(({ versions }) => versions.map(String)));
  const lackOf = ({ versions }: GroupState): readonly [string, number] | undefined =>
    versions.find((needed) => !supports(report, needed) && !running.has(String(needed)));
  const canRunNone = groups.every((each) => each.group === MAIN_GROUP || lackOf(each) !== undefined);
  const isOwn = ({ group, voters, nonVoters }: GroupState): boolean =>
    group === MAIN_GROUP || [...voters, ...nonVoters].some(({ member }) => member.node === node);
  const lacking = groups.filter((each) => lackOf(each) !== undefined && (canRunNone || isOwn(each)));
  if (lacking.length === 0) return null;
  const [machine, version] = lackOf(lacking[0]!)!;
  const own = report.machines.find(({ name }) => name === machine);
  const code = own === undefined ? "UNKNOWN_MACHINE" : version > own.versionMax ? "LOG_NEWER" : "LOG_OLDER";
  const message =
    `${nameGroups(lacking.map(({ group }) => group))} can have no replica on node ${node}, which lacks version ` +
    `${version} of machine "${machine}". Start it with the release, --machine and --actors of the other nodes (in createNode: machines, actors)`;
  return new QuorateError(code, message, { outcome: "not-applied", detail: { node, machine, version } });
}
