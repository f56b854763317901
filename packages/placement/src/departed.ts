/** How the keyed groups follow a node out of the main group. The cluster's `NodeMembers` has the steps. */
import type { CatalogGroup } from "@quorate/catalog";
import { FIRST_KEYED_GROUP } from "@quorate/ranges";
import { forecastWithout } from "./forecast/forecast.ts";
import { describeHindrances, type Findings, forDeparture, situationOf } from "./forecast/situation.ts";
import { groupsOf, MAIN_GROUP, type MemberState } from "./groups.ts";
import type { Step, View, ViewedNode } from "./view.ts";

/** What must happen before a running node may leave the main group, and stop. */
export interface DeparturePlan {
  /** The groups that would have no majority without it. */
  readonly groups: readonly number[];
  /** Their other voters that are down. */
  readonly silent: readonly number[];
  /** What keeps their running voters from storing writes, as clauses. */
  readonly hindrances: readonly string[];
  /** These nodes must be drained before the steps begin, or so that the controller replaces them. */
  readonly toDrain: readonly ViewedNode[];
  /** Shrink the groups for which the cluster has no other node. */
  readonly steps: readonly Step[];
}

/** @param records - the keyed groups in the catalog. New ones may be missing from the view. */
export function planDeparture(
  view: View,
  records: readonly CatalogGroup[],
  node: number,
  findings: Findings,
): DeparturePlan {
  const situation = forDeparture(situationOf(view, findings), node);
  const reported = groupsOf(view);
  const main = reported.find(({ group }) => group === MAIN_GROUP);
  const members = [...(main?.voters ?? []), ...(main?.nonVoters ?? [])];
  const isMember = (id: number): boolean => members.some(({ member }) => member.node === id);
  const entryOf = (id: number): ViewedNode | undefined =>
    view.nodes.find((each) => each.node === id && each.state !== "removed");
  // A new member may not have registered yet.
  const mayTakeVote = ({ member }: MemberState): boolean => {
    const entry = entryOf(member.node);
    const isInPrimary = view.standby === undefined || entry?.site === view.standby.primary;
    return entry === undefined || (entry.state === "up" && entry.report !== null && isInPrimary);
  };
  const groups = records
    .map(({ firstMembers }, index) => ({ firstMembers, group: FIRST_KEYED_GROUP + index }))
    .filter(({ group }) => reported.every((each) => each.group !== group))
    .filter(({ firstMembers }) => firstMembers.some((member) => member.node === node))
    .map(({ group }) => group);
  const [silent, toDrain, steps] = [new Set<number>(), new Set<number>(), [] as Step[]];
  const hindrances = new Set<string>();
  for (const { group, leader, membership, voters } of reported) {
    if (group === MAIN_GROUP || voters.every(({ member }) => member.node !== node)) continue;
    const staying = voters.filter(
      ({ member, isLeaving }) => member.node !== node && isMember(member.node) && !isLeaving,
    );
    const going = voters.filter((voter) => !staying.includes(voter)).map(({ member }) => member.node);
    const ofGroup = { ...situation, groups: situation.groups.filter((each) => each.group === group) };
    if (forecastWithout(ofGroup, going).waitingForVoters.length === 0) continue;
    groups.push(group);
    const own = describeHindrances(
      situation,
      staying.map(({ member }) => member.node),
    );
    for (const hindrance of own) hindrances.add(hindrance);
    for (const { member } of staying) if (entryOf(member.node)?.report === null) silent.add(member.node);
    if (main === undefined) continue;
    for (const { member } of voters) if (!isMember(member.node)) toDrain.add(member.node);
    const spares = members.filter(({ member }) => voters.every((voter) => voter.member.node !== member.node));
    const areReady = staying.length > 0 && own.length === 0 && staying.every(({ hasCaughtUp }) => hasCaughtUp);
    if (leader === 0 || !areReady || spares.some(mayTakeVote)) continue;
    toDrain.add(node);
    const target = { ...membership.members, voters: staying.map(({ member }) => member) };
    const why = `node ${node} leaves the cluster, and no other node can take its vote`;
    steps.push({ kind: "change", group, leader, slot: membership.slot, why, target });
  }
  return {
    groups: groups.sort((one, other) => one - other),
    silent: [...silent],
    hindrances: [...hindrances],
    toDrain: view.nodes.filter((each) => toDrain.has(each.node) && each.state === "up"),
    steps,
  };
}

/**
 * Lets each node count as leaving that is drained and no longer a member of the main group. `changeMembers` leaves a
 * node in that state, because the catalog's own state `leaving` ends with a disk that can never be added again.
 */
export function markDeparted(view: View): View {
  const [main] = view.nodes
    .flatMap(({ report }) => report?.groups ?? [])
    .filter(({ group, role }) => group === MAIN_GROUP && role === "leader")
    .sort((one, other) => other.membership.slot - one.membership.slot);
  if (main === undefined) return view;
  const { voters, nonVoters } = main.membership.members;
  const members = new Set([...voters, ...nonVoters].map(({ node }) => node));
  const hasDeparted = ({ node, state }: ViewedNode): boolean => state === "drained" && !members.has(node);
  const mark = (node: ViewedNode): ViewedNode =>
    hasDeparted(node) ? { ...node, state: "leaving", hasDeparted: true } : node;
  return { ...view, nodes: view.nodes.map(mark) };
}
