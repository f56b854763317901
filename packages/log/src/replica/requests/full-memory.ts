import type { QuorateError, RequestId } from "@quorate/base";
import type { BatchCommand, Composite } from "@quorate/machine";
import type { Members } from "@quorate/paxos";
import { memoryFull, readsTooMuch } from "../../errors.ts";
import type { ReplicaContext } from "../context/replica-context.ts";

/** A command may always read this much. */
const COMMAND_BYTES_MIN = 8 << 20;

/**
 * Refuses a command that needs memory while that of a member is full. The leader decides this before
 * the command is in the log, so no result depends on the memory of a replica.
 */
export function findMemoryRefusal(
  context: ReplicaContext,
  members: Members,
  composite: Composite,
  { request, machine, command }: BatchCommand,
): QuorateError | null {
  const node = findMemberWithFullMemory(context, members);
  if (node === 0 || !composite.needsMemory(request, machine, command)) return null;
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
 * Returns a member that has announced that its memory is full; 0 if there is none. Every member
 * applies every command, so unlike a full disk, one is enough to refuse writes. A member that is
 * down does not count: it could never take its announcement back.
 */
function findMemberWithFullMemory(
  { node: self, directory, heardNodes }: ReplicaContext,
  { voters, nonVoters }: Members,
): number {
  const isAlive = (node: number): boolean =>
    node === self || [...heardNodes.all()].some((heard) => heard.from.node === node && heard.isAlive);
  const full = [...voters, ...nonVoters].find(
    ({ node, incarnation }) => directory.announcementOf(node, incarnation)?.memoryFull === true && isAlive(node),
  );
  return full?.node ?? 0;
}
