import { initialPositions } from "@quorate/ranges";
import type { Observer } from "../../world/facts/observer.ts";
import type { CheckedMachines, Checks } from "../invariants/checks.ts";
import type { LogChecker } from "../invariants/log-checker.ts";
import { type ClusterOfGroup, SimulatedGroup } from "../../world/simulated-group.ts";
import { ControlledOperator } from "./controlled-operator.ts";
import { Impurity } from "./impurity.ts";
import { type MachinesUnderTest, MAIN_GROUP, OWN_MACHINES, releasesOf } from "./machines-under-test.ts";
import { type OperatedCluster, Operator } from "./operator.ts";
import { PlacedOperator } from "./placed-operator.ts";

type ModelCluster = ClusterOfGroup &
  OperatedCluster & { readonly systemUnderTest: MachinesUnderTest; readonly checker: LogChecker | null };

/** A group whose machines are compared with models, and whose members an operator chooses or confirms. */
export class ModelGroup extends SimulatedGroup {
  override readonly operator: Operator;
  /** Checks the invariants at every step. Null if the checks are off. */
  readonly checks: Checks | null;
  readonly impurity: Impurity;
  /** The operator if placement controllers may change the members of this group; null otherwise. */
  readonly controlledOperator: ControlledOperator | null;

  /** @param observers - are called before the checkers of the group. */
  constructor(cluster: ModelCluster, id: number, observers: readonly Observer[]) {
    const impurity = new Impurity(cluster.coverage);
    const checked = cluster.checker?.observeGroup(id, {
      machines: checkedMachinesOf(cluster, id),
      excuses: (invariant) => impurity.excuses(invariant),
    });
    super(cluster, id, { observers: [impurity, ...observers, ...(checked?.observers ?? [])] });
    this.checks = checked?.checks ?? null;
    const { placement } = cluster;
    const Controlled = id === MAIN_GROUP ? ControlledOperator : PlacedOperator;
    this.controlledOperator = placement === null ? null : new Controlled(cluster, id, this.members, placement);
    this.operator = this.controlledOperator ?? new Operator(cluster, id, this.members);
    this.impurity = impurity;
  }
}

function checkedMachinesOf({ config, systemUnderTest }: ModelCluster, group: number): CheckedMachines {
  if (group === MAIN_GROUP) return { own: OWN_MACHINES, keyed: [], positions: null };
  const positions = initialPositions(group, config.groups - MAIN_GROUP);
  return { own: [], keyed: releasesOf(systemUnderTest.machinesOf(group)).flat(), positions };
}
