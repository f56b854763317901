/**
 * Standard output and standard error of a life. What a process prints is kept for the report of a failure. What a client,
 * `begin` or an invariant prints is the test's own output.
 *
 * The caller of a write decides whose output it is, and not the stream, because processes may share a logger.
 *
 * Invariant: a run does not depend on how fast its output is read. A write has no backpressure, and takes no virtual time.
 */
import { Console } from "node:console";
import fs from "node:fs";
import { PassThrough, Writable } from "node:stream";
import { findCallSite } from "./call-site.ts";
import { contexts, outsideOfRun, type VirtualPlatform } from "./context.ts";
import type { Method, Patch, PatchedCall } from "./patches.ts";
import { realProcess } from "./real-process.ts";

export type OutputFd = 1 | 2;

const CONSOLE_METHODS = Object.keys(Console.prototype);

/** Returns false if the caller's output is the test's, so that the bytes are yet to be written. */
export function keepOutput(fd: OutputFd, bytes: Uint8Array): boolean {
  const { process: life, run } = contexts.getStore() ?? {};
  const print = life?.identity?.print;
  if (print !== undefined && !run!.isOver && life!.isAlive()) print(fd, bytes);
  return print !== undefined;
}

/** It behaves as a pipe to a supervisor. */
export class OutputStream extends Writable {
  readonly fd: OutputFd;
  readonly _isStdio = true;

  constructor(fd: OutputFd) {
    super({ autoDestroy: false });
    this.fd = fd;
  }

  override write(...values: unknown[]): boolean {
    const callback = values.at(-1);
    const given = typeof callback === "function" ? values.with(-1, whileAlive(callback as Method)) : values;
    return super.write(...(given as [unknown]));
  }

  override _write(bytes: Buffer, _encoding: BufferEncoding, done: () => void): void {
    if (!keepOutput(this.fd, bytes)) outsideOfRun(() => process[this.fd === 1 ? "stdout" : "stderr"].write(bytes));
    done();
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }
}

/** It stays open and empty, and does not keep its process alive. */
export function createInput(): PassThrough {
  const input: PassThrough = Object.assign(new PassThrough(), { fd: 0, ref: () => input, unref: () => input });
  return input;
}

/** Writes to the streams of the calling process. */
export function createConsole(): Console {
  const own = new Console({ stdout: process.stdout, stderr: process.stderr });
  // Only the global console has some functions, such as `Console`.
  const missing = Object.entries(outsideOfRun(() => console)).filter(
    ([name, value]) => typeof value === "function" && !(name in own),
  );
  return Object.assign(own, Object.fromEntries(missing));
}

/** For the streams and the console of the test, which a library may have stored. */
export function listOutputPatches(): Patch[] {
  return [
    { target: process.stdout, names: ["write"], handle: (call) => writeToStream(1, call) },
    { target: process.stderr, names: ["write"], handle: (call) => writeToStream(2, call) },
    { target: fs, names: ["write"], handle: (call) => writeToDescriptor(call, fs.writeSync as Method) },
    { target: fs, names: ["writev"], handle: (call) => writeToDescriptor(call, fs.writevSync as Method) },
    { target: fs, names: ["fsync"], handle: (call) => writeToDescriptor(call, fs.fsyncSync as Method) },
    { target: realProcess, names: ["emit"], handle: passWarning },
    // The console of Jest prints the line of its caller, which would be that of a patch.
    ...(process === realProcess ? CONSOLE_METHODS : []).map((name): Patch => ({
      target: console,
      names: [name],
      handle: (call) => log(name, call),
    })),
  ];
}

function log(name: string, { context, values, proceed }: PatchedCall): unknown {
  // The console of vitest has real timers and connections.
  if (context.process?.identity?.print === undefined) return outsideOfRun(proceed);
  return Reflect.apply(Reflect.get(Console.prototype, name) as Method, console, values);
}

function writeToStream(fd: OutputFd, { context, values, proceed }: PatchedCall): boolean {
  const callback = values.at(-1);
  const hasCallback = typeof callback === "function" && context.process !== undefined;
  const given = hasCallback ? values.slice(0, -1) : values;
  const [chunk, encoding] = given as [unknown, BufferEncoding?];
  const bytes = typeof chunk === "string" ? Buffer.from(chunk, encoding) : chunk;
  if (!ArrayBuffer.isView(bytes) || !keepOutput(fd, bytes as Uint8Array)) outsideOfRun(() => proceed(given));
  if (hasCallback) process.nextTick(whileAlive(callback as Method), null);
  return true;
}

function writeToDescriptor({ context, values, proceed }: PatchedCall, writeSync: Method): unknown {
  const [fd, data] = values;
  const callback = values.at(-1);
  if ((fd !== 1 && fd !== 2) || typeof callback !== "function") return proceed();
  if (context.process === undefined) return outsideOfRun(proceed);
  const done = whileAlive(callback as Method);
  try {
    const count = writeSync(...values.slice(0, -1));
    return count === undefined ? process.nextTick(done, null) : process.nextTick(done, null, count, data);
  } catch (error) {
    // Node throws only for a wrong argument.
    if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
    return process.nextTick(done, error);
  }
}

/**
 * Drops the callback of a write if its process dies first. The exception is a callback that no module of the process has
 * passed: a logger of the test waits for it before it writes the lines of others.
 */
function whileAlive(callback: Method): Method {
  const life: VirtualPlatform | undefined = contexts.getStore()?.process;
  if (life?.identity?.handlers === undefined || findCallSite().caller !== "module") return callback;
  return (...results) => (life.isAlive() ? callback(...results) : undefined);
}

/** Node emits a warning on the real `process`, whose own listener prints it by the console. */
function passWarning({ context: { process: life }, values: [event, warning], proceed }: PatchedCall): unknown {
  const result = proceed();
  if (event === "warning" && life?.isAlive() === true) life.identity?.handlers?.warning(warning);
  return result;
}
