import { isSchema, refuseAsync } from "@quorate/base";
import type { GivenReducer } from "./named-handlers.ts";

/** The other members of a client. With `then` or `toJSON`, `await` or `JSON.stringify` would send a command. */
const RESERVED: readonly string[] = ["call", "read", "watch", "key", "location", "then", "toJSON"];

/** Returns what is wrong with the named commands and queries of a reducer; an empty text if nothing is. */
export function findHandlerFlaw(given: GivenReducer): string {
  const { commands = {}, queries = {}, input = {} } = given;
  if (given.apply === undefined) {
    if (given.commands === undefined) return `it needs "commands" or "apply"`;
    if (given.checkCommand !== undefined) return `"checkCommand" checks only the commands of "apply". Use "input"`;
    if (given.versionFor !== undefined) return `"versionFor" covers only the commands of "apply". Use "commandsSince"`;
  }
  for (const [name, handler] of [...Object.entries(commands), ...Object.entries(queries)]) {
    if (typeof handler !== "function") return `"${name}" must be a function. A schema belongs into "input"`;
    if (RESERVED.includes(name) || name in Object.prototype)
      return `a client has its own "${name}". Choose another name`;
    if (Object.hasOwn(commands, name) && Object.hasOwn(queries, name)) return `"${name}" is a command and a query`;
  }
  refuseAsync(given.name, commands, Object.keys(commands));
  refuseAsync(given.name, queries, Object.keys(queries));
  for (const [name, schema] of Object.entries(input)) {
    if (!Object.hasOwn(commands, name) && !Object.hasOwn(queries, name))
      return `"input" has "${name}", which is not a command or query`;
    if (!isSchema(schema)) return `the input of "${name}" must be a Standard Schema`;
  }
  return findSinceFlaw(given);
}

/** A release that supports several versions must name the first of each command, or its replicas and older ones diverge. */
function findSinceFlaw({
  version,
  versionMin = version,
  apply,
  versionFor,
  commands,
  commandsSince,
}: GivenReducer): string {
  const hasOlder = versionMin < version;
  if (hasOlder && commands !== undefined && apply !== undefined && versionFor === undefined)
    return `it supports versions ${versionMin} to ${version}, so "apply" needs "versionFor"`;
  const [names, since] = [Object.keys(commands ?? {}), commandsSince ?? {}];
  for (const [name, first] of Object.entries(since)) {
    if (!names.includes(name)) return `"commandsSince" has "${name}", which is not a command`;
    if (!Number.isSafeInteger(first) || first < 1 || first > version)
      return `"commandsSince.${name}" is ${first}. Set it to an integer from 1 to ${version}`;
  }
  const missing = hasOlder ? names.find((name) => !Object.hasOwn(since, name)) : undefined;
  if (missing === undefined) return "";
  return `it supports versions ${versionMin} to ${version}, and does not say which of them have the command "${missing}". Give each command its first version: commandsSince: { ${missing}: 1 }`;
}
