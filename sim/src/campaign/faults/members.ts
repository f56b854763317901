import { MAIN_GROUP } from "../model/machines-under-test.ts";
import type { VirtualNode } from "../../world/virtual-node.ts";
import { cutOff } from "../../faults/leader.ts";
import { scripted } from "../../faults/script.ts";
import type { Fault } from "../../world/facts/fault.ts";
import { undoAll, describeDuration, DO_NOTHING, once, type Undo } from "../../faults/strike.ts";
import type { ModelFault, ModelTargets } from "./model-fault.ts";

/** Maximum time from the proposal of a membership change to the power loss, in milliseconds. */
const POWER_LOSS_DELAY_MS_MAX = 8;

/** Picks a machine that is not a voter, and makes it a voter or, one time in four, a non-voter. */
export const addMember: ModelFault = {
  strike: ({ cluster, group: { operator }, fault, node }) => {
    const outside = cluster.nodes.filter(({ id }) => operator.roleOf(id) !== "voter");
    const added = outside[fault.node % Math.max(1, outside.length)];
    if (added !== undefined) operator.setRole(added.id, fault.randomBits % 4 === 0 ? "non-voter" : "voter");
    else operator.setRole(node.id, "voter");
    return DO_NOTHING;
  },
  describe: ({ ofGroup }, { randomBits }) =>
    `the operator adds a ${randomBits % 4 === 0 ? "non-voter" : "voter"}${ofGroup}`,
};

/** Removes a voter, unless it is the last one. */
export const membersRemove: ModelFault = {
  strike: ({ group: { operator }, fault }) => {
    const voters = operator.targetVoterIds();
    if (voters.length > 1) operator.setRole(voters[fault.node % voters.length]!, "absent");
    return DO_NOTHING;
  },
  describe: ({ ofGroup }) => `the operator removes a voter${ofGroup}`,
};

/** Replaces a voter by another machine in a single change. */
export const membersReplace: ModelFault = {
  strike: ({ cluster, group: { operator }, fault }) => {
    const voters = operator.targetVoterIds();
    const outside = cluster.nodes.filter(({ id }) => operator.roleOf(id) !== "voter");
    if (outside.length === 0) return DO_NOTHING;
    operator.setRole(voters[fault.node % voters.length]!, "absent");
    operator.setRole(outside[fault.peer % outside.length]!.id, "voter");
    return DO_NOTHING;
  },
  describe: ({ ofGroup }) => `the operator replaces a voter${ofGroup} by another machine`,
};

/**
 * Gives every machine a random role in a single change. Or replaces as many followers as there are other machines, so
 * that the leader may have no promises from a quorum of the new voters.
 */
export const changeManyRoles: ModelFault = {
  strike: (hit) => {
    if (replacesFollowers(hit.fault)) replaceFollowers(hit);
    else drawRoles(hit);
    return DO_NOTHING;
  },
  describe: ({ ofGroup }, fault) =>
    replacesFollowers(fault)
      ? `the operator replaces as many followers${ofGroup} as there are other machines`
      : `the operator gives every machine a new role${ofGroup === "" ? "" : ` as a member${ofGroup}`}`,
};

function replacesFollowers({ peer }: Fault): boolean {
  return peer % 2 === 1;
}

function replaceFollowers({ cluster, group: { operator } }: ModelTargets): void {
  const followers = operator.targetVoterIds().filter((id) => id !== operator.leader()?.id);
  const outside = cluster.nodes.filter(({ id }) => operator.roleOf(id) !== "voter");
  for (const [index, { id }] of outside.slice(0, followers.length).entries()) {
    operator.setRole(followers[index]!, "absent");
    operator.setRole(id, "voter");
  }
  operator.requestChanges();
}

function drawRoles({ cluster: { nodes }, group: { operator }, fault: { randomBits } }: ModelTargets): void {
  const first = nodes[randomBits % nodes.length]!;
  for (const { id } of nodes) {
    const bits = (randomBits >>> (2 * (id % 14))) & 3;
    operator.setRole(id, id === first.id || bits > 1 ? "voter" : bits === 1 ? "non-voter" : "absent");
  }
}

/** Removes the leader from the cluster. */
export const leaderRemoved: ModelFault = {
  strike: ({ group: { operator } }) => {
    const leader = operator.leader();
    if (leader !== null && operator.targetVoterIds().length > 1) operator.setRole(leader.id, "absent");
    return DO_NOTHING;
  },
  describe: ({ leader }) => `the operator removes ${leader}`,
};

