/**
 * The `process` object of one life of a module, with its events. A listener on the real process would keep all modules
 * of its life in memory, and run when the tests end.
 */
import { EventEmitter } from "node:events";
import { constants } from "node:os";
import { inspect } from "node:util";
import { findProcess, type ProcessHandlers } from "../platform/context.ts";
import { overlay } from "./own-globals.ts";

const EMITTER_METHODS = Object.getOwnPropertyNames(EventEmitter.prototype).filter(
  (name) => name !== "constructor" && typeof Reflect.get(EventEmitter.prototype, name) === "function",
);
/** Node survives these without a listener. */
const IGNORED_SIGNALS = new Set(["SIGCHLD", "SIGCONT", "SIGPIPE", "SIGURG", "SIGUSR1", "SIGWINCH"]);

export class OwnProcess implements ProcessHandlers {
  /** Libraries replace its `emit`, so all events pass through that. */
  readonly view: NodeJS.Process & Pick<EventEmitter, "emit">;
  hasHandledSignal = false;
  #isExiting = false;
  #capture: ((error: unknown) => void) | null = null;

  /** The calling life gets its errors and signals here. */
  constructor() {
    const own = Object.assign(Object.create(null), new EventEmitter()) as Record<string, unknown>;
    this.view = overlay(process, own) as NodeJS.Process & EventEmitter;
    for (const name of EMITTER_METHODS)
      own[name] = (Reflect.get(EventEmitter.prototype, name) as () => unknown).bind(this.view);
    Object.assign(own, {
      env: process.env,
      stdin: process.stdin,
      stdout: process.stdout,
      stderr: process.stderr,
      exitCode: undefined,
      exit: (code?: number | string) => this.exit(code),
      reallyExit: (code: number) => process.exit(code),
      kill: (pid: number, signal?: string | number) => this.#kill(pid, signal),
      hasUncaughtExceptionCaptureCallback: () => this.#capture !== null,
      setUncaughtExceptionCaptureCallback: (capture: (error: unknown) => void) => void (this.#capture = capture),
    });
    const identity = findProcess()?.identity;
    if (identity !== undefined) identity.handlers = this;
  }

  exit(code?: number | string): never {
    const { view } = this;
    view.exitCode = code ?? view.exitCode;
    if (!this.#isExiting) {
      this.#isExiting = true;
      view.emit("exit", Number(view.exitCode ?? 0));
    }
    return process.exit(view.exitCode);
  }

  signal(name: NodeJS.Signals): boolean {
    if (this.view.listenerCount(name) === 0) return false;
    this.hasHandledSignal = true;
    // The end of this timer lets an entry exit that has nothing left to wait for.
    setImmediate(() => this.view.emit(name, name, constants.signals[name]));
    return true;
  }

  exception(error: unknown, origin: NodeJS.UncaughtExceptionOrigin): boolean {
    this.view.emit("uncaughtExceptionMonitor", error, origin);
    if (this.#capture === null) return this.view.emit("uncaughtException", error, origin);
    this.#capture(error);
    return true;
  }

  rejection(reason: unknown, promise: unknown): boolean {
    try {
      if (this.view.emit("unhandledRejection", reason, promise)) return true;
    } catch (error) {
      // Many programs throw the reason again, for their handler of exceptions.
      if (findProcess()?.isAlive() === true && this.exception(error, "uncaughtException")) return true;
      throw error;
    }
    return this.exception(toError(reason), "unhandledRejection");
  }

  warning(warning: unknown): boolean {
    return this.view.emit("warning", warning);
  }

  #kill(pid: number, signal: string | number = "SIGTERM"): true {
    const [name] = Object.entries(constants.signals).find((names) => names.includes(signal)) ?? [];
    if (Number(pid) !== process.pid || name === undefined || name === "SIGKILL") return process.kill(pid, signal);
    return this.signal(name as NodeJS.Signals) || IGNORED_SIGNALS.has(name) || process.kill(pid, signal);
  }
}

function toError(reason: unknown): unknown {
  if (typeof reason === "object" && reason !== null && Object.hasOwn(reason, "stack")) return reason;
  const error = new Error(`A promise was rejected with ${inspect(reason)}, and had no handler.`);
  return Object.assign(error, { name: "UnhandledPromiseRejection", code: "ERR_UNHANDLED_REJECTION" });
}
