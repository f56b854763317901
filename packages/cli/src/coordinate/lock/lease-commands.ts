/** Defines the command lines of `quorate lock acquire`, `extend`, `release` and `validate`. */
import { type Command, InvalidArgumentError, Option } from "commander";

import { QuorateError, showDuration } from "@quorate/base";
import {
  DELAY_MS_DEFAULT,
  DELAY_MS_MAX,
  DESCRIBED_VALUE_BYTES_MAX,
  LEASE_TTL_MS_MAX,
  LEASE_TTL_MS_MIN,
} from "@quorate/lock";

import { acquireLease, type LeaseAcquireOptions } from "./lease-acquire.ts";
import {
  extendLease,
  ID_VARIABLE,
  type LeaseExtendOptions,
  type LeaseIdOptions,
  lineWithId,
  releaseLease,
  validateToken,
} from "./lease-use.ts";
import { type ForceOptions, forceRelease } from "./lock-force.ts";
import { withModeOptions } from "./lock-mode.ts";
import { type CommonOptions, durationWithUnitBelow, wholeNumber } from "../../shared/options.ts";

const ACQUIRE_HELP = `
It prints a line for the shell, which exports QUORATE_FENCING_TOKEN, and sets ${ID_VARIABLE} for this script alone:
  ${ID_VARIABLE}=$(quorate lock acquire deploy --ttl 10m) || exit
  eval "$${ID_VARIABLE}"
  trap '${lineWithId("release")}' EXIT
With --json, it prints id, token, names and validMs: for how long you may rely on the locks, counted from the start of
the command. Nothing stops your work when the lease ends. If one command does all the work, prefer: quorate lock run

After Ctrl-C, or if the id cannot be printed, quorate releases the lease. With --request-id it does not: repeat the
command, with the same --owner and token, to get the same lease. Draw a new request id for each lease, and never share
one between workers, because both would hold the lock.

The exit code is 0 if you have the lease, or:
  69   no cluster can be reached
  75   a lock is busy (with --try immediately, otherwise after --timeout; --timeout 0 waits without a limit)
  76   the lease was revoked, or the request with this --request-id has ended`;

const EXTEND_HELP = `
It never shortens a lease, and keeps the fencing token. The exit code is 0 if the lease is extended, or:
  69   no cluster can be reached
  76   the lease has ended or was revoked: stop your work`;

const RELEASE_HELP = `
Without a name, it releases the lease with this id. The exit code is then 0, or:
  69   no cluster can be reached
  76   the lease had ended already, so somebody else may have had the lock during your work

With a name and --force, it takes the lock from its holders. A lease runs to its end, unless you add --now.
The exit code is 1 if nobody holds the lock.`;

const VALIDATE_HELP = `
The holder may lose the lock right after the answer. The exit code is 0 if the lock is held with this token, or:
  69   no cluster can be reached
  76   it is not`;

const ID_HELP = "id of the lease; - reads it from standard input, which ps does not show";

const parseTtlMs = durationBetween(LEASE_TTL_MS_MIN, LEASE_TTL_MS_MAX);
const parseToken = wholeNumber(1, Number.MAX_SAFE_INTEGER);

interface ReleaseOptions extends LeaseIdOptions, ForceOptions {
  readonly force: boolean;
}

export function addLeaseCommands(group: Command, withCommon: (command: Command) => Command): void {
  addAcquire(withCommon(group.command("acquire")));
  addExtend(withCommon(group.command("extend")));
  addRelease(withCommon(group.command("release")));
  withCommon(group.command("validate").description("check whether a lock is held with a fencing token"))
    .argument("<name>")
    .argument("<token>", "the fencing token", parseToken)
    .addHelpText("after", VALIDATE_HELP)
    .action(async (name: string, token: number, options: CommonOptions) => {
      process.exitCode = await validateToken(name, token, options);
    });
}

