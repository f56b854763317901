/**
 * Keeps a run away from the real network, from files and from other processes: an attempt fails the run before it has an effect.
 *
 * The guards are on prototypes and on Node's native bindings, because a library may have stored the public functions
 * before the simulator was loaded. Three things stay allowed:
 * - Synchronous access to files, which takes no virtual time. The first write gets a warning.
 * - Writes to standard output and standard error.
 * - What module loaders and test runners do on behalf of a client, such as writing their caches.
 */
import { AsyncResource } from "node:async_hooks";
import { ChildProcess } from "node:child_process";
import dgram from "node:dgram";
import fs from "node:fs";
import http2 from "node:http2";
import { Duplex } from "node:stream";
import { Worker } from "node:worker_threads";
import { findDistantCallSite } from "./call-site.ts";
import { describeEscape, outsideOfRun, refuse, reportEscape, USE_A_FAKE } from "./context.ts";
import type { Method, Patch, PatchedCall } from "./patches.ts";
import { listDatabaseGuards, noteWrite } from "./real-databases.ts";
import { findBinding, realProcess } from "./real-process.ts";
import { holdTime } from "./real-waits.ts";
import { listFetchPatches } from "./sockets/fetch.ts";
import { agentPatch } from "./sockets/http-agent.ts";
import { dateHeaderPatch } from "./sockets/http-server.ts";
import { refuseFeature, USES_NETWORK } from "./sockets/limits.ts";
import { listNetPatches } from "./sockets/net.ts";

export const STARTS_PROCESS = "starts a real process or thread";
export const INSTEAD_OF_FILES: string = `${USE_A_FAKE}, the disk of the process's tools, or a synchronous call. Files are not simulated`;
const WRITES_FILE = "writes to a real file";
const FILES_OUTLAST_RUNS = "Files get no faults, and outlast the run: if your code reads them, reset them in begin.";

const { O_WRONLY, O_RDWR, O_CREAT, O_TRUNC } = fs.constants;
const WRITE_FLAGS = O_WRONLY | O_RDWR | O_CREAT | O_TRUNC;
const FILE_WRITES = "writeBuffer writeBuffers writeString writeFileUtf8".split(" ");
const FILE_CHANGES = "chmod chown fchmod fchown ftruncate futimes lchown lutimes rmdir rmSync unlink utimes".split(" ");
/** Their second argument is the file that they write. */
const FILE_COPIES = "copyFile cpSyncCopyDir cpSyncOverrideFile link rename symlink".split(" ");
const CONSOLE_METHODS = "debug dir error info log table trace warn".split(" ");

let lastingGuards: readonly Patch[] | undefined;

export function listIoPatches(): readonly Patch[] {
  lastingGuards ??= [...listNetworkGuards(), ...listProcessGuards(), ...listFileGuards(), ...listDatabaseGuards()];
  return [
    // These come first, so that they keep the unguarded `write` of a socket.
    { target: process.stdout, names: ["write"], handle: writeOutput },
    { target: process.stderr, names: ["write"], handle: writeOutput },
    // The console of vitest has real timers and connections. That of Jest has none, and prints the line of its caller.
    {
      target: process === realProcess ? console : undefined,
      names: CONSOLE_METHODS,
      handle: ({ proceed }) => outsideOfRun(proceed),
    },
    { target: fs, names: ["write", "writev", "fsync"], handle: writeOutputByNumber },
    ...listFetchPatches(),
    ...lastingGuards,
  ];
}

/** Only in Node do the guards of sockets stand behind a wrapper of `fetch`. Elsewhere, each function counts as real. */
export function isRealFetch(fetch: object): boolean {
  if ("bun" in realProcess.versions || "deno" in realProcess.versions) return true;
  return Function.prototype.toString.call(fetch).includes("internal/deps/undici");
}

function listNetworkGuards(): Patch[] {
  const handle = (): never => refuse(USES_NETWORK, USE_A_FAKE);
  const dns = findBinding("cares_wrap");
  const resolver = (dns?.["ChannelWrap"] as Method | undefined)?.prototype as object | undefined;
  const queries = Object.getOwnPropertyNames(resolver ?? {}).filter((name) => /^(?:query|getHost)/u.test(name));
  const { session, stream } = findHttp2Prototypes();
  return [
    ...listNetPatches(dropWrite("writes to a real socket or pipe")),
    agentPatch,
    dateHeaderPatch,
    { target: dgram.Socket.prototype, names: ["bind", "connect", "send"], handle: () => refuseFeature("UDP") },
    { target: http2, names: ["connect"], handle: () => refuseFeature("HTTP/2") },
    { target: session, names: ["request", "ping"], handle: () => refuseFeature("HTTP/2") },
    { target: stream, names: ["write", "end"], handle: dropWrite(USES_NETWORK) },
    { target: dns, names: ["getnameinfo"], handle },
    { target: resolver, names: queries, handle },
  ];
}

function listProcessGuards(): Patch[] {
  return [
    { target: ChildProcess.prototype, names: ["spawn"], handle: refuseIf(STARTS_PROCESS) },
    { target: findBinding("spawn_sync"), names: ["spawn"], handle: refuseIf(STARTS_PROCESS) },
    { target: Worker.prototype, names: ["postMessage"], handle: refuseIf("sends to a real thread") },
  ];
}

