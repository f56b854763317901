import type { ClientFrame } from "@quorate/client";
import { LOCK_MACHINE, type LockCommand, lockMachine, type LockQuery, type LockWatch } from "@quorate/lock";
import { machineNameOf } from "@quorate/machine";
import { ADMIN, type Permission, NO_PERMISSIONS } from "./permission.ts";

/** Returns the permissions that a command to the locks requires. */
export function lockCommandPermissions(command: LockCommand): readonly Permission[] {
  switch (command.kind) {
    case "acquire":
      return command.wants.map(({ lock }) => lockPermission(lock));
    case "extend":
    case "release-lease":
      return command.lease.locks.map(lockPermission);
    case "withdraw":
      return command.locks.map(lockPermission);
    // These commands concern the client's own lock requests. The client
    // needed the permission for the lock when it made the lock request.
    case "cancel":
    case "collect":
    case "dequeue":
    case "release":
    case "confirm":
    case "proclaim":
      return NO_PERMISSIONS;
    // This command takes a lock from another client.
    case "force":
      return ADMIN;
  }
}

/** Ties a command with a `requestId` to the token of its connection (lock rule 13). Other frames stay as they are. */
export function nameRequester(frame: ClientFrame, tokenName: string): ClientFrame {
  if (frame.kind !== "call" || machineNameOf(frame.machine) !== LOCK_MACHINE) return frame;
  const codec = lockMachine.codecs.command;
  let command: LockCommand;
  try {
    command = codec.decode(frame.command);
  } catch {
    // Only an admin gets this far. The log refuses the command, and says why.
    return frame;
  }
  if (!("requester" in command) || command.requester === undefined) return frame;
  return { ...frame, command: codec.encode({ ...command, requester: { ...command.requester, tokenName } }) };
}

/** Returns the permissions that a query to the locks requires. */
export function lockQueryPermissions(query: LockQuery): readonly Permission[] {
  switch (query.kind) {
    case "describe":
    case "validate":
    case "leader":
      return [lockPermission(query.lock)];
    case "list":
      return [{ role: "lock", names: { kind: "prefix", from: query.prefix } }];
    case "claim":
      return ANY_LOCK;
    case "audit":
      return ADMIN;
  }
}

/** Returns the permissions that a watch of locks requires. */
export function lockWatchPermissions(watch: LockWatch): readonly Permission[] {
  return watch.kind === "claim" ? ANY_LOCK : [lockPermission(watch.lock)];
}

/**
 * Required by requests that identify a lock request by its session and
 * number. The reply says whether the client holds the lock, and under which token. It names neither
 * the lock nor its owner, so a permission for any lock is enough.
 */
const ANY_LOCK: readonly Permission[] = [{ role: "any-lock" }];

export function lockPermission(name: string): Permission {
  return { role: "lock", names: { kind: "one", from: name } };
}
