import { MAIN_GROUP } from "@quorate/ranges";
import type { InvariantId, Report } from "./facts/catalogue.ts";
import { combineObservers, type ObservedRun, type Observer } from "./facts/observer.ts";
import { FileReader, type SegmentReader } from "./state/disk-reader.ts";
import { Ghost } from "../campaign/ghost/ghost.ts";
import { type CheckedMachines, Checks } from "../campaign/invariants/checks.ts";
import { TimelineChecks } from "../campaign/invariants/timeline-checks.ts";
import { ActiveMemberships } from "./active-memberships.ts";
import { GroupOperator } from "./group-operator.ts";
import type { NodeTimelines } from "./node-timelines.ts";
import type { ClusterView } from "./surroundings.ts";
import type { VirtualNode } from "./virtual-node.ts";

export interface ClusterOfGroup extends Pick<ClusterView, "name" | "coverage" | "report"> {
  readonly nodes: readonly VirtualNode[];
  readonly timelines: NodeTimelines;
  readonly segments: SegmentReader | null;
  readonly observedRun: ObservedRun;
}

export interface GroupOptions {
  /** By default, only the log and the sessions are checked. */
  readonly machines?: CheckedMachines;
  /** Observers of the group that must be called before its checkers. */
  readonly observers?: readonly Observer[];
  /** Whether a fault explains a violation of this invariant now. */
  readonly excuses?: (invariant: InvariantId) => boolean;
}

const NO_MODELS: CheckedMachines = { own: [], keyed: [], positions: null };

/** One group of a cluster: nodes that replicate a common log. This class has what the simulator knows about it. */
export class SimulatedGroup {
  readonly id: number;
  /** The memberships whose voters may still decide which entry is chosen for a slot. */
  readonly members: ActiveMemberships;
  /** Checks the invariants at every step of the first timeline. Null if the checks are off. */
  readonly checks: Checks | null;
  readonly operator: GroupOperator;
  /** Receives the events of this group until a failover begins. */
  readonly observer: Observer;
  /** Receives them from then on. It is slower, because it asks for the timeline of each event. */
  readonly observerOfTimelines: Observer;

  constructor(
    cluster: ClusterOfGroup,
    id: number,
    { machines = NO_MODELS, observers = [], excuses }: GroupOptions = {},
  ) {
    const { coverage, segments, timelines, observedRun: run } = cluster;
    this.id = id;
    this.members = new ActiveMemberships(coverage);
    this.operator = new GroupOperator(cluster, id, this.members);
    const createChecks = (ghost: Ghost): Checks => {
      const where =
        (ghost.timeline === 0 ? "" : `in timeline ${ghost.timeline}, `) + (id === MAIN_GROUP ? "" : `in group ${id}, `);
      const report: Report = (invariant, witness) => {
        if (excuses?.(invariant) !== true) cluster.report(invariant, where + witness);
      };
      return new Checks(ghost, machines, report, coverage);
    };
    const ghost = segments === null ? null : new Ghost(run, id, new FileReader(cluster.name, run, id, segments));
    this.checks = ghost === null ? null : createChecks(ghost);
    this.observer = combineObservers([this.members, ...observers, ...(this.checks?.observers ?? [])]);
    const ofTimelines =
      this.checks === null
        ? []
        : [new TimelineChecks(this.checks, (node) => timelines.of(node), createChecks).observer];
    this.observerOfTimelines = combineObservers([this.members, ...observers, ...ofTimelines]);
  }
}
