import { ControlledOperator } from "./controlled-operator.ts";
import type { Role } from "./operator.ts";

/**
 * Simulates the operator of a keyed group whose members are chosen by placement controllers. This
 * operator does not change the members. It only marks nodes in the catalog, as `quorate node
 * remove` and `quorate node drain` do.
 */
export class PlacedOperator extends ControlledOperator {
  /** Does nothing, because the controllers request the changes. */
  override start(): void {}

  /** Does nothing, because the controllers request the changes. */
  override requestChanges(): void {}

  /** Always true. After healing, `testPlacement` waits for the controllers. */
  override isSettled(): boolean {
    return true;
  }

  override targetVoterIds(): readonly number[] {
    const voters = this.members.currentMembers?.voters ?? [];
    return voters.map(({ node }) => node).filter((id) => this.placement.stateOf(id) === "up");
  }

  override roleOf(id: number): Role {
    if (this.targetVoterIds().includes(id)) return "voter";
    return this.placement.stateOf(id) === "drained" ? "non-voter" : "absent";
  }

  /** Marks a node: as `leaving` if it must not be a member, as `drained` if it must not vote. */
  override setRole(id: number, role: Role): void {
    this.placement.changeState(id, role === "voter" ? "up" : role === "non-voter" ? "drained" : "leaving");
  }
}
