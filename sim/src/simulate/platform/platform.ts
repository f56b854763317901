/**
 * Lets ordinary code run in a simulation. While a run lasts, the clocks, timers and random sources of the platform look
 * at the async context of their caller:
 *
 * - In a simulated client, they are virtual or seeded. Real computation holds virtual time, and most real I/O ends the run.
 * - Elsewhere in the run, as in a state machine, they throw.
 * - In code that a finished run has left behind, timers and I/O stay closed (`leftovers.ts`).
 * - Outside of the run, as in the test runner or another test, they are real.
 *
 * The simulator has process-wide settings, so the runs of concurrent simulations take turns.
 */
import { syncBuiltinESMExports } from "node:module";
import { QuorateError, replaceClockOfIntl, wrapIntl } from "@quorate/base";
import { registerSimulator, type Simulation } from "@quorate/server/portable";
import { keepTraps, type PlatformFunction, setTraps } from "../../world/traps.ts";
import { RunFiles } from "../files/run-files.ts";
import { listFilePatches } from "./files/patches.ts";
import { exhaustBudget } from "./busy-loops.ts";
import { findCallSite } from "./call-site.ts";
import {
  contexts,
  findContext,
  findProcess,
  outsideOfRun,
  refuse,
  type RunScope,
  type VirtualPlatform,
} from "./context.ts";
import { isHalted } from "./death.ts";
import { divertOwnProperties } from "./environment.ts";
import { EventLoop } from "./event-loop.ts";
import { identityStandIns, realExitPatch, replacePid } from "./identity.ts";
import { fenceLeftovers, findLeftoverStandIn } from "./leftovers.ts";
import { applyPatches } from "./patches.ts";
import { placeFile } from "./private-databases.ts";
import { PrivateFiles } from "./private-files.ts";
import { isRealFetch, listIoPatches } from "./real-io.ts";
import { realTimers } from "./real-process.ts";
import { holdDuringImports, listWaitPatches } from "./real-waits.ts";
import { resourceHook } from "./resources.ts";
import { seededSources } from "./seeded-sources.ts";
import { isHandled, strayErrorPatch } from "./stray-errors.ts";
import { folderPatches } from "./variables.ts";
import { virtualClocks } from "./virtual-clocks.ts";
import { divertTimeOrigin, monitorPatches, timelinePatches } from "./virtual-performance.ts";
import { virtualTimers } from "./virtual-timers.ts";
import { guardThreads } from "./threads.ts";
import { guardStoredLookups, promisedLookupPatch } from "./sockets/dns.ts";
import { tlsConnectPatch } from "./sockets/tls.ts";
import { guardFetch } from "./sockets/fetch.ts";

const simulation: Simulation = {
  connect: (create, options) =>
    findProcess()?.connect?.(create, options) ??
    refuse("calls connect()", "Only the processes of a simulation with nodes can connect"),
  refuse,
  placeFile,
  atEnd: (cleanUp) => void findContext()?.run.cleanups.add(cleanUp),
};

let lastTurn: Promise<unknown> = Promise.resolve();
let hasLastingGuards = false;

/** Replaces for good the functions that libraries store, or import by name. Call this once. */
export function preparePlatform(): void {
  keepTraps(findLeftoverStandIn);
  applyPatches([promisedLookupPatch, tlsConnectPatch, ...folderPatches, ...monitorPatches]);
  wrapIntl();
  replaceClockOfIntl(() => findContext() && Date.now());
  listFilePatches();
  syncBuiltinESMExports();
}

export function withVirtualPlatform<T>(
  work: () => Promise<T>,
  tracesTicks: boolean,
  warnings: Set<string>,
): Promise<T> {
  if (findContext() !== undefined)
    throw new QuorateError("BAD_OPTION", "simulate cannot be called within a simulated run.", {
      outcome: "not-applied",
    });
  const turn = lastTurn.then(async () => {
    const run: RunScope = {
      isOver: false,
      hasHalted: false,
      files: new PrivateFiles(),
      volumes: new RunFiles(),
      cleanups: new Set(),
      endings: [],
      warnings,
      tracesTicks,
    };
    const restorePlatform = replacePlatform();
    try {
      return await contexts.run({ run, standIns: identityStandIns(undefined) }, work);
    } finally {
      // Node reports the rejections of a halt at the end of the task. They must not reach the test runner.
      if (run.hasHalted) await new Promise((resolve) => realTimers.setImmediate(resolve));
      run.isOver = true;
      for (const cleanUp of run.cleanups) cleanUp();
      run.cleanups.clear();
      restorePlatform();
      await Promise.all(run.endings);
      run.files.remove();
    }
  });
  // The caller gets the error.
  lastTurn = turn.catch(() => undefined);
  return turn;
}

function replacePlatform(): () => void {
  // This stays after the run, because code that the run has left behind may still call `connect()`.
  registerSimulator(() => contexts.getStore() && simulation);
  if (!hasLastingGuards) {
    hasLastingGuards = true;
    fenceLeftovers();
    guardThreads();
    guardStoredLookups();
  }
  const undos = [
    applyPatches([...listIoPatches(), ...listWaitPatches(), ...timelinePatches, strayErrorPatch, realExitPatch]),
    replacePid(),
    divertOwnProperties(),
    divertTimeOrigin(),
    setTraps(findStandIn),
    holdDuringImports(),
    () => resourceHook.disable(),
  ];
  resourceHook.enable();
  return () => {
    for (const undo of undos) undo();
  };
}

function findStandIn(name: string, original: PlatformFunction): PlatformFunction | undefined {
  const context = findContext();
  if (context === undefined) return findLeftoverStandIn(name, original);
  // If a fake passes a request on, the real function or its socket is checked.
  if (name === "fetch" && context.process !== undefined)
    return isRealFetch(original) ? guardFetch(context, original) : original;
  // Loaders and the transports of loggers wait for real threads. To look at the stack of each timer would be too slow.
  const mayBeTooling = name === "setImmediate" || (name === "setTimeout" && context.releaseImport !== undefined);
  if (mayBeTooling && findCallSite().isTooling) return (...values) => outsideOfRun(() => original(...values));
  return context.standIns[name];
}

/** Returns a function that runs code, and all that it starts, on `platform`. */
export function enterPlatform(platform: Omit<VirtualPlatform, "loop">): <T>(run: () => T) => T {
  const { random, time } = platform;
  const loop = new EventLoop((ms, then) => {
    findContext()?.releaseImport?.();
    return platform.clock.after(ms, then);
  });
  const clock: VirtualPlatform["clock"] = { ...platform.clock, after: (ms, then) => loop.after(ms, then) };
  const process: VirtualPlatform = {
    ...platform,
    clock,
    loop,
    fail(witness) {
      platform.fail(witness);
      exhaustBudget(process);
    },
  };
  const standIns = {
    ...virtualTimers(loop),
    ...virtualClocks(clock),
    ...seededSources(random),
    ...identityStandIns(platform.identity),
  };
  const context = { run: contexts.getStore()!.run, standIns, process };
  return (run) => {
    // Only at the end of a task have all ticks run, and does Node look for unhandled rejections.
    time.endTask();
    try {
      return contexts.run(context, run);
    } catch (error) {
      if (!isHalted(process) && !contexts.run(context, () => isHandled(process, "uncaughtException", error)))
        throw error;
      // Only the steps of a process throw synchronously, and they have no result.
      return undefined as never;
    }
  };
}