/**
 * Replaces a voter, or removes one if there is no other machine. When the leader proposes this
 * change, the leader loses power, all nodes lose power, or the leader is cut off from a majority.
 */
export const disturbedMemberChange: ModelFault = {
  strike: (hit) => {
    const { cluster, group, fault } = hit;
    const hasOtherMachine = cluster.nodes.some(({ id }) => group.operator.roleOf(id) !== "voter");
    (hasOtherMachine ? membersReplace : membersRemove).strike(hit);
    return pickDisturbance(fault) === "cut off" ? cutOffOnChange(hit) : losePowerOnChange(hit);
  },
  describe: ({ ofGroup }, fault) =>
    `the operator replaces or removes a voter${ofGroup}; when the leader proposes that, ${DISTURBANCES[pickDisturbance(fault)]}; this ends after ${describeDuration(fault).replace("for ", "")}`,
};

const DISTURBANCES = {
  "power lost": "the leader loses power",
  "all power lost": "all nodes lose power",
  "cut off": "the leader is cut off from a majority",
} as const;

function pickDisturbance({ randomBits }: Pick<Fault, "randomBits">): keyof typeof DISTURBANCES {
  return (["power lost", "all power lost", "cut off", "cut off"] as const)[randomBits % 4]!;
}

function losePowerOnChange({ cluster, group, fault }: ModelTargets): Undo {
  const { randomBits } = fault;
  let isOver = false;
  const nodesWithoutPower: VirtualNode[] = [];
  const losePower = (leader: VirtualNode): void => {
    cluster.time.after((POWER_LOSS_DELAY_MS_MAX * ((randomBits >>> 4) % 64)) / 64, () => {
      if (isOver) return;
      nodesWithoutPower.push(...(pickDisturbance(fault) === "all power lost" ? cluster.nodes : [leader]));
      for (const each of nodesWithoutPower) each.losePower(randomBits);
    });
  };
  const disarm = cluster.whenAccepts(group.id, losePower, "members");
  return () => {
    isOver = true;
    disarm();
    for (const each of nodesWithoutPower) each.supervisor.start();
  };
}

function cutOffOnChange({ cluster, group, fault }: ModelTargets): Undo {
  let heal = DO_NOTHING;
  const cutOffLeader = (leader: VirtualNode): void => {
    heal = cutOff(group, leader, fault.randomBits >>> 2);
  };
  const disarm = cluster.whenAccepts(group.id, cutOffLeader, "members");
  return () => undoAll(disarm, () => heal())();
}

/**
 * Time in milliseconds between the death of some voters and the request to remove the others. By
 * then, the leader must have noticed that the dead ones do not answer.
 */
const DEATHS_NOTICED_MS = 4000;

/** If the other voters elect no leader in this many milliseconds, the dead ones restart. */
const ELECTION_MS_MAX = 1000;
/** Time in milliseconds in which a leader proposes a change that it has agreed to. */
const PROPOSAL_MS = 50;

/**
 * Kills a minority of the voters. The operator then asks the leader to remove all other running
 * voters. The leader must refuse: only the leader itself and the dead voters would remain, and the
 * running ones among them are no quorum.
 *
 * Usually the request goes to a new leader, which has never heard the dead voters. In long runs, it
 * may instead wait until the same leader has noticed their death.
 */
export const removeVotersByMistake: ModelFault = {
  strike: scripted((script, { cluster: { nodes, config }, group: { id: group, operator }, fault: { randomBits } }) => {
    const leader = operator.leader();
    const { voters = [] } = leader?.replicaOf(group)!.state().membership.members ?? {};
    const others = voters.map(({ node }) => node).filter((id) => id !== leader!.id);
    const first = randomBits % Math.max(1, others.length);
    const deadVoters = [...others.slice(first), ...others.slice(0, first)].slice(0, Math.floor(others.length / 2));
    if (leader === null || deadVoters.length === 0) return script.end();
    for (const id of deadVoters) {
      nodes[id - 1]!.kill();
      script.untilEnd(() => nodes[id - 1]!.supervisor.start());
    }
    const makeMistake = (): void => {
      operator.keepOnly([operator.leader()?.id ?? 0, ...deadVoters]);
      script.after(PROPOSAL_MS, script.end);
    };
    if (config.seconds * 1000 > 2 * DEATHS_NOTICED_MS && (randomBits >>> 8) % 2 === 0)
      return script.after(DEATHS_NOTICED_MS, makeMistake);
    const oldBallot = leader.openBallotIn(group);
    script.stepDown(leader, 0);
    script.whenSent(
      "heartbeat",
      (_heartbeat, sender) => sender.openBallotIn(group) > oldBallot,
      () => script.after(0, makeMistake),
    );
    script.after(ELECTION_MS_MAX, script.end);
  }),
  durationMs: () => DEATHS_NOTICED_MS + 2 * PROPOSAL_MS,
  describe: ({ ofGroup }) =>
    `some voters${ofGroup} die, and the operator then removes all others but the leader by mistake`,
};

