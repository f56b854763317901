/** Gives uncaught errors to the handlers of their process, or else fails the run. The test runner never sees them. */
import { describeError } from "../../world/run-result.ts";
import { isCalledFrom, withoutOwnFrames } from "./call-site.ts";
import { contexts, outsideOfRun, type VirtualPlatform } from "./context.ts";
import type { Patch } from "./patches.ts";
import { realProcess, realTimers } from "./real-process.ts";

type Origin = NodeJS.UncaughtExceptionOrigin;

const EVENTS: Readonly<Record<string, string>> = {
  unhandledRejection: "an unhandled rejection",
  uncaughtException: "an uncaught exception",
};

/** The stack of an error that a reply has caused shows no line of the user. */
const origins = new WeakMap<object, string>();

/** `call` names the call that has failed with `error`, and its line. */
export function noteOrigin(error: unknown, call: string): void {
  if (typeof error === "object" && error !== null) origins.set(error, call);
}

/**
 * Calls the process's own handlers, and returns whether it has any. The caller has the async context of that process.
 * The error of `fc.pre` always counts as handled, and reaches no handler.
 *
 * @param promise - the rejected one. Without it, only the handlers of exceptions apply, as at the top level of a module.
 */
export function isHandled(process: VirtualPlatform, origin: Origin, error: unknown, promise?: unknown): boolean {
  const { handlers, noteHandled } = process.identity ?? {};
  if (!process.isAlive()) return false;
  if (process.skipsRun(error)) return true;
  if (handlers === undefined) return false;
  const isRejection = origin === "unhandledRejection" && promise !== undefined;
  try {
    if (!(isRejection ? handlers.rejection(error, promise) : handlers.exception(error, origin))) return false;
  } catch (thrown) {
    // A handler that exits is stopped by an exception.
    if (process.isAlive()) process.fail(`a handler of uncaught errors has thrown: ${describeError(thrown)}`);
  }
  noteHandled!(error);
  return true;
}

/** Node emits these events in the async context of the error. */
export const strayErrorPatch: Patch = {
  target: realProcess,
  names: ["emit"],
  handle({ context: { process, run }, values: [event, error, promise], proceed }) {
    const what = typeof event === "string" && Object.hasOwn(EVENTS, event) ? EVENTS[event] : undefined;
    if (process === undefined || what === undefined) return proceed();
    const origin = origins.get(error as object);
    const text =
      origin === undefined ? withoutOwnFrames(describeError(error)) : `${origin} failed with ${String(error)}`;
    // A dead process is stopped by an exception.
    if (process.isAlive() && !run.isOver && !isHandled(process, event as Origin, error, promise))
      process.fail(`${what} would end the process: ${text}`);
    // Node sets an immediate to run the remaining ticks, but here it would get a virtual one.
    outsideOfRun(() => realTimers.setImmediate(() => undefined));
    // After an exception in a tick, Node keeps the tick's context for the event loop. The test's own sockets would get it.
    if (isCalledFrom("node:internal/process/execution")) contexts.enterWith(undefined);
    return true;
  },
};
