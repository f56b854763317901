import { Argument, type Command } from "commander";

import { allCommands, pathOf } from "../shared/command-tree.ts";

const HELP = `
bash: eval "$(quorate completion bash)"
zsh:  eval "$(quorate completion zsh)"
fish: quorate completion fish | source`;

/**
 * Adds the command `quorate completion`, which prints the completion script for a shell. The script
 * is made from the program that `createProgram` returns, which must have all commands.
 */
export function addCompletion(program: Command, createProgram: () => Promise<Command>): void {
  program
    .command("completion")
    .addArgument(new Argument("<shell>").choices(["bash", "zsh", "fish"]))
    .addHelpText("after", HELP)
    .action(
      async (shell: "bash" | "zsh" | "fish") =>
        void process.stdout.write(`${completionScript(await createProgram(), shell)}\n`),
    );
}

/**
 * Returns a script that completes subcommands and long options. For other arguments, the shell
 * offers file names.
 */
function completionScript(program: Command, shell: "bash" | "zsh" | "fish"): string {
  const commands = allCommands(program).map((command) => ({
    path: pathOf(command),
    summary: command.description(),
    words: [...command.commands.map((child) => child.name()), ...command.options.map(({ long }) => long!), "--help"],
  }));
  if (shell === "fish") {
    return commands
      .map(({ path, words }) => `complete -c quorate -n '__fish_quorate_at "${path}"' -a '${words.join(" ")}'`)
      .toSpliced(0, 0, FISH_FUNCTION)
      .join("\n");
  }
  const cases = commands.map(({ path, words }) => `    "${path}") offers="${words.join(" ")}" ;;`).join("\n");
  // In zsh, the variables `path` and `words` are taken.
  const setOffers = (wordsBeforeCursor: string): string => `  local word typed=quorate offers=
  for word in ${wordsBeforeCursor}; do
    case "$word" in -*) break ;; *) typed="$typed $word" ;; esac
  done
  case "$typed" in
${cases}
  esac`;
  if (shell === "zsh")
    return `(( $+functions[compdef] )) || { autoload -Uz compinit && compinit -i }
_quorate() {
${setOffers('"${(@)words[2,CURRENT-1]}"')}
  compadd -- \${=offers} || _files
}
compdef _quorate quorate`;
  return `_quorate() {
${setOffers('"${COMP_WORDS[@]:1:COMP_CWORD-1}"')}
  COMPREPLY=($(compgen -W "$offers" -- "\${COMP_WORDS[COMP_CWORD]}"))
}
complete -o default -F _quorate quorate`;
}

/**
 * A fish function that tests whether the words before the cursor, up to the first option, are the
 * given command.
 */
const FISH_FUNCTION = `function __fish_quorate_at
  set -l path
  for word in (commandline -opc)
    string match -q -- '-*' $word; and break
    set -a path (basename $word)
  end
  test "$path" = "$argv[1]"
end`;
