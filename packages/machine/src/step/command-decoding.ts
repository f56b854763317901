import { decodeWithMaps, guardCall, NEEDS_NEWER_LOG, reasonOf } from "@quorate/base";
import { isReplicaFailure } from "../contract/replica-failure.ts";
import type { ActiveMachine, ActiveMachines } from "./active-machines.ts";
import { sessionCommands } from "../session/command.ts";

/** A decoded command, and the position of its key; null if it has none. */
export interface DecodedCommand {
  readonly command: unknown;
  readonly position: number | null;
}

/**
 * Decodes a command for `active`. Returns a reason if the version in force does not understand the
 * command. A newer version in this program may understand it, but other replicas may lack that
 * version, and all must get the same result.
 */
export function decodeCommand(
  { definition, version }: ActiveMachine,
  command: Uint8Array,
  { logVersion, rules, entryTime }: ActiveMachines,
): DecodedCommand | { readonly reason: string } {
  try {
    const codec = definition.codecs.command;
    const isGuarded = definition.reducer !== undefined && rules.guardsReducers;
    const decoded = isGuarded
      ? guardCall("checkCommand", entryTime, () => codec.decode(command))
      : codec.decode(command);
    if (version < definition.version && definition.versionFor!(decoded) > version)
      return { reason: `it needs a newer version than ${version}` };
    if (definition.logVersionFor !== undefined && definition.logVersionFor(decoded) > logVersion)
      return { reason: NEEDS_NEWER_LOG };
    return { command: decoded, position: definition.positions?.ofCommand(decoded) ?? null };
  } catch (error) {
    if (isReplicaFailure(error, logVersion)) throw error;
    return { reason: reasonOf(error) };
  }
}

/** Returns the key in a decoded command or query of a keyed machine; otherwise an empty text. */
export function keyOf({ definition }: ActiveMachine, message: unknown): string {
  if (definition.positions === undefined) return "";
  const key: unknown = Array.isArray(message) ? message[0] : (message as { readonly key?: unknown } | null)?.key;
  return typeof key === "string" ? key : "";
}

/** The same as `keyOf` for an encoded command. It runs no code of the application. */
export function keyOfEncoded(active: ActiveMachine, command: Uint8Array): string {
  try {
    return active.definition.positions === undefined ? "" : keyOf(active, decodeWithMaps(command));
  } catch {
    // The log refuses such a command, so it concerns no key.
    return "";
  }
}

/**
 * Returns the lifetime that a request to open a session asks for, in milliseconds; −1 if the
 * command is not such a request.
 */
export function openingTtlMs(command: Uint8Array): number {
  try {
    const decoded = sessionCommands.decode(command);
    return decoded.kind === "open" ? decoded.ttlMs : -1;
  } catch {
    // The bytes are not a session command, so the caller refuses the request.
    return -1;
  }
}
