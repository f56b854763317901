import type { Command } from "commander";

const FLAG = /^-\D/;
/** The flags that release 0.1.0 read anywhere before `--`. Never add one: that would refuse lines that work. */
const OLD_FLAGS: ReadonlySet<string> = new Set(
  "--endpoints --exact --json --once-per --quiet --rev --timeout --tls --token-file --try --ttl".split(" "),
);

/**
 * If the arguments name a program of the user, as in `lock run NAME PROGRAM --flag`, returns them
 * with `--` before the program, so that it gets its own flags. Returns null for other commands.
 *
 * @throws CommanderError if release 0.1.0 gave the line another meaning.
 */
export function separateUserCommand(program: Command, args: readonly string[]): readonly string[] | null {
  let command = program;
  let operands = 0;
  const runsProgram = (): boolean => command.registeredArguments.at(-1)?.name() === "command";
  for (let index = 0; index < args.length && args[index] !== "--"; index++) {
    const word = args[index]!;
    const subcommand = command.commands.find((child) => child.name() === word);
    if (subcommand !== undefined) command = subcommand;
    else if (FLAG.test(word)) {
      if (command.options.some(({ long, short, required }) => required && [long, short].includes(word))) index++;
    } else if (runsProgram() && ++operands === command.registeredArguments.length) {
      const disputed = findDisputedWord(command, args.slice(index + 1));
      if (disputed !== undefined) command.error(explain(disputed, word));
      return args.toSpliced(index, 0, "--");
    }
  }
  return runsProgram() ? args : null;
}

/**
 * Returns the first of a program's arguments that release 0.1.0 took for itself. That release refused a line with a
 * flag that it did not know, so such a line has only one meaning.
 */
function findDisputedWord({ options }: Command, words: readonly string[]): string | undefined {
  const end = words.indexOf("--");
  const flags = (end < 0 ? words : words.slice(0, end)).filter((word) => FLAG.test(word));
  const wasTaken = (word: string): boolean =>
    ["-h", "--help"].includes(word) ||
    options.some(
      ({ long = "", required }) => OLD_FLAGS.has(long) && (word === long || (required && word.startsWith(`${long}=`))),
    );
  return flags.every(wasTaken) ? (flags[0] ?? words[end]) : undefined;
}

function explain(disputed: string, program: string): string {
  const [word, name] = [JSON.stringify(disputed), JSON.stringify(program)];
  return `error: ${word} may be meant for quorate or for ${name}, so nothing was run. Write the options of quorate first, then --, then the command with its own arguments`;
}
