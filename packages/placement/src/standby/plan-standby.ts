import { type StandbySettings, termsOf } from "@quorate/catalog";
import { type Member, type Members, plainMember, sameMembers } from "@quorate/paxos";
import { countWantedVoters, type GroupState, MAIN_GROUP, type MemberState, readGroups } from "../groups.ts";
import { ARRIVALS_MAX } from "../limits.ts";
import { Loads } from "../loads.ts";
import { Nodes } from "../nodes.ts";
import { Notes } from "../notes.ts";
import { canRun, compareRanks } from "../targets.ts";
import type { Step, View, ViewedNode } from "../view.ts";

/** Each group has this many standby replicas, or one if the site has fewer nodes. */
const STANDBY_REPLICAS = 3;

export function countWantedStandby(nodeCount: number): number {
  return nodeCount >= STANDBY_REPLICAS ? STANDBY_REPLICAS : Math.min(1, nodeCount);
}

/** Plans the steps that bring the voters of each group to the primary site, and its standby replicas to the other. */
export class StandbyPlan {
  readonly steps: Step[] = [];
  readonly notes: Notes = new Notes();
  readonly groups: readonly GroupState[];
  readonly #settings: StandbySettings;
  readonly #nodes: Nodes;
  /** The number of replicas on each node, and of those that are being copied to it. */
  readonly #replicas = new Loads();
  readonly #arrivals = new Loads();

