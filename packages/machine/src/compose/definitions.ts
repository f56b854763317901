import { QuorateError } from "@quorate/base";
import { SESSION_MACHINE } from "../session/command.ts";
import type { MachineDefinition, Shape } from "../contract/state-machine.ts";
import { MACHINE_NAME_LENGTH_MAX, VERSION_MAX } from "../contract/versions.ts";

/**
 * Checks that one log can have all these machines.
 *
 * @throws QuorateError `BAD_OPTION` if a name or a version is invalid, or if two definitions
 * conflict.
 */
export function checkDefinitions(definitions: readonly MachineDefinition<Shape>[]): void {
  const names = new Set<string>();
  let lockKeeperCount = 0;
  let positionOwnerCount = 0;
  for (const { name, version, versionMin = version, versionFor, lockKeeper, positionOwner } of definitions) {
    if (name.length < 1 || name.length > MACHINE_NAME_LENGTH_MAX) {
      throw badDefinition(`the name "${name}" must have 1 to ${MACHINE_NAME_LENGTH_MAX} characters`);
    }
    if (name === SESSION_MACHINE) throw badDefinition(`the name "${name}" is reserved for sessions`);
    if (names.has(name)) throw badDefinition(`two machines are named "${name}"`);
    if (name.includes("@"))
      throw badDefinition(`the name "${name}" contains an "@", which separates a name from a version`);
    for (const each of [version, versionMin]) {
      if (!Number.isSafeInteger(each) || each < 1 || each > VERSION_MAX)
        throw badDefinition(`version ${each} of "${name}" is not an integer from 1 to ${VERSION_MAX}`);
    }
    if (versionMin > version) throw badDefinition(`"${name}" has a versionMin above its version`);
    if (versionMin < version && versionFor === undefined) {
      throw badDefinition(
        `"${name}" supports versions ${versionMin} to ${version}, and has no versionFor that says which of them a command needs`,
      );
    }
    names.add(name);
    if (lockKeeper !== undefined && ++lockKeeperCount > 1)
      throw badDefinition("two machines keep locks, and a log can have only one that does");
    if (positionOwner !== undefined && ++positionOwnerCount > 1)
      throw badDefinition("two machines say which keys the log owns, and a log can have only one that does");
  }
}

function badDefinition(what: string): QuorateError {
  return new QuorateError("BAD_OPTION", "not-applied", `Composing machines: ${what}.`);
}
