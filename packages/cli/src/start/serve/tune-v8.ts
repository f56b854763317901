import { readFileSync } from "node:fs";
import { totalmem } from "node:os";
import { performance } from "node:perf_hooks";
import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";
import { untilBeatMs } from "@quorate/base";

/** The versions of V8 in which each flag is known to help: 11.3 is that of Node 20, and 13.6 that of Node 24. */
const VERSIONS_BY_FLAG = { "--interrupt-budget": ["11.3."], "--heap-growing-percent": ["11.3.", "13.6."] };
const PERIOD_MS = 500;
/** The period after one without load. */
const IDLE_PERIOD_MS = 1_000;
/** A process is under load once it has used this share of a core in each of `LOADED_PERIODS` periods in a row. */
const LOADED_SHARE = 0.15;
const LOADED_PERIODS = 2;
/** A CPU quota may allow less than `LOADED_SHARE`. So the heap also grows if the event loop is idle for less than this share. */
const BUSY_IDLE_SHARE = 0.5;
/** The bytes of bytecode that a function runs between two checks whether to optimize it. */
const INTERRUPT_BUDGET = 8_000;
const INTERRUPT_BUDGET_DEFAULT = 66 << 10;
/** Cores are spare if the main thread waits for one for less than this share of a period, until it exceeds the next. */
const SPARE_WAIT_SHARE = 0.25;
const SCARCE_WAIT_SHARE = 0.5;
/** An event loop that is idle for this share of a period has time for the compiler, however long it waits. */
const SPARE_IDLE_SHARE = 0.3;
/** A small heap may grow by about this much between two full collections. */
const GARBAGE_BYTES = 96 << 20;
/** Below this growth, V8's own choice is as good. */
const GROWING_PERCENT_MIN = 150;
/** With less memory, the garbage could make the kernel kill the node. */
const MACHINE_BYTES_MIN = 2 ** 31;

/** What {@link tuneV8UnderLoad} reads and changes. */
export interface Runtime {
  readonly v8Version: string;
  /** The options with which the process was started. */
  readonly options: readonly string[];
  /** The memory of the container, or else of the machine. */
  readonly machineBytes: number;
  nowMs(): number;
  cpuMs(): number;
  /** How long the main thread has waited for a core; 0 if the system does not say. */
  waitedMs(): number;
  /** How long the event loop has had nothing to do. */
  idleMs(): number;
  oldGenerationBytes(): number;
  /** Calls `run` once, without keeping the process alive. */
  after(ms: number, run: () => void): void;
  setFlag(flag: string): void;
}

/**
 * Adapts V8 to a node, once the process is under load. Until then, an idle or short-lived node pays
 * nothing. Only a process that runs nothing but a node may call this.
 *
 * - V8 optimizes functions sooner. A write passes hundreds of small functions once each, so by
 *   default they need some 10,000 slots to get hot. Compiling them all takes seconds of CPU time, so
 *   this holds only while there is time to spare. Otherwise, the compiler would starve the first calls.
 * - A small heap may grow more. Log entries are buffers, which count towards the limit of the heap.
 *   By default, they would cause a full collection every few seconds.
 *
 * Flags that the operator has set stay. Versions of V8 that `VERSIONS_BY_FLAG` does not list are left alone.
 */
export function tuneV8UnderLoad(runtime: Runtime = describeThisProcess()): void {
  const isAmong = (versions: readonly string[]): boolean => versions.some((each) => runtime.v8Version.startsWith(each));
  if (!Object.values(VERSIONS_BY_FLAG).some(isAmong)) return;
  const values = new Map([["--interrupt-budget", INTERRUPT_BUDGET_DEFAULT]]);
  const set = (name: keyof typeof VERSIONS_BY_FLAG, value: number): void => {
    if (!isAmong(VERSIONS_BY_FLAG[name]) || value === (values.get(name) ?? 0)) return;
    values.set(name, value);
    const isChosen = runtime.options.some((option) => option.replaceAll("_", "-").startsWith(`${name}=`));
    if (!isChosen) runtime.setFlag(`${name}=${value}`);
  };
  const passedMs = meterGrowth(() => runtime.nowMs());
  const usedMs = meterGrowth(() => runtime.cpuMs());
  // This reads a file, and only the budget depends on it.
  const waitedMs = meterGrowth(() => (isAmong(VERSIONS_BY_FLAG["--interrupt-budget"]) ? runtime.waitedMs() : 0));
  const idleMs = meterGrowth(() => runtime.idleMs());
  let loadedPeriods = 0;
  let busyPeriods = 0;
  const check = (): void => {
    const periodMs = passedMs();
    loadedPeriods = usedMs() / periodMs >= LOADED_SHARE ? loadedPeriods + 1 : 0;
    const isLoaded = loadedPeriods >= LOADED_PERIODS;
    const waited = waitedMs() / periodMs;
    const idle = idleMs() / periodMs;
    busyPeriods = loadedPeriods > 0 || idle < BUSY_IDLE_SHARE ? busyPeriods + 1 : 0;
    const waitShare = idle >= SPARE_IDLE_SHARE ? 0 : waited;
    if (waitShare > SCARCE_WAIT_SHARE) set("--interrupt-budget", INTERRUPT_BUDGET_DEFAULT);
    else if (isLoaded && waitShare < SPARE_WAIT_SHARE) set("--interrupt-budget", INTERRUPT_BUDGET);
    set("--heap-growing-percent", busyPeriods >= LOADED_PERIODS ? chooseGrowingPercent(runtime) : 0);
    runtime.after(busyPeriods > 0 ? PERIOD_MS : untilBeatMs(runtime.nowMs(), IDLE_PERIOD_MS), check);
  };
  runtime.after(PERIOD_MS, check);
}

/** Returns a function that tells by how much `readMs` has grown since the last call. */
function meterGrowth(readMs: () => number): () => number {
  let lastMs = readMs();
  return () => {
    const beforeMs = lastMs;
    lastMs = readMs();
    return lastMs - beforeMs;
  };
}

/** 0 leaves the choice to V8. */
function chooseGrowingPercent(runtime: Runtime): number {
  if (runtime.machineBytes < MACHINE_BYTES_MIN) return 0;
  const percent = 50 * Math.floor((2 * GARBAGE_BYTES) / runtime.oldGenerationBytes());
  return percent < GROWING_PERCENT_MIN ? 0 : percent;
}

function describeThisProcess(): Runtime {
  return {
    v8Version: process.versions.v8,
    options: process.execArgv,
    machineBytes: Math.min(totalmem(), process.constrainedMemory() || Infinity),
    nowMs: () => performance.now(),
    cpuMs() {
      const { user, system } = process.cpuUsage();
      return (user + system) / 1_000;
    },
    waitedMs: readWaitedMs,
    idleMs: () => performance.nodeTiming.idleTime,
    oldGenerationBytes: () =>
      getHeapSpaceStatistics()
        .filter((space) => !space.space_name.startsWith("new_"))
        .reduce((sum, space) => sum + space.space_used_size, 0),
    after: (ms, run) => void setTimeout(run, ms).unref(),
    setFlag: setFlagsFromString,
  };
}

/** Linux lists the nanoseconds that the main thread has run, and those that it has waited in a run queue. */
function readWaitedMs(): number {
  try {
    return Number(readFileSync("/proc/self/schedstat", "latin1").split(" ")[1]) / 1e6;
  } catch {
    return 0;
  }
}