  constructor(view: View, settings: StandbySettings) {
    this.#settings = settings;
    this.#nodes = new Nodes(view);
    this.groups = readGroups(this.#nodes);
    for (const { voters, nonVoters } of this.groups) {
      for (const { member } of [...voters, ...nonVoters]) this.#replicas.add(member.node, 1);
      for (const { member, hasCaughtUp, health } of nonVoters)
        if (!hasCaughtUp && health !== "lost") this.#arrivals.add(member.node, 1);
    }
    const led = this.groups.filter(({ leader }) => leader !== 0);
    const moving = led.filter(({ voters }) => voters.some(({ member }) => this.isOutside(member)));
    for (const group of led) {
      if (!moving.includes(group)) this.#keepStandby(group);
      // Without an arbiter, only the standby of the main group can take over without a loss (standby rule 8).
      else if (group.group === MAIN_GROUP && group.membership.members.standby !== undefined && moving.length > 1)
        this.notes.add(`its voters move to site ${settings.primary} after those of the other groups`, group.group);
      else this.#moveVoters(group);
    }
  }

  /** Whether a member is known to be in another site than the primary. */
  isOutside({ node }: Pick<Member, "node">): boolean {
    const found = this.#nodes.find(node);
    return found !== undefined && found.site !== this.#settings.primary;
  }

  /** One change swaps the roles, once the primary site has the data. So a switchover pauses a group only once. */
  #moveVoters(group: GroupState): void {
    const { primary } = this.#settings;
    const most = group.group === MAIN_GROUP ? Math.max(3, group.voters.length) : this.#nodes.replicas;
    const wanted = countWantedVoters(this.#stayingIn(primary).length, most);
    const members = this.#usableIn(group, primary);
    const ready = members.filter(({ hasCaughtUp }) => hasCaughtUp);
    if (ready.length < Math.min(wanted, 3)) {
      if (!this.#copyTo(group, primary, Math.min(wanted, 3) - members.length))
        this.notes.add(`its voters move to site ${primary} once enough nodes there have its data`, group.group);
      return;
    }
    const voters = ready.slice(0, countWantedVoters(ready.length, wanted));
    this.#change(group, voters, this.#chooseStandby(group), `its voters move to site ${primary}`);
  }

  #keepStandby(group: GroupState): void {
    const { standby, mode } = this.#settings;
    const chosen = this.#chooseStandby(group);
    const why = `its standby replicas in site ${standby} are chosen, for mode ${mode}`;
    if (this.#change(group, group.voters, chosen, why) || chosen !== null) return;
    if (!this.#copyTo(group, standby, this.#wantedStandby - this.#usableIn(group, standby).length))
      this.notes.add(`it waits for replicas in site ${standby}`, group.group);
  }

  get #wantedStandby(): number {
    return countWantedStandby(this.#stayingIn(this.#settings.standby).length);
  }

  /** Returns the standby replicas that the group should have now; null if too few are ready. */
  #chooseStandby(group: GroupState): readonly MemberState[] | null {
    const wasCounted = (each: MemberState): boolean => each.member.isStandby === true || group.voters.includes(each);
    const rank = (each: MemberState): readonly number[] => [Number(!wasCounted(each)), Number(!each.hasCaughtUp)];
    const chosen = this.#usableIn(group, this.#settings.standby)
      .filter((each) => wasCounted(each) || each.hasCaughtUp)
      .sort((one, other) => compareRanks(rank(one), rank(other)))
      .slice(0, this.#wantedStandby);
    if (chosen.length < this.#wantedStandby) return null;
    // A leader would wait for a new choice whose majority cannot vote.
    const isKept =
      chosen.length === group.nonVoters.filter(wasCounted).length && chosen.every(({ member }) => member.isStandby);
    const canVote = chosen.length === 0 || 2 * chosen.filter(({ hasCaughtUp }) => hasCaughtUp).length > chosen.length;
    return isKept || canVote ? chosen : null;
  }

  /**
   * Plans these voters and standby replicas, unless the group has them. Returns whether there is a step.
   *
   * @param standby - null keeps the members in the standby site as they are. So a site that is down
   * keeps its replicas, and mode `protection` never ends by itself.
   */
  #change(
    group: GroupState,
    voters: readonly MemberState[],
    standby: readonly MemberState[] | null,
    why: string,
  ): boolean {
    const nonVoters = [...group.voters, ...group.nonVoters].flatMap((each): readonly Member[] => {
      const { member, isLeaving } = each;
      const isInStandbySite = this.#nodes.find(member.node)?.site === this.#settings.standby;
      if (voters.includes(each)) return [];
      if (standby?.includes(each) === true) return [{ ...member, isStandby: true }];
      if (standby === null && isInStandbySite) return [member];
      // The other rules decide about the primary site. All nodes are members of the main group.
      const stays = !this.isOutside(member) || (group.group === MAIN_GROUP && !isLeaving);
      return stays ? [plainMember(member)] : [];
    });
    const newVoters = voters.map(({ member }) => plainMember(member));
    return this.#plan(group, { voters: newVoters, nonVoters, standby: termsOf(this.#settings) }, why);
  }

  /** Plans up to `count` new non-voters in `site`. Returns whether there is a step. */
  #copyTo(group: GroupState, site: string, count: number): boolean {
    const { voters, nonVoters } = group.membership.members;
    const members = [...voters, ...nonVoters];
    const zones = this.#usableIn(group, site).map(({ member }) => this.#nodes.zoneOf(member.node));
    const added: Member[] = [];
    // Only an operator adds a node to the main group.
    while (added.length < count && group.group !== MAIN_GROUP) {
      const rank = ({ node }: ViewedNode): readonly number[] => [
        zones.filter((zone) => zone === this.#nodes.zoneOf(node)).length,
        this.#replicas.of(node),
      ];
      const [target] = this.#stayingIn(site)
        .filter((node) => this.#nodes.isHealthy(node) && canRun(node, group))
        .filter(({ node, incarnation }) =>
          [...members, ...added].every((each) => each.node !== node || each.incarnation !== incarnation),
        )
        .filter(({ node }) => voters.every((voter) => voter.node !== node))
        .sort((one, other) => compareRanks(rank(one), rank(other)));
      if (target === undefined || this.#arrivals.of(target.node) >= ARRIVALS_MAX) break;
      added.push({ node: target.node, incarnation: target.incarnation, zone: 0 });
      zones.push(this.#nodes.zoneOf(target.node));
      this.#replicas.add(target.node, 1);
      this.#arrivals.add(target.node, 1);
    }
    // A node can be a member with only one disk.
    const staying = nonVoters.filter((member) => added.every(({ node }) => node !== member.node));
    return this.#plan(group, { voters, nonVoters: [...staying, ...added] }, `its data is copied to site ${site}`);
  }

  #plan(group: GroupState, change: Pick<Members, "voters" | "nonVoters" | "standby">, why: string): boolean {
    const { members, slot } = group.membership;
    const sorted = (list: readonly Member[]): readonly Member[] => list.toSorted((one, other) => one.node - other.node);
    const target = { ...members, ...change, voters: sorted(change.voters), nonVoters: sorted(change.nonVoters) };
    if (sameMembers(members, target)) return false;
    this.steps.push({ kind: "change", group: group.group, leader: group.leader, slot, why, target });
    return true;
  }

  #stayingIn(site: string): readonly ViewedNode[] {
    return this.#nodes.present.filter((node) => node.site === site && node.state !== "leaving");
  }

  #usableIn({ voters, nonVoters }: GroupState, site: string): MemberState[] {
    return [...voters, ...nonVoters].filter(
      ({ member, health, isLeaving }) =>
        this.#nodes.find(member.node)?.site === site && health !== "lost" && !isLeaving,
    );
  }
}
