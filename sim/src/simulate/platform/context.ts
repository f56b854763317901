/** Tells, by the async context, whether the caller belongs to a simulated run, and to which of its processes. */
import { AsyncLocalStorage, executionAsyncResource } from "node:async_hooks";
import type { Clock } from "@quorate/base";
import type { Simulation } from "@quorate/server/portable";
import type { RunningTime } from "../../world/running-time.ts";
import type { PlatformFunction } from "../../world/traps.ts";
import type { RunFiles } from "../files/run-files.ts";
import type { FileSettings } from "../files/settings.ts";
import { findCallSite, findDistantCallSite } from "./call-site.ts";
import type { PrivateFiles } from "./private-files.ts";
import type { EventLoop } from "./event-loop.ts";
import type { TcpStack } from "./tcp-stack.ts";

export interface Identity {
  /** Counts from 1. Like the host name, it is the same in all lives. */
  readonly host: number;
  readonly hostname: string;
  readonly pid: number;
  /** Ends the life. */
  readonly exit: (code: number) => void;
  /** Tells the report of an uncaught error that the process has handled. */
  readonly noteHandled: (error: unknown) => void;
  /** Takes the bytes of standard output (1) and standard error (2). Absent in a client, whose output is the test's. */
  readonly print?: (fd: 1 | 2, bytes: Uint8Array) => void;
  /** Set by a life that has its own `process` object. */
  handlers?: ProcessHandlers;
}

/** Each calls the listeners on `process`, and returns whether there were any. */
export interface ProcessHandlers {
  signal(name: NodeJS.Signals): boolean;
  exception(error: unknown, origin: NodeJS.UncaughtExceptionOrigin): boolean;
  rejection(reason: unknown, promise: unknown): boolean;
  warning(warning: unknown): boolean;
}

/** What the code of one simulated process gets in place of the platform. */
export interface VirtualPlatform {
  readonly clock: Pick<Clock, "after" | "nowMs" | "wallMs">;
  /** Each timer of `clock` keeps it alive. */
  readonly loop: EventLoop;
  readonly random: () => number;
  readonly fail: (witness: string) => void;
  /** Ends the run without a verdict if `fc.pre` has thrown `error`. Returns whether it has. */
  readonly skipsRun: (error: unknown) => boolean;
  readonly isAlive: () => boolean;
  /** Calls `ended` when the process dies. */
  readonly whenEnded: (ended: () => void) => void;
  /** Absent in `begin` and the invariants. */
  readonly identity?: Identity;
  readonly time: Pick<RunningTime, "hold" | "endTask" | "nowMs">;
  readonly tcp: TcpStack;
  readonly files: FileSettings;
  /** Without it, `connect()` fails the run. */
  readonly connect?: Simulation["connect"];
}

export interface RunScope {
  isOver: boolean;
  /** A stack for each tick is slow, so only the run for a report takes them. */
  readonly tracesTicks: boolean;
  /** Whether an exception has stopped a dead process. */
  hasHalted: boolean;
  readonly files: PrivateFiles;
  readonly volumes: RunFiles;
  /** They run when the run ends. */
  readonly cleanups: Set<() => void>;
  /** The run returns once these have resolved. Its cleanups may add more. */
  readonly endings: Promise<unknown>[];
  readonly warnings: Set<string>;
}

export interface Context {
  readonly run: RunScope;
  /** By the names of their traps. */
  readonly standIns: Readonly<Record<string, PlatformFunction>>;
  /** Absent in the nodes and in the simulator itself. */
  readonly process?: VirtualPlatform;
  /** Within an `import()`: releases its hold on virtual time. */
  readonly releaseImport?: () => void;
}

export const UNKNOWN_LINE = "an unknown line";
export const USE_A_FAKE = "Virtual time cannot wait for that: use a fake in memory";

export const contexts: AsyncLocalStorage<Context | undefined> = new AsyncLocalStorage();

/** Returns undefined also for code that an earlier run has left behind. */
export function findContext(): Context | undefined {
  const context = contexts.getStore();
  return context?.run.isOver === false ? context : undefined;
}

/** Returns the context of a process whose run is over. */
export function findLeftover(): Context | undefined {
  const context = contexts.getStore();
  return context?.process !== undefined && context.run.isOver ? context : undefined;
}

export function findProcess(): VirtualPlatform | undefined {
  return findContext()?.process;
}

/** Runs `work`, and all that it starts, on the real platform. */
export function outsideOfRun<T>(work: () => T): T {
  return contexts.run(undefined, work);
}

/** Calls `cleanUp` once: when the process dies, or else when its run ends. */
export function atEndOfLife({ run, process }: Context, cleanUp: () => void): void {
  run.cleanups.add(cleanUp);
  process?.whenEnded(() => {
    if (run.cleanups.delete(cleanUp)) outsideOfRun(cleanUp);
  });
}

/** Database drivers often connect in a tick, whose stack has no line of the user. */
const tickLines = new WeakMap<object, string>();

export function noteTick(tick: object, run: RunScope): void {
  if (!run.tracesTicks) return;
  tickLines.set(tick, findCallSite().line || (tickLines.get(executionAsyncResource()) ?? ""));
}

/** Returns a witness with the user's line. `what` completes "a client …". */
export function describeEscape(what: string, advice: string): string {
  const who = findProcess() === undefined ? "code" : "a client";
  const site = findDistantCallSite();
  const line = site.line || tickLines.get(executionAsyncResource()) || UNKNOWN_LINE;
  // Middleware runs without any code of the user on the stack.
  const through = line === UNKNOWN_LINE && site.libraries.length > 0 ? `, through ${site.libraries.join(", ")}` : "";
  return `${who} ${what} at ${line}${through}. ${advice}`;
}

/** Fails the run, and returns the witness. */
export function reportEscape(what: string, advice: string): string {
  const witness = describeEscape(what, advice);
  findProcess()?.fail(witness);
  return witness;
}

/** Fails the run, and throws, so that the caller does not go on to the real thing. */
export function refuse(what: string, advice: string): never {
  throw new Error(`In a simulated run, ${reportEscape(what, advice)}`);
}
