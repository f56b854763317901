import { MAIN_GROUP } from "@quorate/ranges";
import { ActiveMemberships } from "./active-memberships.ts";
import type { Report } from "./facts/catalogue.ts";
import { combineObservers, type Observer } from "./facts/observer.ts";
import { GroupOperator } from "./group-operator.ts";
import type { ClusterView } from "./surroundings.ts";
import type { VirtualNode } from "./virtual-node.ts";

export interface ClusterOfGroup extends Pick<ClusterView, "name" | "coverage" | "report"> {
  readonly nodes: readonly VirtualNode[];
}

/** The observers that check one group, in the order in which they are called. */
export interface GroupObservers {
  readonly observers: readonly Observer[];
  /** Replace `observers` once a failover begins. By default, the same ones go on. */
  readonly observersOfTimelines?: readonly Observer[];
}

/** Returns a report whose witnesses name the group, unless that is the main group. */
export function inGroup(report: Report, group: number): Report {
  return group === MAIN_GROUP ? report : (invariant, witness) => report(invariant, `in group ${group}, ${witness}`);
}

/** One group of a cluster: nodes that replicate a common log. This class has what the simulator knows about it. */
export class SimulatedGroup {
  readonly id: number;
  /** The memberships whose voters may still decide which entry is chosen for a slot. */
  readonly members: ActiveMemberships;
  readonly operator: GroupOperator;
  /** Receives the events of this group until a failover begins. */
  readonly observer: Observer;
  /** Receives them from then on. */
  readonly observerOfTimelines: Observer;

  constructor(cluster: ClusterOfGroup, id: number, { observers, observersOfTimelines = observers }: GroupObservers) {
    this.id = id;
    this.members = new ActiveMemberships(cluster.coverage);
    this.operator = new GroupOperator(cluster, id, this.members);
    this.observer = combineObservers([this.members, ...observers]);
    this.observerOfTimelines = combineObservers([this.members, ...observersOfTimelines]);
  }
}
