/**
 * Keeps the code of a finished run away from the real world.
 *
 * Virtual time ends with the run, but real work can still wake that code: an addon, or a promise or thread of the test.
 * The code then has the async context of its run, by which two layers recognize it:
 * 1. A module halts where it would resume (`death.ts`).
 * 2. All other code meets the fence of this file, which lies beneath the patches of later runs, and is never removed.
 *
 * Invariants:
 * - Such code can compute, read files and print, but it changes nothing outside of the memory of the process.
 * - An asynchronous call never completes, and a synchronous one throws. So a retry loop stops at its first wait.
 * - Its errors do not reach the test runner.
 */
import { createHook } from "node:async_hooks";
import { ChildProcess } from "node:child_process";
import dgram from "node:dgram";
import dns from "node:dns";
import fs from "node:fs";
import http from "node:http";
import net from "node:net";
import { MessagePort, Worker } from "node:worker_threads";
import type { PlatformFunction } from "../../world/traps.ts";
import { findDistantCallSite } from "./call-site.ts";
import { type Context, contexts, findLeftover, outsideOfRun } from "./context.ts";
import { halt } from "./death.ts";
import { EventLoop } from "./event-loop.ts";
import { applyPatches, type Method, type Patch, type PatchedCall } from "./patches.ts";
import { listDatabaseGuards } from "./real-databases.ts";
import { findHttp2Prototypes } from "./real-io.ts";
import { findBinding, realProcess } from "./real-process.ts";
import { listDnsPatches } from "./sockets/dns.ts";
import { listFetchPatches } from "./sockets/fetch.ts";
import { isReal } from "./sockets/net.ts";
import { strayErrorPatch } from "./stray-errors.ts";
import { virtualTimers } from "./virtual-timers.ts";

/** The functions of Node's binding that change no file. All others are fenced, also those of a future version. */
const FILE_READS = /^(?:access|close|exists|[fl]?stat|get|internalModule|legacyMain|read|realpath|[A-Z])/u;
const WRITE_FLAGS = fs.constants.O_WRONLY | fs.constants.O_RDWR | fs.constants.O_CREAT | fs.constants.O_TRUNC;

const never = (): Promise<never> => new Promise(() => undefined);
const STAND_INS: Readonly<Record<string, PlatformFunction>> = {
  ...virtualTimers(new EventLoop(() => () => undefined)),
  fetch: never,
  "process.exit": halt,
  "process.abort": halt,
  "process.kill": halt,
};

/** For a caller that belongs to no active run. */
export function findLeftoverStandIn(name: string, original: PlatformFunction): PlatformFunction {
  const standIn = STAND_INS[name];
  if (standIn === undefined || findLeftover() === undefined) return original;
  return findDistantCallSite().isTooling ? (...values) => outsideOfRun(() => original(...values)) : standIn;
}

/** Call this once, before the patches of the first run. */
export function fenceLeftovers(): void {
  const fences = [...listNetworkFences(), ...listProcessFences(), ...listFileFences()].map((fence): Patch => ({
    ...fence,
    handle: (call) => (findDistantCallSite().isTooling ? outsideOfRun(call.proceed) : fence.handle(call)),
  }));
  applyPatches([...fences, strayErrorPatch], findLeftover);
}

function ignore({ self }: PatchedCall): unknown {
  return self;
}

function listNetworkFences(): Patch[] {
  const { session, stream } = findHttp2Prototypes();
  const useSocket = ({ self, proceed }: PatchedCall): unknown => {
    if (self === realProcess.stdout || self === realProcess.stderr) return outsideOfRun(proceed);
    return isReal(self) ? self : proceed();
  };
  // A socket without a handle would fail its first write, and the caller would try again at once.
  const connect = ({ self }: PatchedCall): unknown =>
    isReal(self) && !(self as net.Socket).pending ? self : Object.assign(self as net.Socket, { connecting: true });
  return [
    { target: net.Socket.prototype, names: ["connect"], handle: connect },
    { target: net.Socket.prototype, names: ["write", "end", "destroy"], handle: useSocket },
    { target: net.Server.prototype, names: ["listen", "_listen2", "close"], handle: ignore },
    { target: http.Agent.prototype, names: ["addRequest"], handle: ignore },
    { target: dgram.Socket.prototype, names: ["bind", "connect", "send"], handle: ignore },
    { target: session, names: ["request", "ping"], handle: halt },
    { target: stream, names: ["write", "end"], handle: ignore },
    ...listFetchPatches().map((patch) => ({ ...patch, handle: () => true })),
    // The native functions return 0 for a query that has begun.
    ...listDnsPatches().map((patch) => ({ ...patch, handle: () => 0 })),
    { target: dns.promises, names: ["lookup", "lookupService"], handle: never },
  ];
}

function listProcessFences(): Patch[] {
  return [
    { target: ChildProcess.prototype, names: ["spawn", "kill"], handle: halt },
    { target: findBinding("spawn_sync"), names: ["spawn"], handle: halt },
    { target: Worker.prototype, names: ["terminate"], handle: never },
    { target: MessagePort.prototype, names: ["postMessage"], handle: ignore },
    { target: realProcess, names: ["on", "addListener", "prependListener"], handle: ignore },
    { target: realProcess, names: ["chdir", "execve", "_kill"], handle: halt },
  ];
}

function listFileFences(): Patch[] {
  const binding = findBinding("fs") ?? {};
  const stop = ({ values }: PatchedCall): unknown => {
    if (values.includes(binding["kUsePromises"])) return never();
    return values.some((value) => value instanceof (binding["FSReqCallback"] as Method)) ? undefined : halt();
  };
  const fenceOf = (name: string): Patch => ({
    target: binding,
    names: [name],
    handle(call) {
      const [file, flags] = call.values;
      const isRead = name.startsWith("open") && (Number(flags) & WRITE_FLAGS) === 0;
      const isOutput = name.startsWith("write") && (file === 1 || file === 2);
      return isRead || isOutput ? call.proceed() : stop(call);
    },
  });
  const changes = Object.keys(binding).filter((name) => !FILE_READS.test(name));
  return [
    ...changes.map(fenceOf),
    // Node 26 does a whole `writeFile` or `cp` in one such job.
    ...Object.keys(binding)
      .filter((name) => name.endsWith("Job") && !name.startsWith("Read"))
      .map((name) => ({
        target: (binding[name] as Method).prototype as object,
        names: ["run"],
        handle: () => undefined,
      })),
    // The stream may be the test's, whose next write would flush the buffer.
    { target: fs.WriteStream.prototype, names: ["write", "end"], handle: ignore },
    ...listDatabaseGuards().map((guard) => ({ ...guard, handle: halt })),
  ];
}

/** By the async id of the addon's work. Such work fails its run, so there is little of it. */
const addonCallers = new Map<number, Context>();
const addonHook = createHook({
  before(id) {
    const context = addonCallers.get(id);
    if (context !== undefined) contexts.enterWith(context);
  },
});

/** Gives the callbacks of an addon the context of the present caller. Those that use `MakeCallback` would lose it. */
export function followAddon(asyncId: number): void {
  addonCallers.set(asyncId, contexts.getStore()!);
  outsideOfRun(() => addonHook.enable());
}
