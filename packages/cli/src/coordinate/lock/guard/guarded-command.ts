import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, openSync } from "node:fs";
import { constants } from "node:os";

import { QuorateError } from "@quorate/base";

import { packageFile } from "@quorate/server/package-file";
import { printMessage } from "../../../shared/output.ts";
import { type GuardOrder, machineTimeMs } from "./guard.ts";
import { createMark, markChildren } from "./marks.ts";
import { ProcessFamily } from "./process-family.ts";
import { listProcesses } from "./process-table.ts";

const EXIT_NOT_EXECUTABLE = 126;
const EXIT_NOT_FOUND = 127;

/** The guard learns of a longer lease this late, at most. */
const ORDER_INTERVAL_MS = 250;
/** Looking for new processes of the command takes at most this share of a core. */
const FOLLOW_SHARE = 0.01;

/** @throws QuorateError `BAD_OPTION` on Windows, which has neither signals nor process groups. */
export function checkCanGuard(): void {
  if (process.platform !== "win32") return;
  const message = "cannot run a command under a lock on Windows. Use WSL 2, or lock.withLock in a program";
  throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
}

/**
 * A running command together with all processes that it starts. They can be signalled together.
 * All of them are killed if this process dies, even by SIGKILL, or hangs beyond the lease.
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
  readonly #leaseMs: () => number;
  #family: ProcessFamily;
  #guard: ChildProcess;
  #deadlineMs: number;
  #hasMissedDeadline = false;
  #followAtMs = 0;
  #timer: NodeJS.Timeout | undefined;

  /** @param leaseMs - returns for how long the command may still run. */
  constructor([file, ...args]: readonly string[], env: Readonly<Record<string, string>>, leaseMs: () => number) {
    const guard = spawnGuard();
    if (guard.pid === undefined) {
      const message = "the command was not started, because the system refuses another process for its guard";
      throw new QuorateError("OVERLOADED", message, { outcome: "not-applied" });
    }
    const family = { mark: createMark(), spared: [process.pid, guard.pid], members: {}, groups: [] };
    const marks = markChildren(family.mark);
    this.#guard = guard;
    this.#leaseMs = leaseMs;
    this.#deadlineMs = machineTimeMs() + leaseMs();
    this.#family = new ProcessFamily(family, printMessage);
    // If this process dies right after `spawn`, the guard finds the command by the mark.
    this.#sendOrder();
    const command = spawn(file!, args, {
      stdio: "inherit",
      detached: !sharesTerminal(),
      env: { ...process.env, ...env, ...marks },
    });
    this.exitCode = waitForExitCode(command, file!);
    if (command.pid === undefined) return;
    this.#family = new ProcessFamily({ ...family, members: { [command.pid]: null } }, printMessage);
    this.#sendOrder();
    this.#tick();
  }

  /** Whether the lease ran out, so that the guard may have killed the command. */
  get isOverdue(): boolean {
    return this.#hasMissedDeadline || machineTimeMs() >= this.#deadlineMs;
  }

  /** Sends a signal to every process of the command. */
  signal(signal: NodeJS.Signals): void {
    this.#family.signal(signal);
    this.#sendOrder();
  }

  /** Kills all remaining processes of the command. Resolves when none is left. */
  kill(): Promise<void> {
    return this.#family.kill();
  }

  /** Stops the guard. Processes that the command left in the background keep running. */
  release(): void {
    clearTimeout(this.#timer);
    this.#guard.kill("SIGKILL");
  }

  #tick(): void {
    const nowMs = machineTimeMs();
    if (nowMs >= this.#followAtMs) {
      const before = process.cpuUsage();
      this.#family.follow();
      const { user, system } = process.cpuUsage(before);
      this.#followAtMs = nowMs + (user + system) / 1_000 / FOLLOW_SHARE;
    }
    const guardEnd = this.#guard.signalCode ?? this.#guard.exitCode;
    if (guardEnd !== null && !this.isOverdue) this.#replaceGuard(guardEnd);
    else this.#sendOrder();
    if (this.#hasMissedDeadline) return void this.kill();
    const pauseMs = Math.min(ORDER_INTERVAL_MS, (this.#deadlineMs - machineTimeMs()) / 4);
    this.#timer = setTimeout(() => this.#tick(), Math.max(1, pauseMs));
  }

  #replaceGuard(end: string | number): void {
    this.#guard = spawnGuard();
    const spared = [process.pid, this.#guard.pid ?? 0];
    this.#family = new ProcessFamily({ ...this.#family.known, spared }, printMessage);
    this.#sendOrder();
    printMessage(`the guard of the command ended (${end}), and was replaced`);
  }

  #sendOrder(): void {
    // A step of the wall clock shortens the lease only until the cluster confirms it again.
    const deadlineMs = Math.max(this.#deadlineMs, machineTimeMs() + this.#leaseMs());
    const order: GuardOrder = { family: this.#family.known, deadlineMs };
    this.#guard.stdin?.write(`${JSON.stringify(order)}\n`);
    this.#hasMissedDeadline = this.isOverdue;
    this.#deadlineMs = deadlineMs;
  }
}

function spawnGuard(): ChildProcess {
  // The user's preloaded modules and inspector are not meant for the guard.
  const { NODE_OPTIONS: _, ...env } = process.env;
  const guard = spawn(process.execPath, [packageFile("bin/quorate.js"), "--guard"], {
    cwd: "/",
    detached: true,
    env,
    stdio: ["pipe", "ignore", "ignore"],
  });
  // Both errors mean that the guard has ended, which the next tick notices.
  guard.on("error", () => undefined);
  guard.stdin?.on("error", () => undefined);
  return guard;
}

function waitForExitCode(command: ChildProcess, file: string): Promise<number> {
  return new Promise((resolve) => {
    command.on("error", (error: NodeJS.ErrnoException) => {
      printMessage(`cannot run ${file}: ${error.message}`);
      resolve(error.code === "ENOENT" ? EXIT_NOT_FOUND : EXIT_NOT_EXECUTABLE);
    });
    command.on("exit", (code, signal) => resolve(code ?? 128 + constants.signals[signal!]));
  });
}

/**
 * Returns whether the command stays in this process's group, to use its terminal. Without a list of
 * processes it cannot, because only a group of its own would then reach its descendants.
 */
export function sharesTerminal(): boolean {
  try {
    closeSync(openSync("/dev/tty", "r+"));
    listProcesses();
    return true;
  } catch {
    return false;
  }
}
