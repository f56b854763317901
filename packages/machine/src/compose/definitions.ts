import { argument, QuorateError } from "@quorate/base";
import { findMisspeltMember } from "../contract/members.ts";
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
  for (const definition of definitions) checkMembers(definition);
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

function checkMembers(definition: MachineDefinition<Shape>): void {
  const { anything, callback, fields, flag, optional, text } = argument;
  const rules: Record<keyof MachineDefinition<Shape>, argument.ArgumentRule> = {
    name: text(),
    version: anything,
    versionMin: anything,
    versionFor: optional(callback),
    logVersionFor: optional(callback),
    ignoresFullMemory: optional(flag),
    codecs: fields({}),
    limits: optional(fields({})),
    create: callback,
    restore: callback,
    lockKeeper: optional(callback),
    positions: optional(fields({})),
    sharding: optional(fields({})),
    positionOwner: optional(callback),
  };
  const subject = typeof definition.name === "string" ? `the machine "${definition.name}"` : "a machine";
  const misspelt = findMisspeltMember(definition, Object.keys(rules));
  if (misspelt !== "") throw badDefinition(`${subject} ${misspelt}`);
  const expected = fields(rules)(definition);
  if (expected !== "") throw badDefinition(`${subject} must be ${expected}. Pass a reducer to fromReducer first`);
}

function badDefinition(what: string): QuorateError {
  return new QuorateError("BAD_OPTION", `Composing machines: ${what}.`, { outcome: "not-applied" });
}
