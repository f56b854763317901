import type { Command } from "commander";

/**
 * If the arguments name a program of the user, as in `lock run NAME PROGRAM --flag`, returns them
 * with `--` before the program, so that it gets its own flags. Returns null for other commands.
 */
export function separateUserCommand(program: Command, args: readonly string[]): readonly string[] | null {
  let command = program;
  let operands = 0;
  const runsProgram = (): boolean => command.registeredArguments.at(-1)?.name() === "command";
  for (let index = 0; index < args.length && args[index] !== "--"; index++) {
    const word = args[index]!;
    const subcommand = command.commands.find((child) => child.name() === word);
    if (subcommand !== undefined) command = subcommand;
    else if (/^-\D/.test(word)) {
      if (command.options.some(({ long, short, required }) => required && [long, short].includes(word))) index++;
    } else if (runsProgram() && ++operands === command.registeredArguments.length)
      return args.toSpliced(index, 0, "--");
  }
  return runsProgram() ? args : null;
}
