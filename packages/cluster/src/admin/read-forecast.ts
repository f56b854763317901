import { type AskNode, type Forecast, forecastFor } from "@quorate/placement";
import { MAIN_GROUP } from "@quorate/ranges";
import type { ClusterView } from "../groups/cluster-view.ts";
import { readRangeView } from "../ranges/range-view.ts";
import { NodeSplitRules } from "../ranges/split-rules.ts";

/** Returns what a node will get once it is up. The leader of the main group plans that, by its own rules. */
export async function readForecast(
  node: number,
  { catalog, view, groups }: ClusterView,
  ask: AskNode,
): Promise<Forecast> {
  const keyed = groups.filter(({ group }) => group !== MAIN_GROUP);
  if (keyed.some(({ voters }) => voters.some(({ member }) => member.node === node))) return { kind: "member" };
  const leader = groups.find(({ group }) => group === MAIN_GROUP)?.leader;
  const report = view.nodes.find((each) => each.node === leader)?.report ?? null;
  if (report === null) return { kind: "unknown" };
  const nodes = catalog.nodes.map((each) => (each.node === node ? { ...each, state: "up" as const } : each));
  const [ranges, rules] = await Promise.all([
    readRangeView({ ...catalog, nodes }, ask, false),
    new NodeSplitRules().readOne(report.node, ask),
  ]);
  const forecast = forecastFor(node, ranges, rules);
  const needsSplit = forecast.kind === "bytes" || forecast.kind === "positions";
  return needsSplit && ranges.groups.some(({ isUpgrading }) => isUpgrading) ? { kind: "upgrade" } : forecast;
}
