import { QuorateError } from "@quorate/base";
import type { Done, Replica } from "@quorate/log";
import type { Members } from "@quorate/paxos";
import { startStep, type Step } from "@quorate/placement";
import type { ActiveMemberships } from "../../world/active-memberships.ts";
import { MAIN_GROUP } from "./machines-under-test.ts";
import { type OperatedCluster, Operator, type Role } from "./operator.ts";
import { describeSizes, type Placement } from "./placement.ts";

/**
 * Simulates the operator of a group whose members the placement controllers may change too. The operator
 * accepts their changes, and does not undo them.
 *
 * All steps of controllers for the group go through {@link startStep}, so the simulator knows which
 * memberships may come into force.
 */
export class ControlledOperator extends Operator {
  protected readonly placement: Placement;
  readonly #world: OperatedCluster;

  constructor(world: OperatedCluster, group: number, members: ActiveMemberships, placement: Placement) {
    super(world, group, members);
    this.#world = world;
    this.placement = placement;
  }

  /** Starts a step of a controller on the replica of a node. `done` gets the reason of a refusal. */
  startStep(node: number, step: Step, replica: Replica, done: Done): void {
    const { report, nodes } = this.#world;
    const leader = nodes[node - 1]!;
    const refuse = (why: string): void =>
      done(new QuorateError("NO_LEADER", `node ${node} ${why}`, { outcome: "not-applied" }), undefined);
    if (leader.replicaOf(this.group) === null) return refuse(`has no replica of group ${this.group}`);
    if (this.placement.areStepsLost) return refuse("gets no more steps");
    const { slot, members } = replica.state().membership;
    if (step.kind === "change") {
      // The controller cannot know which disks the simulator has damaged, or which nodes will never
      // work again. So the simulator loses a step that would rely on them.
      if (!this.requestedChanges.keepsQuorums(members, step.target)) {
        this.placement.lastLossMs = this.#world.time.nowMs;
        return refuse("did not get the step");
      }
      this.requestedChanges.add(leader, step.target);
      this.placement.lastChangeMs = this.#world.time.nowMs;
    }
    startStep(step, replica, (error) => {
      if (error !== null) this.#world.hash.addText(error.code);
      else if (step.slot < slot) {
        const outdated = `was planned on the members of slot ${step.slot}, although those of slot ${slot} are in force`;
        report("G10", `node ${node} accepts a step for group ${this.group} that ${outdated}`);
      } else if (step.kind === "change") this.#changeStarted(step, members);
      done(error, undefined);
    });
  }

  #changeStarted({ target, slot, why }: Extract<Step, { kind: "change" }>, members: Members): void {
    const { coverage, report, nodes } = this.#world;
    const { voters } = members;
    // The request may also arrive from a controller that was replaced meanwhile.
    this.outdatedRequests.repeatLater(target, slot);
    if (this.group === MAIN_GROUP) {
      for (const { id } of nodes) if (roleIn(target, id) !== roleIn(members, id)) this.setRole(id, roleIn(target, id));
      return coverage.hit("members of group 1 changed by the controller");
    }
    const isReplacement =
      target.voters.length === voters.length &&
      target.voters.some(({ node }) => voters.every((voter) => voter.node !== node));
    if (isReplacement) coverage.hit("replica replaced by the controller");
    if (isReplacement && this.placement.countZones(target.voters) > this.placement.countZones(voters))
      coverage.hit("group spread over more zones");
    // Clients still write, so a later checkpoint may really unbalance the data.
    const { settledSizes } = this.placement;
    if (why.includes("has more data") && settledSizes !== null && describeSizes(this.#world) !== settledSizes)
      this.placement.isSettled = false;
    if (this.placement.isSettled)
      report("P4", `group ${this.group} had its replicas on the right nodes, but a controller moves one: ${why}`);
  }
}

function roleIn({ voters, nonVoters }: Members, id: number): Role {
  if (voters.some(({ node }) => node === id)) return "voter";
  return nonVoters.some(({ node }) => node === id) ? "non-voter" : "absent";
}
