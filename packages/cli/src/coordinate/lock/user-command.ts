import type { Command } from "commander";

const FLAG = /^-\D/;
/**
 * After the program, these flags may be meant for either side. Passed on, `./job --once-per 24h` would silently run
 * each time. Never add one: that would refuse lines that work.
 */
const DISPUTED_FLAGS: ReadonlySet<string> = new Set(
  "--endpoints --exact --json --once-per --quiet --rev --timeout --tls --token-file --try --ttl".split(" "),
);

/**
 * If the arguments name a program of the user, as in `lock run NAME PROGRAM --flag`, returns them
 * with `--` before the program, so that it gets its own flags. Returns null for other commands.
 *
 * @throws CommanderError if an argument of the program may be meant for quorate.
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
 * Returns the first of a program's arguments that may be meant for quorate. A flag that only the program can
 * know shows that all of them are the program's.
 */
function findDisputedWord({ options }: Command, words: readonly string[]): string | undefined {
  const end = words.indexOf("--");
  const flags = (end < 0 ? words : words.slice(0, end)).filter((word) => FLAG.test(word));
  const mayBeOurs = (word: string): boolean =>
    ["-h", "--help"].includes(word) ||
    options.some(
      ({ long = "", required }) =>
        DISPUTED_FLAGS.has(long) && (word === long || (required && word.startsWith(`${long}=`))),
    );
  return flags.every(mayBeOurs) ? (flags[0] ?? words[end]) : undefined;
}

function explain(disputed: string, program: string): string {
  const [word, name] = [JSON.stringify(disputed), JSON.stringify(program)];
  return `error: ${word} may be meant for quorate or for ${name}, so nothing was run. Write the options of quorate first, then --, then the command with its own arguments`;
}
