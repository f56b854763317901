/**
 * Decides about each `new Worker()` before its thread begins. A run may start only the threads of module loaders, which
 * belong to the test, and those of pino's transports, which end with their process.
 */
import type { Writable } from "node:stream";
import { Worker } from "node:worker_threads";
import { findDistantCallSite } from "./call-site.ts";
import { atEndOfLife, type Context, contexts, outsideOfRun, refuse, USE_A_FAKE } from "./context.ts";
import { halt } from "./death.ts";
import { shadow } from "./patches.ts";
import { realProcess, realTimers } from "./real-process.ts";

export const STARTS_PROCESS = "starts a real process or thread";
/** The real time that a transport gets to write its last lines. */
const FLUSH_MS_MAX = 5_000;

/** The package thread-stream adds this field. */
interface TransportThread extends Worker {
  readonly stream?: { deref(): Writable | undefined };
}

/** Libraries have stored the class, but its `super()` looks up the parent class at each call. */
export function guardThreads(): void {
  const parent = new Proxy(Object.getPrototypeOf(Worker) as new () => object, {
    construct(target, values, newTarget) {
      const worker = Reflect.construct(target, values, newTarget) as Worker;
      const context = contexts.getStore();
      if (context?.process !== undefined) admit(worker, context);
      return worker;
    },
  });
  Object.setPrototypeOf(Worker, parent);
}

function admit(worker: Worker, context: Context): void {
  const { isTooling, libraries } = findDistantCallSite();
  const isTransport = libraries[0] === "thread-stream";
  if (isTooling && !isTransport) return;
  if (context.run.isOver) halt();
  if (!isTransport) refuse(STARTS_PROCESS, USE_A_FAKE);
  atEndOfLife(context, () => void context.run.endings.push(outsideOfRun(() => endTransport(worker))));
}

async function endTransport(worker: TransportThread): Promise<void> {
  const stream = worker.stream?.deref();
  if (worker.threadId === -1) return;
  const limit = realTimers.setTimeout(() => void worker.terminate(), stream === undefined ? 0 : FLUSH_MS_MAX);
  const exited = new Promise((resolve) => void worker.once("exit", resolve));
  if (stream !== undefined) {
    stream.on("error", (error) => realProcess.emitWarning(`simulate: a log transport has not ended well: ${error}`));
    stream.end();
    // A module of the test may keep the logger that its first caller has created.
    shadow(stream, "write", (line: string) => realProcess.stdout.write(line));
  }
  await exited;
  realTimers.clearTimeout(limit);
}
