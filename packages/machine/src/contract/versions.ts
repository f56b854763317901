import { QuorateError } from "@quorate/base";
import { MACHINE_ADDRESS_LENGTH_MAX } from "./batch.ts";
import type { SupportedMachine } from "./composite.ts";
import type { MachineDefinition, Shape } from "./state-machine.ts";

/** The longest name of a machine, in characters. */
export const MACHINE_NAME_LENGTH_MAX = 48;
/**
 * The highest version of a machine. With this limit, no address (`NAME@VERSION`) has more than
 * `MACHINE_ADDRESS_LENGTH_MAX` characters.
 */
export const VERSION_MAX: number = 10 ** (MACHINE_ADDRESS_LENGTH_MAX - MACHINE_NAME_LENGTH_MAX - 1) - 1;

const SEPARATOR = "@";

/**
 * Returns the address to which a client sends `command`: the name of the machine and the lowest
 * version that understands the command, for instance `jobs@2`. If this is version 1, the address is
 * only the name.
 */
export function machineAddress<S extends Shape>(definition: MachineDefinition<S>, command: S["command"]): string {
  const { name, version } = definition;
  return addressOf(name, definition.versionFor?.(command) ?? version);
}

/** Returns the address of a command that needs `version` of the machine `name`. */
export function addressOf(name: string, version: number): string {
  return version <= 1 ? name : name + SEPARATOR + String(version);
}

/** Returns the machine name in an address. */
export function machineNameOf(address: string): string {
  const end = address.indexOf(SEPARATOR);
  return end < 0 ? address : address.slice(0, end);
}

/**
 * Returns the version in an address; 1 if there is none. Returns Infinity for an invalid version,
 * so that the log refuses every command to this address.
 */
export function machineVersionOf(address: string): number {
  const end = address.indexOf(SEPARATOR);
  if (end < 0) return 1;
  const version = Number(address.slice(end + 1));
  return version >= 1 ? version : Infinity;
}

/** Returns the name and the range of versions that a definition supports. */
export function supportedBy({ name, version, versionMin = version }: MachineDefinition<Shape>): SupportedMachine {
  return { name, versionMin, versionMax: version };
}

/**
 * Returns null if this program supports `version` of a machine, otherwise the error to report.
 *
 * @param version - the version that the log or a snapshot needs.
 * @param supported - the versions that the program supports; undefined if it does not have the
 * machine.
 */
export function versionError(
  machine: string,
  version: number,
  supported: SupportedMachine | undefined,
): QuorateError | null {
  const neededWords = `the log needs version ${version} of machine "${machine}"`;
  if (supported === undefined) {
    const words = `This program cannot go on: ${neededWords}, and this program has no machine of that name. Start a release that has it, with --machine, --actors or --allow-deploy (in createNode: machines, actors, allowDeploy); a machine never leaves a log.`;
    return new QuorateError("UNKNOWN_MACHINE", words, { outcome: "not-applied", detail: { machine, version } });
  }
  const { versionMin, versionMax } = supported;
  if (version >= versionMin && version <= versionMax) return null;
  const supportedWords =
    versionMin === versionMax ? `version ${versionMax}` : `versions ${versionMin} to ${versionMax}`;
  const detail = { machine, version, versionMin, versionMax };
  if (version > versionMax) {
    const words = `This program cannot go on: ${neededWords}, and this program supports only ${supportedWords}. Start the release whose "${machine}" has version ${version}, or a later one.`;
    return new QuorateError("LOG_NEWER", words, { outcome: "not-applied", detail });
  }
  const words =
    `This program cannot go on: ${neededWords}, and this program supports only ${supportedWords}. Keep the behaviour of version ${version} and set "versionMin: ${version}". Or start the last release that supports ` +
    `version ${version}, wait until "quorate upgrade status" shows version ${versionMin} in force, stop that release in good order, and start this one again.`;
  return new QuorateError("LOG_OLDER", words, { outcome: "not-applied", detail });
}