function listFileGuards(): Patch[] {
  const target = findBinding("fs");
  const isAsynchronous = (values: readonly unknown[]): boolean =>
    values.some((value) => value === target!["kUsePromises"] || value instanceof (target!["FSReqCallback"] as Method));
  /** `findFile` returns null if the call writes no file. */
  const guard =
    (findFile: (values: readonly unknown[]) => unknown): Patch["handle"] =>
    (call) => {
      const file = findFile(call.values);
      if (file === null) return call.proceed();
      return isAsynchronous(call.values) ? refuseIf(WRITES_FILE)(call) : writeWithWarning(call, file);
    };
  const findOpened = ([file, flags]: readonly unknown[]): unknown =>
    (Number(flags) & WRITE_FLAGS) === 0 ? null : file;
  return [
    { target, names: ["open", "openFileHandle"], handle: guard(findOpened) },
    { target, names: FILE_WRITES, handle: guard(([file]) => (isOutput(file) ? null : file)) },
    { target, names: FILE_CHANGES, handle: guard(([file]) => file) },
    { target, names: FILE_COPIES, handle: guard(([, file]) => file) },
    // The warning is kept for the file in the new folder.
    { target, names: ["mkdir", "mkdtemp"], handle: refuseIf(WRITES_FILE, isAsynchronous) },
    { target: fs.WriteStream.prototype, names: ["write", "end"], handle: dropWrite(WRITES_FILE) },
  ];
}

function writeWithWarning({ context: { run }, proceed }: PatchedCall, file: unknown): unknown {
  const { warnOfFile } = run;
  if (run.files.has(pathOf(file) ?? "")) return proceed();
  if (typeof file === "string") noteWrite(file);
  if (warnOfFile !== null && !findDistantCallSite().isTooling) {
    const warning = describeEscape(`writes to the real file ${nameFile(file)}`, FILES_OUTLAST_RUNS);
    run.warnOfFile = null;
    outsideOfRun(() => warnOfFile(warning));
  }
  return proceed();
}

function nameFile(file: unknown): string {
  const path = pathOf(file);
  return path === null ? `with the descriptor ${String(file)}` : `"${path}"`;
}

/** Only Linux tells the path of a file descriptor. */
function pathOf(file: unknown): string | null {
  if (typeof file !== "number") return String(file);
  const link = `/proc/self/fd/${file}`;
  return fs.existsSync(link) ? fs.readlinkSync(link) : null;
}

function adviseOn(what: string): string {
  return what === WRITES_FILE ? INSTEAD_OF_FILES : USE_A_FAKE;
}

function refuseIf(what: string, applies: (values: readonly unknown[]) => boolean = () => true): Patch["handle"] {
  return ({ values, proceed }) => {
    if (!applies(values)) return proceed();
    return findDistantCallSite().isTooling ? outsideOfRun(proceed) : refuse(what, adviseOn(what));
  };
}

/** An exception would leave the stream corked, or in the middle of a write, for its users outside of the run. */
function dropWrite(what: string): Patch["handle"] {
  return ({ context, proceed }) => {
    if (findDistantCallSite().isTooling) return outsideOfRun(proceed);
    if (context.process === undefined) refuse(what, adviseOn(what));
    reportEscape(what, adviseOn(what));
    return true;
  };
}

function isOutput(file: unknown): boolean {
  return file === 1 || file === 2;
}

/** A run must not depend on how fast its output is read. So a write reports no backpressure, and ends in virtual time. */
function writeOutput({ context, values, proceed }: PatchedCall): boolean {
  const callback = values.at(-1);
  if (typeof callback !== "function" || context.process === undefined) {
    outsideOfRun(proceed);
    return true;
  }
  outsideOfRun(() => proceed(values.slice(0, -1)));
  queueMicrotask(() => void (callback as Method)(null));
  return true;
}

/** The callback runs even if the process dies first, because other processes may share its logger. */
function writeOutputByNumber({ context, values, proceed }: PatchedCall): unknown {
  const callback = values.at(-1);
  if (!isOutput(values[0]) || typeof callback !== "function") return proceed();
  if (context.process?.time === undefined) return outsideOfRun(proceed);
  const release = holdTime("its output");
  const done = AsyncResource.bind((...results: unknown[]) => {
    release();
    (callback as Method)(...results);
  });
  try {
    return outsideOfRun(() => proceed([...values.slice(0, -1), done]));
  } catch (error) {
    release();
    throw error;
  }
}

/** Node does not export these classes. This session is over a stream in memory. */
function findHttp2Prototypes(): Record<"session" | "stream", object> {
  const ignore = (): void => undefined;
  const session = http2.connect("http://localhost", {
    createConnection: () => new Duplex({ read: ignore, write: (_chunk, _encoding, done) => done() }),
  });
  const stream = session.on("error", ignore).request().on("error", ignore);
  session.destroy();
  return { session: Object.getPrototypeOf(session) as object, stream: Object.getPrototypeOf(stream) as object };
}
