/** The process that runs one bundle. It blocks on its pipe, so nothing runs between two calls. It ends with its node. */
import { readSync, writeFileSync, writeSync } from "node:fs";
import { performance } from "node:perf_hooks";
import process from "node:process";
import { promiseHooks } from "node:v8";
import { Worker } from "node:worker_threads";
import { type AppCode, type FromRunner, lockBuiltins, requireDate, type RunnerLimits, runTasks } from "@quorate/app";
import { encodeCbor, encodeTuple, sameBytes } from "@quorate/base";
import { loadCode } from "../load-code.ts";
import { framesOf, nameFirstPlace } from "../source-places.ts";
import { FRAMES_FD, splitFrames, withLength } from "./frames.ts";
import { replaceGlobals } from "./globals.ts";
import { CELLS, type WatchdogData } from "./progress.ts";

/** The build puts the bundle of `watchdog.ts` here. */
declare const WATCHDOG_PROGRAM: string;

const LOG_LINES_MAX = 100;
const LOG_LENGTH_MAX = 4_000;
const CHUNK_BYTES = 1 << 16;
/** More than a year, a day and a second, so that each field of a date differs. */
const OTHER_DATE_MS = 400 * 86_400_000 + 3_661_001;

const cells = new Int32Array(new SharedArrayBuffer(4 * Object.keys(CELLS).length));
const workerData: WatchdogData = { limits: JSON.parse(process.argv[2]!) as RunnerLimits, cells };
const watchdog = new Worker(WATCHDOG_PROGRAM, { eval: true, workerData, execArgv: [] });

/** The code that runs now. The key is empty while the bundle loads. */
const now = { code: "", key: "", dateMs: null as number | null, logLines: 0, usesChance: false };
let loadDateMs = Date.now();
let promised: Error | null = null;

function write(frame: Uint8Array): void {
  // The watchdog has blamed a call, and is about to end the process.
  Atomics.wait(cells, CELLS.nap, 1);
  const bytes = withLength(frame);
  for (let at = 0; at < bytes.length;) at += writeSync(FRAMES_FD, bytes, at);
}

function log(text: string): void {
  if (++now.logLines > LOG_LINES_MAX + 1) return;
  const line = now.logLines > LOG_LINES_MAX ? `(this call has logged more than ${LOG_LINES_MAX} lines)` : text;
  writeLine("log", line);
}

function writeLine(kind: "log" | "warning", line: string): void {
  const short = line.length > LOG_LENGTH_MAX ? `${line.slice(0, LOG_LENGTH_MAX)}…` : line;
  write(encodeTuple([kind, now.key, short.replace(/[\uD800-\uDFFF]/gu, "\uFFFD")] satisfies FromRunner));
}

/** The rest of an async function would never run, and nobody would learn of it. */
function around<T>(run: () => T): T {
  promised = null;
  const result = run();
  if (promised !== null) throw promised as Error;
  return result;
}

function load(code: string): AppCode {
  now.code = code;
  watchdog.postMessage(code.slice(code.lastIndexOf("\n") + 1));
  const loadOnce = (): AppCode => loadCode(code, { around, count: () => undefined, checkLocal: (target) => target });
  const app = loadOnce();
  if (now.usesChance) {
    loadDateMs += OTHER_DATE_MS;
    requireSameStates(app, loadOnce());
  }
  promiseHooks.onInit(
    () => (promised ??= new TypeError("a room cannot use promises or async functions. Add a job for such work")),
  );
  // Polyfills have run by now. These are the types that a key can reach from a state.
  const typedArray = Object.getPrototypeOf(Uint8Array) as Uint8ArrayConstructor;
  return lockBuiltins(app, [
    Object,
    Array,
    Function,
    Map,
    Set,
    Date,
    String,
    Number,
    Boolean,
    BigInt,
    Uint8Array,
    typedArray,
  ]);
}

/** A library may use the clock or random numbers while it loads. The state of a new room must not depend on that. */
function requireSameStates(one: AppCode, other: AppCode): void {
  for (const { name } of one.manifest.rooms) {
    const [first, second] = [one, other].map((app) => encodeCbor(app.present(null, `${name}/`)));
    if (!sameBytes(first!, second!))
      throw new TypeError(
        `the state of a new room "${name}" depends on the clock or on random numbers. Set such values in a method`,
      );
  }
}

const receive = runTasks({
  load,
  write,
  nowMs: () => performance.now(),
  enter({ task, step, inTimer }, key, dateMs, work) {
    now.key = key;
    now.dateMs = dateMs;
    now.logLines = 0;
    cells[CELLS.task] = task;
    cells[CELLS.step] = step;
    cells[CELLS.inTimer] = inTimer ? 1 : 0;
    Atomics.add(cells, CELLS.turn, 1);
    if (Atomics.load(cells, CELLS.alarm) === 1) Atomics.notify(cells, CELLS.turn);
    try {
      return work();
    } finally {
      Atomics.add(cells, CELLS.turn, 1);
    }
  },
});

// A signal to the whole process group is for the node, which finishes its calls first.
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => undefined);
try {
  writeFileSync("/proc/self/oom_score_adj", "1000");
} catch {
  // Only Linux can be told to end this process before the node.
}
Error.stackTraceLimit = 40;
replaceGlobals({
  dateMs: () => (now.key === "" ? loadDateMs : requireDate(now.dateMs)),
  noteChance: () => void (now.usesChance = true),
  log,
  warn: (text) => writeLine("warning", text),
  isOwnCaller: (stack) => nameFirstPlace(now.code, framesOf(stack).slice(0, 1)) !== "",
});

const take = splitFrames(receive);
const buffer = Buffer.allocUnsafe(CHUNK_BYTES);
for (let count = readSync(FRAMES_FD, buffer); count > 0; count = readSync(FRAMES_FD, buffer))
  take(Buffer.from(buffer.subarray(0, count)));
process.kill(process.pid, "SIGKILL");
