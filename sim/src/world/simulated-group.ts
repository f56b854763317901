import { initialPositions } from "@quorate/ranges";
import type { Report } from "../facts/catalogue.ts";
import { CLUSTER } from "../facts/config.ts";
import type { Coverage } from "../facts/coverage.ts";
import { combineObservers, type ObservedRun, type Observer } from "../facts/observer.ts";
import { FileReader, type SegmentReader } from "../ghost/disk-reader.ts";
import { Ghost } from "../ghost/ghost.ts";
import { type CheckedMachines, Checks } from "../invariants/checks.ts";
import { ActiveMemberships } from "./active-memberships.ts";
import { ControlledOperator } from "./controlled-operator.ts";
import { Impurity } from "./impurity.ts";
import { MAIN_GROUP, type MachinesUnderTest, releasesOf } from "./machines-under-test.ts";
import { type OperatedCluster, Operator } from "./operator.ts";
import { PlacedOperator } from "./placed-operator.ts";

/** The parts of the simulated world that a group uses. */
interface GroupWorld extends OperatedCluster {
  readonly systemUnderTest: MachinesUnderTest;
  readonly report: Report;
  readonly coverage: Coverage;
}

/** Options of a simulated group. */
export interface SimulatedGroupOptions {
  readonly run: ObservedRun;
  /** The reader of log segments that all groups share. Null if no invariants are checked. */
  readonly segments: SegmentReader | null;
  /** Observers of the group that must be called before its checkers. */
  readonly observers: readonly Observer[];
}

/**
 * One group of the simulated cluster: nodes that replicate a common log. This class has the
 * group's operator, and everything that the simulator knows about the group.
 */
export class SimulatedGroup {
  readonly id: number;
  /** The memberships whose voters may still decide which entry is chosen for a slot. */
  readonly members: ActiveMemberships;
  /** Checks the invariants at every step. Null if the checks are off. */
  readonly checks: Checks | null;
  readonly operator: Operator;
  readonly impurity: Impurity;
  /** The operator if placement controllers may change the members of this group; null otherwise. */
  readonly controlledOperator: ControlledOperator | null;
  /** Receives the events of this group. */
  readonly observer: Observer;

  constructor(world: GroupWorld, id: number, { run, segments, observers }: SimulatedGroupOptions) {
    this.id = id;
    this.members = new ActiveMemberships(world.coverage);
    const { placement } = world;
    const Controlled = id === MAIN_GROUP ? ControlledOperator : PlacedOperator;
    this.controlledOperator = placement === null ? null : new Controlled(world, id, this.members, placement);
    this.operator = this.controlledOperator ?? new Operator(world, id, this.members);
    this.impurity = new Impurity(world.coverage);
    const report: Report = (invariant, witness) => {
      if (this.impurity.excuses(invariant)) return;
      world.report(invariant, id === MAIN_GROUP ? witness : `in group ${id}, ${witness}`);
    };
    const ghost = segments === null ? null : new Ghost(run, id, new FileReader(CLUSTER, run, id, segments));
    this.checks = ghost === null ? null : new Checks(ghost, checkedMachinesOf(world, id), report, world.coverage);
    this.observer = combineObservers([this.members, this.impurity, ...observers, ...(this.checks?.observers ?? [])]);
  }
}

function checkedMachinesOf({ config, systemUnderTest }: GroupWorld, group: number): CheckedMachines {
  if (group === MAIN_GROUP) return { own: systemUnderTest.ownMachines, keyed: [], positions: null };
  const positions = initialPositions(group, config.groups - MAIN_GROUP);
  return { own: [], keyed: releasesOf(systemUnderTest.machinesOf(group)).flat(), positions };
}
