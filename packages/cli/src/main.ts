import { CommanderError } from "commander";

import { createProgram } from "./program.ts";
import { separateUserCommand } from "./coordinate/lock/user-command.ts";

/** Exit code for an invalid command line. */
const EXIT_USAGE = 2;

// The reader of the output may close it early, as `head` does. This is not an error.
process.stdout.on("error", (error: NodeJS.ErrnoException) => {
  if (error.code !== "EPIPE") throw error;
  process.exit(0);
});

async function main(): Promise<void> {
  let args: readonly string[] =
    process.argv[2] === "--version" ? ["version", ...process.argv.slice(3)] : process.argv.slice(2);
  if (args[0] === "--guard") return (await import("./coordinate/lock/guard/guard.ts")).runGuard();
  try {
    const program = await createProgram(args[0] ?? "");
    const withUserCommand = separateUserCommand(program, args);
    // Other users must not be able to read the files that `quorate` creates, such as data folders
    // and private keys. A program of the user gets the user's umask.
    if (withUserCommand !== null) args = withUserCommand;
    else if (args[0] !== "simulate") process.umask(0o077);
    await program.parseAsync(args, { from: "user" });
  } catch (error) {
    if (error instanceof CommanderError) process.exitCode = error.exitCode === 0 ? 0 : EXIT_USAGE;
    else {
      const { printError } = await import("./shared/output.ts");
      printError(error, args.find((word) => word === "--json" || word === "--") === "--json");
      process.exitCode = (error as { readonly code?: unknown }).code === "BAD_OPTION" ? EXIT_USAGE : 1;
    }
  }
}

void main();