/** Interval at which a fault checks whether a node was removed, in milliseconds. */
const RETURN_CHECK_MS = 5;

/**
 * Removes a voter, and adds it again as soon as it is no longer a member. Repeats this until the
 * fault ends. In a group other than 1, the replica deletes its data in between.
 */
export const membersReturn: ModelFault = {
  strike: ({ cluster, group: { operator }, fault }) => {
    const voters = operator.targetVoterIds();
    if (voters.length === 1) return DO_NOTHING;
    const id = voters[fault.node % voters.length]!;
    let isOver = false;
    const changeRole = (): void => {
      if (isOver) return;
      operator.setRole(id, operator.isMember(id) ? "absent" : "voter");
      operator.requestChanges();
      cluster.time.after(RETURN_CHECK_MS, changeRole);
    };
    changeRole();
    return () => {
      isOver = true;
      operator.setRole(id, "voter");
    };
  },
  describe: ({ ofGroup }, fault) =>
    `the operator removes a voter${ofGroup} and adds it again, repeatedly ${describeDuration(fault)}`,
};

/** Time for an election, a removal and the return of the removed node, in milliseconds. */
const CANDIDATE_RETURN_MS = 2000;
/** With fewer voters, the others could not elect a leader without the candidate. */
const CANDIDATE_VOTERS_MIN = 3;

/**
 * Makes the leader step down or hand over, and cuts off the next candidate when it sends its prepare messages.
 * The operator then removes the candidate, and adds it again after it has left. So a node returns
 * that has promised a ballot of which no other member knows.
 */
export const candidateRemoved: ModelFault = {
  strike: (hit) => {
    const { cluster, group, node } = hit;
    const { operator } = group;
    if (operator.targetVoterIds().length < CANDIDATE_VOTERS_MIN) return DO_NOTHING;
    let undo = DO_NOTHING;
    const disarm = cluster.whenSends(
      group.id,
      ({ kind }) => kind === "prepare",
      (candidate) => {
        const voters = operator.targetVoterIds();
        if (voters.length >= CANDIDATE_VOTERS_MIN && voters.includes(candidate.id))
          undo = removeUnheard(hit, candidate);
      },
    );
    // The first node to campaign by itself usually has the lowest ballot, which that of the next leader then hides.
    if (node !== operator.leader() && operator.targetVoterIds().includes(node.id)) operator.transferTo(node.id);
    else operator.stepDown();
    return () => undoAll(disarm, undo)();
  },
  durationMs: ({ forMs }) => CANDIDATE_RETURN_MS + forMs,
  describe: ({ ofGroup }) => `the leader${ofGroup} resigns; the next candidate is cut off, removed and added again`,
};

/** Cuts a voter off until the operator has removed it, and adds it again after it has left. */
function removeUnheard({ cluster, group: { id: group, operator } }: ModelTargets, node: VirtualNode): Undo {
  const { network, nodes, time } = cluster;
  const others = nodes.filter((other) => other !== node);
  const heal = once(undoAll(...others.flatMap(({ id }) => [network.cut(node.id, id), network.cut(id, node.id)])));
  let isOver = false;
  const end = once(() => {
    isOver = true;
    heal();
    operator.setRole(node.id, "voter");
  });
  const check = (): void => {
    if (isOver) return;
    // A candidate repeats its prepare messages, which would reveal its ballot once the links heal.
    node.process?.enter(() => node.replicaOf(group)?.stepDown());
    if (!operator.isMember(node.id)) {
      heal();
      // A removed replica of group 1 keeps running.
      if (group === MAIN_GROUP || node.replicaOf(group) === null) end();
    }
    operator.requestChanges();
    time.after(RETURN_CHECK_MS, check);
  };
  operator.setRole(node.id, "absent");
  time.after(RETURN_CHECK_MS, check);
  return end;
}
