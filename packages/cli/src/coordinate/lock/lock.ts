import { type Command, InvalidArgumentError, Option } from "commander";

import { PERIOD_MS_MIN } from "@quorate/sdk";
import { addLeaseCommands } from "./lease-commands.ts";
import { showForcedReleases, showLocks } from "./lock-list.ts";
import { withModeOptions } from "./lock-mode.ts";
import type { RaiseOptions } from "./lock-raise.ts";
import { type LockRunOptions, runUnderLock, runWhileLeader } from "./lock-run.ts";
import { type CommonOptions, durationWithUnitBelow, parseDurationMs, wholeNumber } from "../../shared/options.ts";

function parsePeriodMs(text: string): number {
  const ms = parseDurationMs(text);
  if (ms < PERIOD_MS_MIN) throw new InvalidArgumentError("not a period of at least one minute, such as 1h or 24h");
  return ms;
}

const RUN_HELP = `
Write the options of quorate first, then --, then the command. Without --, a line is refused if the words after
the command could be meant for quorate, as in: lock run nightly ./job --once-per 24h

If the lock is lost, or quorate dies or hangs, the command is killed with its descendants and their process
groups. On Linux, this includes daemons that it has started. Work that it hands to another service, as
"docker run" and "ssh" do, goes on: protect that by the fencing token.

The exit code is that of the command, or:
  69   no cluster can be reached
  75   the lock is busy (with --try immediately, otherwise after --timeout)
  76   the lock was lost or --hold-max was over, and the command was stopped
  126  the command cannot be started
  127  the command does not exist

With --once-per 24h, the command runs successfully only once a day, on one of your machines. Start it by
cron on all of them. If it fails, or if its machine dies, the next machine runs it. While another machine
runs it, quorate waits, unless you set --timeout or --try. If that run succeeds, quorate exits with 0.
A run may begin up to a tenth of the period early, so that cron can start the command at the same time each
day. That does not make later runs due any earlier.`;

const LIST_HELP = `
"left" is how long the holder or waiter stays if it sends nothing more. "deadline" is when the cluster ends a lease,
or a lock with --hold-max, whose holder stops somewhat earlier. A lease has no session, and no listing shows its id.`;

const RAISE_HELP = `
A cluster that was made anew, without a backup, begins with low fencing tokens. Resources that have seen the old
cluster's tokens then refuse every holder. Run this command before new clients connect. Running clients refuse such a
cluster until then. It covers locks, elections and actors, never lowers a token, and is safe to repeat. It cannot be undone.

Without --above, tokens continue from the present time in microseconds, as after a restore. That exceeds the tokens
of every earlier cluster, unless one got its tokens from a clock that was ahead, or from a higher --above.`;

/** The log accepts a jump to at most 2^52, which leaves half of the safe integers for later steps. */
const RAISED_TOKEN_MAX = 2 ** 52 - 1;

/** Adds the commands of `quorate lock`. */
export function addLock(program: Command, withCommon: (command: Command) => Command): void {
  const group = program.command("lock");

  // Two holders at a time could both find that the job of `--once-per` is due.
  withModeOptions(withRunOptions(withCommon(group.command("run"))), ["oncePer"])
    .description("run a command under a lock; the variable QUORATE_FENCING_TOKEN has the fencing token")
    .option("--try", "do not wait; exit with 75 if the lock is busy", false)
    .option(
      "--once-per <period>",
      "run only once in this period on all machines together, for example 24h",
      parsePeriodMs,
    )
    .addHelpText("after", RUN_HELP)
    .action(async (name: string, command: string[], options: LockRunOptions) => {
      process.exitCode = await runUnderLock(name, command, options);
    });

  addLeaseCommands(group, withCommon);

  withCommon(group.command("list").description("show locks with their holders and waiters"))
    .argument("[prefix]", "only locks whose names begin with this; a token needs rights only to these")
    .addHelpText("after", LIST_HELP)
    .action((prefix: string | undefined, options: CommonOptions) => showLocks(prefix ?? "", options));

  withCommon(group.command("audit").description("show the last 256 forced releases, oldest first; needs admin rights"))
    .argument("[prefix]", "only those of locks whose names begin with this")
    .action((prefix: string | undefined, options: CommonOptions) => showForcedReleases(prefix ?? "", options));

  withCommon(group.command("raise-tokens"))
    .description("make all further fencing tokens exceed those of an earlier cluster; needs admin rights")
    .option("--above <token>", "the highest fencing token that a resource has seen", wholeNumber(1, RAISED_TOKEN_MAX))
    .addHelpText("after", RAISE_HELP)
    // It needs the code of a node, which would slow the start of every `lock run`.
    .action(async (options: RaiseOptions) => (await import("./lock-raise.ts")).raiseTokens(options));
}

const ELECT_HELP = `
Start this on every machine. One machine is elected and runs the command. If that machine dies or hangs,
another one is elected. If a machine is no longer elected, it stops its command and waits for the next
election.`;

/** Adds the command `quorate elect`. */
export function addElect(program: Command, withCommon: (command: Command) => Command): void {
  withRunOptions(withCommon(program.command("elect")))
    .addHelpText("after", ELECT_HELP)
    .action(async (name: string, command: string[], options: LockRunOptions) => {
      process.exitCode = await runWhileLeader(name, command, options);
    });
}

function withRunOptions(command: Command): Command {
  return command
    .argument("<name>")
    .argument("<command...>")
    .addOption(
      new Option("--ttl <duration>", "if this machine dies, release the lock after this time")
        .argParser(durationWithUnitBelow(1_000))
        .default(10_000, "10s"),
    )
    .option(
      "--hold-max <duration>",
      "stop the command after this time: SIGTERM, and a third of --ttl later SIGKILL (default: no limit)",
      durationWithUnitBelow(10_000),
    )
    .option("--quiet", "if the command does not run, print nothing unless there is an error", false)
    .passThroughOptions(false);
}
