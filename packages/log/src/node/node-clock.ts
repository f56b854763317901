import { openSync, readSync } from "node:fs";
import { uptime } from "node:os";
import { performance } from "node:perf_hooks";
import timers from "node:timers";
import { argument, type Clock, createAfter } from "@quorate/base";

// This module stores the original functions when it is loaded. So fake timers and a mocked `Date`
// in users' tests do not stop the clock of a real cluster. The timers come from `node:timers`,
// because Jest may already have replaced the global ones.
const { setTimeout, clearTimeout, setImmediate } = timers;
const nowMs = performance.now.bind(performance);
const wallMs = Date.now.bind(Date);

/**
 * A clock in milliseconds that continues while the machine sleeps. On macOS and Windows,
 * `performance.now` does this. On Linux, it stops during sleep, so this clock reads the time since
 * boot instead. On macOS, the time since boot would be unsuitable, because the system computes it
 * from the wall clock.
 */
const uptimeMs = process.platform === "linux" ? createUptimeReader() : nowMs;

/**
 * Returns a function that reads the time since boot on Linux, in milliseconds. `os.uptime()` opens
 * `/proc/uptime` for every reading. Keeping the file open makes a reading three times as fast, and
 * each client and node needs up to 100 per second.
 */
function createUptimeReader(): () => number {
  let file: number;
  try {
    file = openSync("/proc/uptime", "r");
  } catch {
    // Without `/proc`, `os.uptime()` asks the system instead.
    return () => uptime() * 1000;
  }
  const text = Buffer.alloc(64);
  // The file has two numbers. `parseFloat` reads the first one, which is the time since boot.
  return () => Number.parseFloat(text.toString("latin1", 0, readSync(file, text, 0, text.length, 0))) * 1000;
}

/** `simulate()` registers here. See `simulation.ts` of the server. */
const FIND_SIMULATION = Symbol.for("quorate.findSimulation");
const registry = globalThis as {
  [FIND_SIMULATION]?: () => { refuse(what: string, advice: string): never } | undefined;
};

/** Each call of a client reads the clock before it is queued. So this keeps simulated code away from a real cluster. */
function refuseInSimulation(): void {
  registry[FIND_SIMULATION]?.()?.refuse(
    "uses a real connection, node or clock of Quorate",
    "Call connect() within the client, which then reaches the simulated nodes",
  );
}

/**
 * Returns the clocks and timers of this process. A timer keeps the process alive until it runs or
 * is cancelled, unless it is a background timer.
 */
export function createNodeClock(): Clock {
  argument.checkArguments("createNodeClock", {}, arguments);
  return {
    nowMs() {
      refuseInSimulation();
      return nowMs();
    },
    wallMs,
    uptimeMs,
    after: createAfter((ms, run, isBackground) => {
      refuseInSimulation();
      const timer = setTimeout(run, ms);
      if (isBackground) timer.unref();
      return () => {
        clearTimeout(timer);
      };
    }),
    endOfTurn(run) {
      refuseInSimulation();
      setImmediate(run);
    },
  };
}
