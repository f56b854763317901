import type { QuorateError, RequestId } from "@quorate/base";
import { isSynchronous, type Member, type Members, quorumOf, standbyReplicasOf } from "@quorate/paxos";
import { memoryFull, readsTooMuch } from "../../errors.ts";
import type { ReplicaContext } from "../context/replica-context.ts";
import { admits, type CommandTraits } from "./shortage-policy.ts";

/** A command may always read this much. */
const COMMAND_BYTES_MIN = 8 << 20;

/**
 * Refuses a command that needs memory while no quorum has any. The leader decides this before
 * the command is in the log, so no result depends on the memory of a replica.
 */
export function findMemoryRefusal(
  context: ReplicaContext,
  members: Members,
  request: RequestId,
  command: CommandTraits,
): QuorateError | null {
  const node = findNeededFullMember(context, members);
  if (node === 0) return null;
  // Peers do not announce how much of their margin is left. So only a leader that is full itself has one to give.
  const hasMargin = context.directory.ownAnnouncement.memoryFull === true && context.memoryShortage() === "none";
  if (admits("memory", hasMargin ? "within-margin" : "beyond-margin", command)) return null;
  return memoryFull(context.group, node, request);
}

/** Refuses a command that would read more from disk than a batch may hold. Every replica and replay would block for it. */
export function findReadRefusal(
  { group, node, store }: ReplicaContext,
  bytes: number,
  request: RequestId,
): QuorateError | null {
  const bytesMax = Math.max(COMMAND_BYTES_MIN, store.heldBytesMax);
  return bytes <= bytesMax ? null : readsTooMuch(group, node, Math.round(bytes), Math.round(bytesMax), request);
}

/**
 * Returns a member with full memory that the group cannot do without; 0 if there is none. The others fall behind
 * instead (rule 63). A member that is down does not count: it could never take its announcement back.
 */
export function findNeededFullMember(context: ReplicaContext, members: Members): number {
  const quorum = quorumOf(members);
  const isVoterQuorum = (able: readonly Member[]): boolean =>
    quorum.isAcceptQuorum(able.reduce((bits, { node, incarnation }) => bits | quorum.bit(node, incarnation), 0));
  const standby = isSynchronous(members) ? standbyReplicasOf(members) : [];
  return (
    findNeededAmong(context, members.voters, isVoterQuorum) ||
    findNeededAmong(context, standby, (able) => 2 * able.length > standby.length)
  );
}

function findNeededAmong(
  { node: self, directory, heardNodes }: ReplicaContext,
  members: readonly Member[],
  isQuorum: (able: readonly Member[]) => boolean,
): number {
  const heard = [...heardNodes.all()].filter(({ isAlive }) => isAlive);
  const living = members.filter(
    ({ node, incarnation }) =>
      node === self || heard.some(({ from }) => from.node === node && from.incarnation === incarnation),
  );
  const announces = (field: "memoryFull" | "diskFull", { node, incarnation }: Member): boolean =>
    directory.announcementOf(node, incarnation)?.[field] === true;
  if (isQuorum(living.filter((one) => !announces("memoryFull", one) && !announces("diskFull", one)))) return 0;
  return living.find((one) => announces("memoryFull", one))?.node ?? 0;
}
