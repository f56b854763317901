import { KEYSPACE_MACHINE, keyspaceCodecs, keyspaceMachine } from "@quorate/kv";
import { type CommitRequest, machineNameOf, type MachineSpan, type Part } from "@quorate/machine";
import { keyspaceSpanPermissions } from "./keyspace-permissions.ts";
import { NO_PERMISSIONS, type Permission } from "./permission.ts";
import { roomUseOfSpan } from "./room-permissions.ts";

const { sharding } = keyspaceMachine();

/**
 * Each part needs the permissions of a single request. A claim delays writers, so it needs the right to write.
 *
 * @param commandPermissions - returns those of a single call.
 */
export function commitPermissions(
  request: CommitRequest,
  commandPermissions: (address: string, command: Uint8Array) => readonly Permission[],
): readonly Permission[] {
  if (request.kind === "unclaim") return NO_PERMISSIONS;
  if (request.kind === "claim") return request.spans.flatMap((each) => spanPermissions("write", each));
  const parts = request.groups.flatMap((group) => group.parts);
  const needed = parts.flatMap((part) =>
    part.kind === "read" ? spanPermissions("read", part) : commandPermissions(part.address, part.command),
  );
  return request.claimant === null
    ? needed
    : [...needed, ...parts.flatMap(claimedSpans).flatMap((each) => spanPermissions("write", each))];
}

/** Every command for a room needs the right to write already. */
function claimedSpans(part: Part): readonly MachineSpan[] {
  if (part.kind === "read") return [part];
  if (machineNameOf(part.address) !== KEYSPACE_MACHINE) return [];
  return sharding!
    .spansOfCommand(keyspaceCodecs.command.decode(part.command))
    .map(({ span }) => ({ machine: KEYSPACE_MACHINE, span }));
}

function spanPermissions(role: "read" | "write", { machine, span }: MachineSpan): readonly Permission[] {
  const name = machineNameOf(machine);
  return name === KEYSPACE_MACHINE
    ? keyspaceSpanPermissions(role, span)
    : [{ role: "machine", name, rooms: () => roomUseOfSpan(role, span) }];
}
