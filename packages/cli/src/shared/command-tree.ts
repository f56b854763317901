import type { Command } from "commander";

/** Returns a command and all of its subcommands, at every depth. */
export function allCommands(command: Command): Command[] {
  return [command, ...command.commands.flatMap((child) => allCommands(child))];
}

/** Returns the full name of a command, for instance `quorate kv put`. */
export function pathOf(command: Command): string {
  return command.parent === null ? command.name() : `${pathOf(command.parent)} ${command.name()}`;
}
