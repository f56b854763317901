/** A thread in a runner that ends the process when a call takes too long or too much memory (deploy rule 20). */
import { writeSync } from "node:fs";
import { type MessagePort, parentPort, receiveMessageOnPort, workerData } from "node:worker_threads";
import type { RunnerEnd } from "@quorate/app";
import { BUNDLE_NAME, type Frame, nameFirstPlace } from "../source-places.ts";
import { VERDICT_FD } from "./frames.ts";
import { CELLS, type WatchdogData } from "./progress.ts";

const LOOK_MS = 50;
/** After so many looks without work, it sleeps until the runner wakes it. */
const IDLE_LOOKS = 20;
/** It sends a pulse after so many looks at running code. */
const PULSE_LOOKS = 20;
/** A call that waits takes no CPU time. A busy machine must not be taken for that. */
const WALL_FACTOR = 10;
const WALL_MS_MIN = 30_000;
/** The wait for a stack ends after either time. On a busy machine, the runner needs longer to pause. */
const STACK_WAIT = { cpuMs: 500, wallMs: 5_000 };

const { limits, cells } = workerData as WatchdogData;

function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

let busyLooks = 0;

/** Without pulses, the node would take a long call for a process that stands still. */
function noteBusyLook(): void {
  if (++busyLooks % PULSE_LOOKS !== 0) return;
  try {
    writeSync(VERDICT_FD, " ");
  } catch {
    // The node is gone.
    process.kill(process.pid, "SIGKILL");
  }
}

function watch(): RunnerEnd {
  for (let [turn, looks, beganMs] = [0, 0, 0]; ; looks++) {
    Atomics.wait(cells, CELLS.nap, 0, LOOK_MS);
    const present = Atomics.load(cells, CELLS.turn);
    if (present !== turn) [turn, looks, beganMs] = [present, 0, cpuMs()];
    if ((turn & 1) === 0) {
      if (looks >= IDLE_LOOKS) sleepDuring(turn);
      continue;
    }
    noteBusyLook();
    const place = { task: cells[CELLS.task]!, step: cells[CELLS.step]!, inTimer: cells[CELLS.inTimer] === 1 };
    const msMax = place.task < 0 ? limits.loadMs : limits.callMs;
    const isLate = cpuMs() - beganMs > msMax || looks * LOOK_MS > Math.max(WALL_MS_MIN, WALL_FACTOR * msMax);
    const isLarge = process.memoryUsage.rss() > limits.bytesMax;
    if (Atomics.load(cells, CELLS.turn) !== turn) continue;
    if (isLate) return { why: `it ran for more than ${msMax} ms`, place, isCertain: true };
    if (isLarge) return { why: `it needed more than ${limits.bytesMax >>> 20} MiB of memory`, place, isCertain: false };
  }
}

function sleepDuring(turn: number): void {
  Atomics.store(cells, CELLS.alarm, 1);
  Atomics.wait(cells, CELLS.turn, turn);
  Atomics.store(cells, CELLS.alarm, 0);
}

/** Pauses the runner. A built-in function cannot be paused, so there may be no frames. */
async function readStack(): Promise<readonly Frame[]> {
  const session = new (await import("node:inspector")).Session();
  session.connectToMainThread();
  const bundles = new Set<string>();
  session.on("Debugger.scriptParsed", ({ params }) => params.url === BUNDLE_NAME && bundles.add(params.scriptId));
  return new Promise((resolve) => {
    const endCpuMs = cpuMs() + STACK_WAIT.cpuMs;
    setInterval(() => cpuMs() > endCpuMs && resolve([]), LOOK_MS);
    setInterval(noteBusyLook, LOOK_MS);
    setTimeout(() => resolve([]), STACK_WAIT.wallMs);
    session.on("Debugger.paused", ({ params }) => {
      const places = params.callFrames.map(({ location }) => location).filter(({ scriptId }) => bundles.has(scriptId));
      resolve(places.map(({ lineNumber, columnNumber = 0 }) => [lineNumber + 1, columnNumber + 1]));
    });
    session.post("Debugger.enable");
    session.post("Debugger.pause");
  });
}

async function stop(end: RunnerEnd): Promise<void> {
  // From now on, the runner answers nothing, so that the verdict stays true.
  Atomics.store(cells, CELLS.nap, 1);
  let { why } = end;
  try {
    const lastLine = receiveMessageOnPort(parentPort as MessagePort)?.message as string;
    if (limits.findsLine || end.place!.task < 0) why += nameFirstPlace(lastLine, await readStack());
  } finally {
    try {
      writeSync(VERDICT_FD, JSON.stringify({ ...end, why }));
    } finally {
      // Also if the node is gone.
      process.kill(process.pid, "SIGKILL");
    }
  }
}

void stop(watch());
