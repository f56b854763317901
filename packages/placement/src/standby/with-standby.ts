import { nameNodes } from "@quorate/base";
import { NOT_STARTED } from "@quorate/catalog";
import { type Members, plainMember } from "@quorate/paxos";
import { groupsOf, MAIN_GROUP } from "../groups.ts";
import type { GroupReport, Plan, Step, View, ViewedNode } from "../view.ts";
import { StandbyPlan } from "./plan-standby.ts";

/**
 * Plans for a cluster that may have a standby site. `planVoters` sees only the primary site, so its rules
 * need not know of standby replicas.
 */
export function planWithStandby(view: View, planVoters: (view: View) => Plan): Plan {
  const replicas = view.nodes.flatMap(({ report }) => report?.groups ?? []);
  const timelines = replicas
    .filter(({ group }) => group === MAIN_GROUP)
    .map(({ membership }) => membership.members.timeline ?? 0);
  const timeline = Math.max(0, ...timelines);
  if (timeline > 0 && timeline !== view.timeline?.number)
    return { steps: [], notes: [{ text: "Nothing moves until the catalog has recorded the failover.", groups: [] }] };
  const { standby: settings } = view;
  // A restored cluster may have the settings, but not the sites.
  if (
    settings === undefined ||
    !view.nodes.some(({ site, state }) => site === settings.primary && state !== "removed")
  ) {
    const hasStandby = replicas.some(({ membership }) => membership.members.standby !== undefined);
    return hasStandby ? merge({ steps: removeStandby(view), notes: [] }, planVoters(view)) : planVoters(view);
  }
  // Otherwise the first restored node that starts in the primary site would become the only voter.
  const awaited = view.nodes
    .filter(({ life, state }) => life === NOT_STARTED && state === "up")
    .map(({ node }) => node);
  if (awaited.length > 0) {
    const text = `The standby is set up once all restored nodes have started. Start or remove ${nameNodes(awaited)}.`;
    return merge({ steps: [], notes: [{ text, groups: [] }] }, planVoters(view));
  }
  const own = new StandbyPlan(view, settings);
  const isMoving = new Set(
    own.groups.filter(({ voters }) => voters.some(({ member }) => own.isOutside(member))).map(({ group }) => group),
  );
  const hide = (report: GroupReport): GroupReport => {
    const { members } = report.membership;
    const nonVoters = members.nonVoters.filter((member) => !own.isOutside(member));
    return { ...report, membership: { ...report.membership, members: { ...members, nonVoters } } };
  };
  const nodes = view.nodes
    .filter(({ site }) => site === settings.primary)
    .map(({ report, ...node }): ViewedNode => {
      const groups = report?.groups.filter(({ group }) => !isMoving.has(group)).map(hide) ?? [];
      return { ...node, report: report === null ? null : { ...report, groups } };
    });
  const inPrimary = planVoters({ ...view, nodes });
  const steps = inPrimary.steps.map((step): Step => {
    if (step.kind !== "change") return step;
    const { members } = own.groups.find(({ group }) => group === step.group)!.membership;
    const nonVoters = [...step.target.nonVoters, ...members.nonVoters.filter((member) => own.isOutside(member))];
    return { ...step, target: { ...step.target, nonVoters: nonVoters.sort((one, other) => one.node - other.node) } };
  });
  return merge({ steps: own.steps, notes: own.notes.list() }, { steps, notes: inPrimary.notes });
}

function removeStandby(view: View): readonly Step[] {
  return groupsOf(view).flatMap(({ group, leader, membership: { members, slot } }): readonly Step[] => {
    const { standby, ...rest } = members;
    if (standby === undefined || leader === 0) return [];
    const target: Members = { ...rest, nonVoters: members.nonVoters.map(plainMember) };
    return [{ kind: "change", group, leader, slot, why: "the cluster has no standby any more", target }];
  });
}

/** A step of `first` replaces that of `second` for the same group. */
function merge(first: Plan, second: Plan): Plan {
  const others = second.steps.filter(({ group }) => first.steps.every((step) => step.group !== group));
  return {
    steps: [...first.steps, ...others].sort((one, other) => one.group - other.group),
    notes: [...first.notes, ...second.notes],
  };
}
