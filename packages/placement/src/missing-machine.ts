import { groupsOf } from "./groups.ts";
import { nameGroups } from "./notes.ts";
import { supports } from "./targets.ts";
import type { View } from "./view.ts";

/** Says which machine or version a node lacks, so that some groups can have no replica there; null if none, or unknown. */
export function explainMissingMachine(view: View, node: number): string | null {
  const report = view.nodes.find((each) => each.node === node && each.report !== null)?.report;
  if (!report) return null;
  const missing = groupsOf(view).flatMap(({ group, versions }) =>
    versions.filter((needed) => !supports(report, needed)).map(([name, version]) => ({ group, name, version })),
  );
  if (missing.length === 0) return null;
  const { name, version } = missing[0]!;
  const groups = missing.filter((each) => each.name === name && each.version === version).map(({ group }) => group);
  return (
    `${nameGroups(groups)} can have no replica on node ${node}, which lacks version ${version} of machine "${name}". ` +
    `Restart it with the release, --machine and --actors of the other nodes`
  );
}
