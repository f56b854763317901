/**
 * Refuses what an unset shell variable leaves on a command line: an empty text if it was quoted, and otherwise a flag
 * that has taken the next flag as its value. An empty prefix would match everything, and an empty name a default.
 */
import type { EventEmitter } from "node:events";

import type { Argument, Command, Option } from "commander";

const MAY_BE_EMPTY: ReadonlySet<string> = new Set([
  "--was <value>",
  "--reason <text>",
  "--origins <list>",
  "--after <key>",
  // Scripts for setting up a cluster pass these two an empty prefix on purpose, for all keys.
  "--read <prefix>",
  "--write <prefix>",
]);

/** Without these options, a node may serve everybody. So an empty variable or a null does not count as "not set". */
export const GUARDS: readonly string[] = ["tokens", "tls", "config"];

/** Whether an empty text is a valid value of an option. */
export function mayBeEmpty(option: Option): boolean {
  return MAY_BE_EMPTY.has(option.flags);
}

/** Makes a command refuse such values before its action runs. */
export function refuseMissingValues(command: Command): void {
  for (const option of command.options) {
    // Before the parser of the option, whose error would not name the cause.
    (command as Command & EventEmitter).prependListener(`option:${option.name()}`, (text: unknown) => {
      if (text === "" && !mayBeEmpty(option))
        command.error(`error: ${option.long} is empty. ${adviceOn(option, command)}`);
      if (command.options.some(({ long }) => long === text) && !option.flags.endsWith("<value>"))
        command.error(`error: ${option.long} has no value, because ${String(text)} is another option`);
    });
  }
  const declared = command.registeredArguments;
  if (declared.length === 0) return;
  command.hook("preAction", () => {
    for (const [place, text] of command.args.entries()) {
      const argument = declared[place] ?? declared.at(-1)!;
      const isData = argument.name() === "value" || (argument.name() === "command" && place >= declared.length);
      if (text === "" && !isData)
        command.error(`error: <${argument.name()}> is empty. ${adviceOnArgument(argument, command)}`);
    }
  });
}

function adviceOn(option: Option, command: Command): string {
  if (option.long === "--migration") return "For records that are older than all migrations, write --no-migration";
  if (option.flags.endsWith("<prefix>") && hasFlagForAll(command)) return `For all names, write --all ${option.name()}`;
  return option.mandatory ? "Give it a value" : "Give it a value, or leave it out";
}

function adviceOnArgument(argument: Argument, command: Command): string {
  if (["key", "prefix"].includes(argument.name()) && hasFlagForAll(command))
    return "For all keys, write --all in its place";
  return argument.required ? "Give it a value" : "Give it a value, or leave it out";
}

function hasFlagForAll(command: Command): boolean {
  return command.options.some(({ long }) => long === "--all");
}
