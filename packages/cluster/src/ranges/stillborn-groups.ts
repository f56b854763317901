/** Groups that can never elect their first leader (rule 61). */
import { rangesOf } from "@quorate/catalog";
import type { AskNode } from "@quorate/placement";
import { FIRST_KEYED_GROUP, initialHints, KEYSPACE_MACHINE, type RangeHint } from "@quorate/ranges";
import type { Quorate } from "@quorate/sdk";
import { DiskSurvey, type GroupStart } from "../groups/disk-survey.ts";
import { changeRanges } from "../runtime/group-calls.ts";
import { coverAllKeys, rangesByMachine, type RangeView } from "./range-view.ts";

export interface StillbornGroups {
  readonly groups: readonly GroupStart[];
  /**
   * Whether they own no key. Otherwise, the disks that are gone may have had a quorum and data, unknown to all others.
   */
  readonly areEmpty: boolean;
  readonly survey: DiskSurvey;
}

/** Returns the groups without a leader if all of them are stillborn; otherwise null. */
export async function findStillborn(view: RangeView, ask: AskNode): Promise<StillbornGroups | null> {
  const { catalog, reports } = view;
  const records = catalog.groups
    .map((record, index) => ({ ...record, group: FIRST_KEYED_GROUP + index, emptyAt: record.emptyAt ?? 0 }))
    .filter(({ group }) => view.groups.every((led) => led.group !== group));
  const groups = records.map(({ group, emptyAt }) => ({ group, emptyAt }));
  const initial = initialHints(rangesOf(catalog).initialCount);
  const owned = initial.filter((hint) => groups.some(({ group }) => group === hint.group));
  if (groups.length === 0 || !ownAllOtherKeys(view, owned)) return null;
  const answering = reports.map(({ node }) => node);
  const survey = await DiskSurvey.take(ask, answering, groups);
  // A silent disk may have a replica, even if it is no first member.
  const isAccountedFor = catalog.nodes.every(
    (disk) => disk.state === "removed" || survey.reportOf(disk) !== undefined || survey.isRetired(disk),
  );
  if (!isAccountedFor || survey.reports.some(({ begunGroups }) => begunGroups.length > 0)) return null;
  const isStillborn = ({ group, firstMembers, timeline = 0 }: (typeof records)[number]): boolean => {
    const mayVote = firstMembers.filter(
      (disk) => !survey.isRetired(disk) && survey.reportOf(disk)?.lostGroups.includes(group) !== true,
    );
    // A failover gives the groups of older timelines other voters.
    return timeline === (survey.main.members.timeline ?? 0) && 2 * mayVote.length <= firstMembers.length;
  };
  return records.every(isStillborn) ? { groups, areEmpty: owned.length === 0, survey } : null;
}

/** The catalog refuses this if a move has been ordered since `view` was read. */
export async function recreateGroups(
  quorate: Quorate,
  { catalog }: RangeView,
  { groups, survey }: StillbornGroups,
  limit: { readonly timeoutMs: number },
): Promise<void> {
  const chosen = groups.map(({ group }) => ({
    group,
    nodes: survey.chooseNodes(catalog, catalog.nodes, group).map(({ node }) => node),
  }));
  const plannedAt = rangesOf(catalog).changedAt;
  await changeRanges(quorate, { kind: "recreate-groups", groups: chosen, plannedAt }, limit);
}

/** Whether the groups with a leader own exactly the keys outside of `spans`, of every machine, and none is moving. */
function ownAllOtherKeys(view: RangeView, spans: readonly RangeHint[]): boolean {
  const { nodes, inMainGroup } = view.catalog;
  const [{ moves, repair }, owned] = [rangesOf(view.catalog), rangesByMachine(view)];
  if (moves.length > 0 || repair !== null || view.groups.some(({ isMoving }) => isMoving)) return false;
  const registered = nodes.flatMap(({ state, keyed }) => (state === "removed" ? [] : keyed));
  return [KEYSPACE_MACHINE, ...registered, ...owned.keys()].every(
    (machine) =>
      inMainGroup.includes(machine) ||
      coverAllKeys([...(owned.get(machine) ?? []), ...spans].sort((one, other) => (one.from < other.from ? -1 : 1))),
  );
}
