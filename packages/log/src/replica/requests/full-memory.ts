import type { QuorateError, RequestId } from "@quorate/base";
import { isSynchronous, type Member, type Members } from "@quorate/paxos";
import { memoryFull, readsTooMuch } from "../../errors.ts";
import { reaches } from "../../shortage.ts";
import type { Announcement } from "../../transport/transport.ts";
import type { ReplicaContext } from "../context/replica-context.ts";
import { admits, type CommandTraits } from "./shortage-policy.ts";
import { findNeededMember, standbyQuorumOf, voterQuorumOf } from "./shortage-quorum.ts";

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
  const hasMargin = context.memoryShortage().level === "full";
  if (admits("memory", hasMargin ? "full" : "overdrawn", command)) return null;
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

/** Returns a member with full memory that the group cannot do without, and that must not pause; 0 if there is none. */
export function findNeededFullMember(context: ReplicaContext, members: Members): number {
  const announcementOf = ({ node, incarnation }: Member): Announcement | null =>
    context.directory.announcementOf(node, incarnation);
  const isShort = (member: Member): boolean => reaches(announcementOf(member)?.memory, "full");
  const isUnfit = (member: Member): boolean => isFull(announcementOf(member));
  const voter = findNeededMember(context, voterQuorumOf(members), isShort, isUnfit);
  if (voter !== 0 || !isSynchronous(members)) return voter;
  return findNeededMember(context, standbyQuorumOf(members), isShort, isUnfit);
}

/** Whether a node takes no growth, for lack of either resource. */
export function isFull(announcement: Announcement | null): boolean {
  return reaches(announcement?.disk, "full") || reaches(announcement?.memory, "full");
}
