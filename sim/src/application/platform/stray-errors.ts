/** Turns the errors that would end a real process into failures of the run, and hides them from the test runner. */
import { describeError } from "../../world/run-result.ts";
import { withoutOwnFrames } from "./call-site.ts";
import { outsideOfRun } from "./context.ts";
import type { Method, Patch } from "./patches.ts";
import { realProcess, realTimers } from "./real-process.ts";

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

/** Node emits these events in the async context of the error. */
export const strayErrorPatch: Patch = {
  target: realProcess,
  names: ["emit"],
  handle({ context: { process, run }, values: [event, error], proceed }) {
    const what = typeof event === "string" && Object.hasOwn(EVENTS, event) ? EVENTS[event] : undefined;
    // Without real turns between the steps, the error comes after its run has passed.
    if (process === undefined || (process.time === undefined && !run.isOver) || what === undefined) return proceed();
    const origin = origins.get(error as object);
    const text =
      origin === undefined ? withoutOwnFrames(describeError(error)) : `${origin} failed with ${String(error)}`;
    // A dead process is stopped by an exception.
    if (process.isAlive() && !run.isOver) process.fail(`${what} would end the process: ${text}`);
    // Node sets an immediate to run the remaining ticks, but here it would get a virtual one.
    outsideOfRun(() => realTimers.setImmediate(() => undefined));
    return true;
  },
};

/** Before version 24, Node reports the error of a microtask outside of its async context. That of a tick keeps it. */
export const microtaskPatch: Patch = {
  target: globalThis,
  names: ["queueMicrotask"],
  handle({ context, values: [callback], proceed }) {
    if (context.process === undefined || typeof callback !== "function") return proceed();
    const run = (): void => {
      try {
        (callback as Method)();
      } catch (error) {
        realProcess.nextTick(() => {
          throw error;
        });
      }
    };
    return proceed([run]);
  },
};
