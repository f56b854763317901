/** What a simulation uses of the real process. */
import timers from "node:timers";
import { runInThisContext } from "node:vm";

/** Jest gives each test file a copy of `process`, on which Node emits nothing. */
export const realProcess = runInThisContext("process") as NodeJS.Process;

/** Taken before traps or fake timers replace them. */
export const realTimers: Pick<typeof timers, "setTimeout" | "clearTimeout" | "setImmediate" | "clearImmediate"> = {
  ...timers,
};

let serverCpuSeconds = 0;

/** That of this process, and of the database servers of its runs. */
export function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6 + serverCpuSeconds;
}

export function addServerCpu(seconds: number): void {
  serverCpuSeconds += seconds;
}

export function printToStderr(text: string): void {
  console.error(text);
}

/** Returns undefined where the platform offers no bindings. Asynchronous I/O then still fails the run, but only after it began. */
export function findBinding(name: string): Record<string, unknown> | undefined {
  if (Reflect.has(realProcess, "permission") || realProcess.versions["bun"] !== undefined) return undefined;
  return (realProcess as { binding?(name: string): Record<string, unknown> }).binding?.(name);
}
