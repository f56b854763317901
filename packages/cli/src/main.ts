import { CommanderError } from "commander";

import { createProgram } from "./program.ts";

/** Exit code for an invalid command line. */
const EXIT_USAGE = 2;

/**
 * Whether this command line runs a program of the user, such as `quorate lock run NAME -- PROGRAM`.
 * The program's files must get the permissions that the user has chosen, so the umask must stay.
 */
function runsProgram([name, ...rest]: readonly string[]): boolean {
  return ["lock", "elect", "kv"].includes(name!) && rest.includes("--");
}

// The reader of the output may close it early, as `head` does. This is not an error.
process.stdout.on("error", (error: NodeJS.ErrnoException) => {
  if (error.code !== "EPIPE") throw error;
  process.exit(0);
});

async function main(): Promise<void> {
  try {
    const [, , name = ""] = process.argv;
    // Other users of this machine must not be able to read the files that `quorate` creates, such
    // as data folders and private keys.
    if (!runsProgram(process.argv.slice(2))) process.umask(0o077);
    const program = await createProgram(name === "--version" ? "version" : name);
    await program.parseAsync(name === "--version" ? [...process.argv.slice(0, 2), "version"] : process.argv);
  } catch (error) {
    if (error instanceof CommanderError) process.exitCode = error.exitCode === 0 ? 0 : EXIT_USAGE;
    else {
      const { printError } = await import("./output.ts");
      printError(error, process.argv.includes("--json"));
      process.exitCode = (error as { readonly code?: unknown }).code === "BAD_OPTION" ? EXIT_USAGE : 1;
    }
  }
}

void main();
