import { countWantedVoters, type GroupState, groupsOf, MAIN_GROUP } from "./groups.ts";
import { nameGroups } from "./notes.ts";
import { countWantedStandby } from "./standby/plan-standby.ts";
import type { View } from "./view.ts";

/** A change that an operator asks for. What is left out stays as it is. */
export interface LayoutChange {
  /** The node that leaves the cluster. */
  readonly without?: number;
  readonly replicas?: number;
  /** The roles of the sites; null removes the standby. */
  readonly roles?: { readonly primary: string; readonly standby: string } | null;
}

/** Four voters survive one failure, as three do. */
export function survivesFewer(votersBefore: number, votersAfter: number): boolean {
  return Math.ceil(votersAfter / 2) < Math.ceil(votersBefore / 2);
}

/** Says which groups would survive fewer failures once the planner has carried out `change`; null if none. */
export function findFewerCopies(view: View, change: LayoutChange): string | null {
  const { without, replicas = view.replicas, roles = view.standby ?? null } = change;
  const staying = view.nodes.filter(({ node, state }) => node !== without && (state === "up" || state === "drained"));
  const countIn = (name: string): number => staying.filter(({ site }) => site === name).length;
  const pool = roles === null ? staying.length : countIn(roles.primary);
  // The catalog refuses a site without nodes, and says why.
  if (pool === 0) return null;
  const standby = roles === null ? 0 : countWantedStandby(countIn(roles.standby));
  const isFirstStandby = roles !== null && view.standby === undefined;
  const count = ({ group, voters, nonVoters, wantedVoters }: GroupState): readonly [string, number, number] => {
    const copies = nonVoters.filter(({ member }) => member.isStandby === true).length;
    let before = Math.min(voters.length, wantedVoters);
    let after = countWantedVoters(pool, replicas);
    // A first standby turns surplus voters into its replicas.
    if (isFirstStandby) before = countWantedVoters(before, replicas);
    else if (group === MAIN_GROUP && roles !== null && roles.primary !== view.standby?.primary)
      after = countWantedVoters(pool, Math.max(3, before));
    else if (group === MAIN_GROUP) {
      // Once `replicas` is set, even to its default, the planner takes surplus votes from a site that has half of them.
      const sites = voters.map(({ member }) => staying.find(({ node }) => node === member.node)?.site);
      const hasHalf = (site?: string): boolean =>
        site !== undefined && 2 * sites.filter((each) => each === site).length >= sites.length;
      const shrinks = replicas < view.replicas || (change.replicas !== undefined && sites.some(hasHalf));
      after = Math.min(before, pool, shrinks ? replicas : before);
    }
    if (survivesFewer(before, after)) return ["voters", before, after];
    // The copies of a standby that are lost may become voters.
    return standby < copies ? ["copies", before + copies, after + standby] : ["copies", copies, standby];
  };
  const fewer = groupsOf(view)
    .map((each) => ({ group: each.group, counts: count(each) }))
    .filter(({ counts: [, before, after] }) => after < before);
  if (fewer.length === 0) return null;
  const [what, before, after] = fewer[0]!.counts;
  const alike = fewer.filter(({ counts }) => counts.join() === fewer[0]!.counts.join()).map(({ group }) => group);
  return `${nameGroups(alike)} would go from ${before} ${what} to ${after}`;
}
