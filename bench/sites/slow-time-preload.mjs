// Slows the clocks and timers of a node's process. `slowTimeVariables` in slow-time.ts makes Node load it.
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import os from "node:os";
import timers from "node:timers";

const { searchParams } = new URL(import.meta.url);
const factor = Number(searchParams.get("factor"));
const epochMs = Number(searchParams.get("epochMs"));

const realNowMs = performance.now.bind(performance);
const realWallMs = Date.now;
performance.now = () => realNowMs() / factor;
Date.now = () => Math.floor(epochMs + (realWallMs() - epochMs) / factor);

for (const name of /** @type {const} */ (["setTimeout", "setInterval"])) {
  const start = timers[name];
  /** @param {(...args: unknown[]) => void} run @param {unknown[]} args */
  const startSlowed = (run, ms = 1, ...args) => start(run, Math.min(ms * factor, 2 ** 31 - 1), ...args);
  for (const owner of [timers, globalThis]) Object.assign(owner, { [name]: startSlowed });
}

// The real uptime would make the node believe that its machine has slept. Without the file, it asks `os`.
const { openSync } = fs;
fs.openSync = (path, ...rest) => {
  if (path === "/proc/uptime") throw new Error("/proc/uptime is not slowed");
  return openSync(path, ...rest);
};
os.uptime = () => performance.now() / 1_000;

// In slowed time the process has a whole core, so its event loop is busy for the CPU time of the main thread.
performance.eventLoopUtilization = () => {
  const active = Number.parseInt(fs.readFileSync("/proc/self/schedstat", "latin1"), 10) / 1e6;
  return { active, idle: performance.now() - active, utilization: active / performance.now() };
};

syncBuiltinESMExports();
