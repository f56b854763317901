import { KEYSPACE_MACHINE, keyspaceCodecs, keyspaceMachine } from "@quorate/kv";
import { type CommitRequest, isWeak, type MachineSpan, type Part, type TurnRequest } from "@quorate/keyed";
import { machineNameOf } from "@quorate/machine";
import { keyspaceSpanPermissions } from "./keyspace-permissions.ts";
import { NO_PERMISSIONS, type Permission } from "./permission.ts";
import { roomUseOfSpan } from "./room-permissions.ts";

const { sharding } = keyspaceMachine();

/**
 * Each part needs the permissions of a single request. A claim delays writers, so it needs the right to write,
 * unless it is weak.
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
  return request.claimant === null || isWeak(request.claimant)
    ? needed
    : [...needed, ...parts.flatMap(claimedSpans).flatMap((each) => spanPermissions("write", each))];
}

export function turnPermissions({ claimant, accesses }: TurnRequest): readonly Permission[] {
  return accesses.flatMap((each) => spanPermissions(each.writes || !isWeak(claimant) ? "write" : "read", each));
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
