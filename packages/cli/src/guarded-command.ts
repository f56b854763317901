import { type ChildProcess, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { closeSync, openSync } from "node:fs";
import { constants } from "node:os";

import { QuorateError } from "@quorate/machine";

/**
 * Environment variable by which the guard finds all processes of a {@link GuardedCommand} on Linux.
 * It contains a random mark for each command, and the processes of the command inherit it. If a
 * guarded command starts another one, the variable of the inner command contains both marks.
 */
const MARKS_VARIABLE = "QUORATE_GUARD";
const EXIT_NOT_EXECUTABLE = 126;
const EXIT_NOT_FOUND = 127;

/**
 * Shell script of the guard. The guard is a separate process that Quorate starts for each command.
 * If Quorate dies, the guard kills the command.
 *
 * The guard reads lines from Quorate. The first line is the process id of the command. Each further
 * line is the name of a signal, or `end`. The guard sends the signal to every process of the
 * command. The line `end` stops the guard. If the input ends without `end`, Quorate has died.
 *
 * On Linux, the guard finds the processes of the command by the mark that they inherited. On other
 * systems, it looks for the command and its descendants. If one of these processes leads a process
 * group, all members of this group belong to the command, too.
 */
const GUARD_SCRIPT = `
trap '' HUP INT QUIT TERM TSTP
members() {
  if [ -r /proc/self/environ ]; then grep -ls -- "$mark" /proc/[0-9]*/environ | cut -d/ -f3
  else ps -A -o pid=,ppid=,pgid= | awk -v root="$pid" '
    { parent[$1] = $2; group[$1] = $3 }
    END {
      member[root] = 1
      do {
        more = 0
        for (p in parent) if (!(p in member) && ((parent[p] in member) || (group[p] in member))) { member[p] = 1; more = 1 }
      } while (more)
      for (p in member) if (p in parent) print p
    }'
  fi
}
finish() {
  rounds=0
  while found=$(members); [ -n "$found" ]; do
    kill -s KILL $found 2>/dev/null
    rounds=$((rounds + 1))
    [ $rounds -gt 20 ] && sleep 1
  done
  kill -s KILL -- "-$pid" 2>/dev/null
}
mark=$1
read -r pid && [ "$pid" != none ] || exit
while read -r order; do
  case $order in
    end) exit ;;
    KILL) finish; echo gone ;;
    *) found=$(members); [ -n "$found" ] && kill -s "$order" $found 2>/dev/null ;;
  esac
done
finish
`;

/**
 * A running command together with all processes that it starts, grandchildren included. They can be
 * signalled together. All of them are killed if this process dies, even by SIGKILL.
 *
 * At a terminal, the command shares the process group of this process. So the command can read from
 * the terminal, and signals from the keyboard (Ctrl-C, Ctrl-Z) reach it directly. Without a
 * terminal, the command gets its own session. If it shared the process group, a signal to the group
 * would reach it twice: directly, and forwarded by this process.
 */
export class GuardedCommand {
  /**
   * Exit code of the command: 128 + signal number if a signal ended it; 126 or 127 if it cannot be
   * started.
   */
  readonly exitCode: Promise<number>;
  readonly #guard: ChildProcess;

  private constructor(guard: ChildProcess, ended: Promise<number>) {
    this.#guard = guard;
    this.exitCode = ended;
  }

  /**
   * Starts a command.
   *
   * @throws QuorateError `BAD_OPTION` if the system has no `/bin/sh`.
   */
  static async start(
    [file, ...args]: readonly string[],
    env: Readonly<Record<string, string>>,
  ): Promise<GuardedCommand> {
    const mark = randomUUID();
    const guard = spawn("/bin/sh", ["-c", GUARD_SCRIPT, "quorate-guard", mark], {
      cwd: "/",
      detached: true,
      stdio: ["pipe", "pipe", "ignore"],
    });
    guard.stdin.on("error", () => undefined);
    await once(guard, "spawn").catch((error: unknown) => {
      const why = `cannot run a command under a lock: it needs /bin/sh (${(error as Error).message})`;
      throw new QuorateError("BAD_OPTION", "not-applied", why);
    });
    const outer = process.env[MARKS_VARIABLE];
    const marks = outer === undefined ? mark : `${outer},${mark}`;
    const command = spawn(file!, args, {
      stdio: "inherit",
      detached: !hasTerminal(),
      env: { ...process.env, ...env, [MARKS_VARIABLE]: marks },
    });
    guard.stdin.write(`${command.pid ?? "none"}\n`);
    return new GuardedCommand(guard, waitForExitCode(command, file!));
  }

  /** Sends a signal to every process of the command. */
  signal(signal: NodeJS.Signals): void {
    this.#guard.stdin!.write(`${signal.slice("SIG".length)}\n`);
  }

  /** Kills all remaining processes of the command. Resolves when none is left. */
  async kill(): Promise<void> {
    const allEnded = Promise.race([once(this.#guard.stdout!, "data"), once(this.#guard, "exit")]);
    this.signal("SIGKILL");
    await allEnded;
  }

  /** Stops the guard. Processes that the command left in the background keep running. */
  release(): void {
    this.#guard.stdin!.end("end\n");
  }
}

function waitForExitCode(command: ChildProcess, file: string): Promise<number> {
  return new Promise((resolve) => {
    command.on("error", (error: NodeJS.ErrnoException) => {
      process.stderr.write(`quorate: cannot run ${file}: ${error.message}\n`);
      resolve(error.code === "ENOENT" ? EXIT_NOT_FOUND : EXIT_NOT_EXECUTABLE);
    });
    command.on("exit", (code, signal) => resolve(code ?? 128 + constants.signals[signal!]));
  });
}

/** Returns whether this process has a controlling terminal. */
export function hasTerminal(): boolean {
  try {
    closeSync(openSync("/dev/tty", "r+"));
    return true;
  } catch {
    return false;
  }
}
