/** What the operating system gives a simulated process: its pid, its host name, and the ways to end itself. */
import { writeSync } from "node:fs";
import { constants } from "node:os";
import type { PlatformFunction } from "../../world/traps.ts";
import { describeEscape, findProcess, type Identity, outsideOfRun, refuse } from "./context.ts";
import { halt } from "./death.ts";
import { findFiles } from "./files/process-files.ts";
import type { Patch } from "./patches.ts";
import { realProcess } from "./real-process.ts";

/** Above the pids of Linux and macOS, so that a simulated pid never names a real process. */
export const PID_BASE = 5_000_000;
/** As in a shell, the exit code after a signal is its number plus this. */
const SIGNALLED = 128;

/** Returns the stand-ins by the names of their traps. */
export function identityStandIns(identity: Identity | undefined): Record<string, PlatformFunction> {
  const exit = (code?: number | string | null): never => {
    if (identity === undefined)
      refuse("ends the process", "Only clients and processes can exit: throw an error instead");
    identity.exit(Number(code ?? 0) & 0xff);
    return halt();
  };
  return {
    ...(identity && { "os.hostname": () => identity.hostname }),
    "process.exit"(code?: number | string | null) {
      findFiles()?.finishPendingCalls();
      return exit(code);
    },
    "process.abort": () => exit(SIGNALLED + constants.signals.SIGABRT),
    "process.kill"(pid: number, signal: NodeJS.Signals | number = "SIGTERM") {
      const isOwn = Number(pid) === process.pid;
      if (signal === 0)
        return isOwn || findProcess()?.files.volume.pids.has(Number(pid)) || outsideOfRun(() => process.kill(pid, 0));
      if (!isOwn) refuse("sends a signal to another process", "Send it a message instead");
      return exit(SIGNALLED + (typeof signal === "number" ? signal : constants.signals[signal]));
    },
  };
}

/** Returns the function that restores `process.pid`. */
export function replacePid(): () => void {
  const descriptor = Object.getOwnPropertyDescriptor(process, "pid")!;
  const { pid } = process;
  Reflect.defineProperty(process, "pid", { get: () => findProcess()?.identity?.pid ?? pid });
  return () => void Reflect.defineProperty(process, "pid", descriptor);
}

/** A `process.exit` that was stored before its trap has already shut Node down. At least the tests must not pass. */
export const realExitPatch: Patch = {
  target: realProcess,
  names: ["reallyExit"],
  handle({ context, values: [code], proceed }) {
    if (context.process === undefined) return proceed();
    writeSync(2, `simulate: ${describeEscape("ends the real process", "Import quorate/sim before other modules.")}\n`);
    return proceed([code || 1]);
  },
};