function addAcquire(command: Command): void {
  command
    .description("take locks as a lease, which outlives this command; you get all of them or none")
    .argument("<name...>")
    .requiredOption("--ttl <duration>", "the lease ends after this time, unless you extend it", parseTtlMs)
    .option("--try", "do not wait; exit with 75 if a lock is busy", false);
  withModeOptions(command)
    .addOption(
      new Option("--delay <duration>", "if the lease expires, keep the locks closed for this time")
        .argParser(durationBetween(0, DELAY_MS_MAX))
        .default(DELAY_MS_DEFAULT, "1s"),
    )
    .option("--owner <text>", "the holder that quorate lock list shows (default: host:pid)", parseOwner)
    .option(
      "--request-id <uuid>",
      "a new random UUID, with which a repetition gets the same lease; - reads standard input",
    )
    .option("--quiet", "print no message if a lock is busy", false)
    .addHelpText("after", ACQUIRE_HELP)
    .action(async (names: string[], options: LeaseAcquireOptions) => {
      process.exitCode = await acquireLease(names, options);
    });
}

function addExtend(command: Command): void {
  command
    .description("let a lease last longer")
    .option("--id <id>", ID_HELP)
    .option("--ttl <duration>", "it then lasts at least this long from now (default: its first --ttl)", parseTtlMs)
    .addHelpText("after", EXTEND_HELP)
    // Commander's own refusal would quote the argument, which may be the id.
    .allowExcessArguments()
    .hook("preAction", () => {
      if (command.args.length > 0)
        command.error(`error: too many arguments. To name a lease, write: ${lineWithId("extend")}`);
    })
    .action(async (options: LeaseExtendOptions) => {
      process.exitCode = await extendLease(options);
    });
}

function addRelease(command: Command): void {
  command
    .description("release your lease, or with --force take a lock away from its holder")
    .argument("[name]", "with --force: the lock")
    .addOption(new Option("--id <id>", ID_HELP).conflicts(["force", "token", "now", "reason"]))
    .option("--force", "required with a name, because the holder has not agreed", false)
    .option(
      "--token <token>",
      "take the lock only from the holder with this fencing token (default: from all holders)",
      parseToken,
    )
    .option("--now", "do not wait until the holder has stopped; for a while, two clients may hold the lock", false)
    .option("--reason <text>", "why you do this; quorate lock audit shows it", "quorate lock release")
    .addHelpText("after", RELEASE_HELP)
    .action(async (name: string | undefined, options: ReleaseOptions) => {
      const flag = ["force", "token", "now", "reason"].find((key) => command.getOptionValueSource(key) === "cli");
      // No message quotes `name`, which may be an id.
      if (name === undefined && flag !== undefined)
        refuse(`--${flag} needs the name of a lock: quorate lock release NAME --force`);
      if (name !== undefined && options.id !== undefined)
        refuse("the id names the locks of a lease, so leave out the name");
      if (name !== undefined && !options.force)
        refuse(
          `a name needs --force, which takes the lock from its holder. To release your lease, write: ${lineWithId("release")}`,
        );
      process.exitCode = await (name === undefined ? releaseLease(options) : forceRelease(name, options));
    });
}

function refuse(message: string): never {
  throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
}

function durationBetween(minMs: number, maxMs: number): (text: string) => number {
  // Other tools count a lease in seconds, and one that ends too early breaks mutual exclusion.
  const parse = durationWithUnitBelow(Infinity);
  return (text) => {
    const ms = parse(text);
    if (Number.isInteger(ms) && ms >= minMs && ms <= maxMs) return ms;
    throw new InvalidArgumentError(`not a duration from ${minMs} ms to ${showDuration(maxMs)}`);
  };
}

function parseOwner(text: string): string {
  if (Buffer.byteLength(text) <= DESCRIBED_VALUE_BYTES_MAX) return text;
  throw new InvalidArgumentError(`it has more than ${DESCRIBED_VALUE_BYTES_MAX} bytes`);
}
