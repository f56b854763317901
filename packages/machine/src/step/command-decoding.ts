import {
  type Codec,
  decodeWithMaps,
  type EntryTime,
  guardCall,
  isMistakeOfReducer,
  NEEDS_NEWER_LOG,
  reasonOf,
  sameBytes,
} from "@quorate/base";
import type { ExtendedDefinition } from "../contract/extensions.ts";
import { isReplicaFailure } from "../contract/replica-failure.ts";
import type { ActiveMachine, ActiveMachines } from "./active-machines.ts";
import { UNDECODED } from "./review-outcome.ts";
import { sessionCommands } from "../session/command.ts";
import { belongsToApplication } from "../stops/stop-table.ts";

/** A decoded command, and the position of its key; null if it has none. */
export interface DecodedCommand {
  readonly command: unknown;
  readonly position: number | null;
}

/** Why a command does not reach its machine. */
export interface InvalidCommand {
  /** Unless the command needs an upgrade, the words depend on the release, so the log does not store them. */
  readonly reason: string;
  /** Set if the leader knew of a newer release that accepts the command. */
  readonly needsUpgrade?: true;
}

/**
 * Decodes a command for `active`. Returns a reason if the version in force does not understand the
 * command. A newer version in this program may understand it, but other replicas may lack that
 * version, and all must get the same result.
 *
 * @param kept - what the codec has returned in the review of the command.
 */
export function decodeCommand(
  { definition, version }: ActiveMachine,
  command: Uint8Array,
  { logVersion, rules, entryTime }: ActiveMachines,
  kept: unknown = UNDECODED,
): DecodedCommand | InvalidCommand {
  try {
    const decoded = kept === UNDECODED ? runCodec(definition, command, rules.guardsReducers, entryTime) : kept;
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

export function runCodec(
  { name, codecs, reducer }: ExtendedDefinition,
  command: Uint8Array,
  guardsReducers: boolean,
  time: EntryTime,
): unknown {
  const isGuarded = reducer === undefined ? time.isUniform === true && belongsToApplication(name) : guardsReducers;
  return isGuarded ? decodeGuarded(codecs.command, command, time) : codecs.command.decode(command);
}

/**
 * Decodes the command of a reducer, which runs its schema or `checkCommand`. A schema may draw random numbers once in each
 * process, to compile itself. That must not refuse the command, because the other replicas may have compiled it already.
 */
export function decodeGuarded<Command>(codec: Codec<Command>, bytes: Uint8Array, time: EntryTime): Command {
  const decode = (): Command => guardCall("checkCommand", time, () => codec.decode(bytes));
  try {
    return decode();
  } catch (error) {
    if (!isMistakeOfReducer(error)) throw error;
    // A generator of monotonic ids also draws only once, and then counts on from there.
    const second = new Uint8Array(codec.encode(decode()));
    const third = decode();
    if (!sameBytes(second, codec.encode(third))) throw error;
    return third;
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
