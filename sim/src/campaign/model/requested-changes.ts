import { MAJORITY, type Members } from "@quorate/paxos";
import { type ActiveMemberships, areBothQuorums } from "../../world/active-memberships.ts";
import type { DataLossGuard } from "../../world/data-loss-guard.ts";
import type { VirtualNode } from "../../world/virtual-node.ts";

/** The parts of the simulated world that {@link RequestedChanges} uses. */
export interface RequestedChangesWorld {
  readonly dataLossGuard: DataLossGuard;
  /** The nodes that must work after healing; empty before healing. */
  readonly calmCore: readonly VirtualNode[];
}

/**
 * A membership change that was requested from a leader. The leader may still propose the change as
 * long as it leads in `ballot`.
 */
interface RequestedChange {
  readonly target: Members;
  readonly leader: VirtualNode;
  readonly startCount: number;
  readonly ballot: number;
}

/**
 * The requested membership changes of one group that a leader may still propose. The data loss
 * guard needs them, because it must not let a disk fail that a future membership relies on.
 */
export class RequestedChanges {
  readonly #world: RequestedChangesWorld;
  readonly #group: number;
  readonly #members: ActiveMemberships;
  #changes: RequestedChange[] = [];

  constructor(world: RequestedChangesWorld, group: number, members: ActiveMemberships) {
    this.#world = world;
    this.#group = group;
    this.#members = members;
  }

  /** Must be called right before a change is requested from a leader. */
  add(leader: VirtualNode, target: Members): void {
    const { ballot } = leader.replicaOf(this.#group)!.state();
    this.#changes.push({ target, leader, startCount: leader.startCount, ballot });
  }

  /**
   * Returns all memberships that may decide a slot, now or later: those that are active, and those
   * that were requested and that a leader may still propose.
   */
  possibleMemberships(): readonly Members[] {
    const { currentMembers: current } = this.#members;
    if (current === null) return [];
    this.#changes = this.#changes.filter(
      ({ leader, startCount, ballot }) =>
        leader.startCount === startCount && leader.replicaOf(this.#group)?.state().ballot === ballot,
    );
    return [...this.#members.all(), ...this.#changes.flatMap(({ target }) => stepsTo(current, target))];
  }

  /**
   * Whether the voters that can be relied on are a quorum after each step of a membership change.
   * These are the voters with intact disks and, after healing, only those that work again.
   */
  keepsQuorums(current: Members, target: Members): boolean {
    const { dataLossGuard, calmCore } = this.#world;
    const works = (id: number): boolean => calmCore.length === 0 || calmCore.some((node) => node.id === id);
    return stepsTo(current, target).every((members) =>
      areBothQuorums(members, (node, incarnation) => works(node) && !dataLossGuard.isLost(node, incarnation)),
    );
  }
}

/**
 * Returns the memberships after each step of a change from `current` to `target`. A voter with a
 * new disk is removed in the first step, and added under its new incarnation in the second.
 */
function stepsTo(current: Members, target: Members): readonly Members[] {
  const wanted = [...target.voters, ...target.nonVoters];
  const voters = current.voters.filter(
    ({ node, incarnation }) => !wanted.some((member) => member.node === node && member.incarnation !== incarnation),
  );
  if (voters.length === 0) return [target];
  const isShrunk = voters.length < current.voters.length;
  const quorum = isShrunk && current.quorum.kind === "flexible" ? MAJORITY : current.quorum;
  return [{ ...current, voters, quorum }, target];
}
