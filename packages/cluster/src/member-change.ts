import { errorWithReason, nameNodes, QuorateError } from "@quorate/base";
import type { MemberChange } from "@quorate/client";
import type { Done, Replica } from "@quorate/log";
import type { PeerStatus } from "@quorate/net";
import type { Member, Members } from "@quorate/paxos";

/**
 * Begins a change of members, or a transfer of leadership, that an operator requested. Calls `done`
 * when the change has begun, or with the reason why it cannot begin. An added node can vote once it
 * has caught up with the log. If a member is added again with a new disk, the new disk replaces the
 * old one.
 */
export function changeMembers(
  self: number,
  replica: Replica | null,
  peers: readonly PeerStatus[],
  { action, node, force }: MemberChange,
  done: Done,
): void {
  if (replica === null) return done(refusal("NOT_FORMED", "this node does not serve yet: ask another one"), undefined);
  const { membership, role, leader } = replica.state();
  const { slot: plannedAtSlot } = membership;
  if (action === "transfer") return replica.transferTo(node, done, { plannedAtSlot });
  if (role !== "leader") {
    const where = leader === 0 ? "no leader is known here: ask another node" : `ask node ${leader}, which leads`;
    return done(refusal("NO_LEADER", where), undefined);
  }
  const { members } = membership;
  const otherVoters = members.voters.filter((voter) => voter.node !== node);
  const nonVoters = members.nonVoters.filter((member) => member.node !== node);
  if (action === "remove") {
    const error = findRemovalRefusal(self, members, peers, { node, force });
    if (error !== null) return done(error, undefined);
    return replica.changeMembers({ ...members, voters: otherVoters, nonVoters }, done, { force, plannedAtSlot });
  }
  // The leader votes already, and is not among its own peers.
  if (node === self) return done(null, undefined);
  const peer = peers.find((each) => each.node === node);
  const currentVoter = members.voters.find((voter) => voter.node === node);
  if (peer === undefined || peer.state !== "open" || peer.incarnation === 0) {
    const why = `node ${node} does not answer. Start it with --join, then add it`;
    return done(refusal("NO_REPLICA", why), undefined);
  }
  if (currentVoter?.incarnation === peer.incarnation) {
    if (!peer.hasRival) return done(null, undefined);
    const why = `node ${node} runs on two machines. Stop the old one, then replace the node`;
    return done(refusal("NO_REPLICA", why), undefined);
  }
  const added = { node, incarnation: peer.incarnation, zone: currentVoter?.zone ?? 0 };
  const newVoters = [...otherVoters, added].sort((one, other) => one.node - other.node);
  const noQuorumReason = whyNoQuorum(self, newVoters, peers);
  if (!force && noQuorumReason !== "") return done(refusal("BAD_OPTION", noQuorumReason), undefined);
  replica.changeMembers({ ...members, voters: newVoters, nonVoters }, done, { force, plannedAtSlot });
}

/** Returns why the main group cannot do without a node; null if it can. */
export function findRemovalRefusal(
  self: number,
  { voters, nonVoters }: Members,
  peers: readonly PeerStatus[],
  { node, force }: Pick<MemberChange, "node" | "force">,
): QuorateError | null {
  if ([...voters, ...nonVoters].every((member) => member.node !== node))
    return errorWithReason("not-a-member", `node ${node} is not a member`);
  const otherVoters = voters.filter((voter) => voter.node !== node);
  const noQuorumReason = force ? "" : whyNoQuorum(self, otherVoters, peers);
  return noQuorumReason === "" ? null : refusal("BAD_OPTION", noQuorumReason);
}

/**
 * Returns an empty string if a majority of these voters responds now. Otherwise returns why a
 * cluster of these voters could not write.
 *
 * This node counts as responding, and so does each voter to which it has an open connection. Such a
 * connection closes as soon as the voter's process stops. The replica checks the majority too, but
 * notices a stopped voter only later.
 */
function whyNoQuorum(self: number, voters: readonly Member[], peers: readonly PeerStatus[]): string {
  const silent = voters.filter(({ node, incarnation }) => {
    const peer = peers.find((each) => each.node === node);
    return node !== self && (peer?.state !== "open" || peer.incarnation !== incarnation);
  });
  if ((voters.length - silent.length) * 2 > voters.length) return "";
  const nodes = nameNodes(silent.map(({ node }) => node));
  return (
    `${voters.length} voters would remain, but there is no answer now from ${nodes}, so the cluster could not write. ` +
    `Remove, replace or restart what does not answer first. Use --force only if it will come back`
  );
}

function refusal(code: "NOT_FORMED" | "NO_LEADER" | "NO_REPLICA" | "BAD_OPTION", why: string): QuorateError {
  return new QuorateError(code, why, { outcome: "not-applied" });
}
