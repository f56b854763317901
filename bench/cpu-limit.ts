import type { ChildProcess } from "node:child_process";
import { cpuMicros } from "./cpu-time.ts";

const CHECK_MS = 4;
/** A process may save up this much CPU time. Linux reports it in units of 10 ms. */
const SAVED_MS_MAX = 30;
const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

type Child = Pick<ChildProcess, "pid" | "kill">;

interface Account {
  readonly child: Child;
  usedMs: number;
  creditMs: number;
  isPaused: boolean;
  /** When it was last paused or resumed. */
  changedMs: number;
}

/** Gives each child process a share of a core, for all its threads together, by pausing it while it has used more. */
export class CpuLimit {
  readonly #accounts: readonly Account[];
  readonly #share: number;
  readonly #pauseMsMax: number;
  readonly #timer: NodeJS.Timeout;
  #checkedMs: number = performance.now();

  /** @param pauseMsMax - after so long a pause, a process runs for a moment, even if it has used more than its share. */
  constructor(children: readonly Child[], share: number, pauseMsMax: number = Infinity) {
    this.#accounts = children.map((child) => ({
      child,
      usedMs: cpuMsOf(child),
      creditMs: 0,
      isPaused: false,
      changedMs: 0,
    }));
    this.#share = share;
    this.#pauseMsMax = pauseMsMax;
    this.#timer = setInterval(() => this.#check(), CHECK_MS);
    // A paused child would not notice that its parent has ended.
    process.on("exit", this.#end);
    for (const signal of SIGNALS) process.on(signal, this.#endBySignal);
  }

  [Symbol.dispose](): void {
    this.#end();
  }

  #check(): void {
    const nowMs = performance.now();
    const earnedMs = (nowMs - this.#checkedMs) * this.#share;
    this.#checkedMs = nowMs;
    for (const account of this.#accounts) {
      const usedMs = account.isPaused ? account.usedMs : cpuMsOf(account.child);
      account.creditMs = Math.min(SAVED_MS_MAX, account.creditMs + earnedMs - (usedMs - account.usedMs));
      account.usedMs = usedMs;
      const isOverdue = account.isPaused && nowMs - account.changedMs >= this.#pauseMsMax;
      if (account.isPaused === account.creditMs < 0 && !isOverdue) continue;
      account.changedMs = nowMs;
      account.isPaused = !account.isPaused;
      account.child.kill(account.isPaused ? "SIGSTOP" : "SIGCONT");
    }
  }

  readonly #end = (): void => {
    clearInterval(this.#timer);
    process.off("exit", this.#end);
    for (const signal of SIGNALS) process.off(signal, this.#endBySignal);
    for (const { child } of this.#accounts) child.kill("SIGCONT");
  };

  readonly #endBySignal = (signal: NodeJS.Signals): void => {
    this.#end();
    process.kill(process.pid, signal);
  };
}

/** @throws Error if the process has ended, or the system has no `/proc`. */
export function cpuMsOf({ pid }: Child): number {
  const micros = cpuMicros(pid!);
  if (micros === null) throw new Error(`/proc has no process ${pid}: it has ended, or this system is not Linux`);
  return micros / 1_000;
}
