/** The clocks of Node, on the machine of a simulated process. */
import { createTemporalClock, TEMPORAL_CLOCKS } from "@quorate/base";
import type { PlatformFunction } from "../../world/traps.ts";
import { mayGoOn } from "./busy-loops.ts";
import type { VirtualPlatform } from "./context.ts";
import { inOwnZone } from "./time-zone.ts";

/** Returns the clocks by the names of their traps. The process begins now. */
export function virtualClocks(clock: VirtualPlatform["clock"]): Record<string, PlatformFunction> {
  const read = (ms: number): number => {
    if (mayGoOn("clock")) return ms;
    throw new Error("This simulated run has failed, so its time no longer passes.");
  };
  const startMs = clock.nowMs();
  const dateMs = (): number => Math.floor(read(clock.wallMs()));
  const nanoseconds = (): number => Math.floor(read(clock.nowMs()) * 1e6);
  return {
    ...Object.fromEntries(TEMPORAL_CLOCKS.map((name) => [`Temporal.Now.${name}`, createTemporalClock(name, dateMs)])),
    Date: () => String(new Date()),
    "Date.now": dateMs,
    "local time": inOwnZone,
    // All processes share its origin, so that a check can compare their times.
    "performance.now": () => read(clock.nowMs()),
    "process.uptime": () => (read(clock.nowMs()) - startMs) / 1000,
    "os.uptime": () => read(clock.nowMs()) / 1000,
    "process.hrtime.bigint": () => BigInt(nanoseconds()),
    "process.hrtime"([seconds, rest]: readonly [number, number] = [0, 0]) {
      const passed = nanoseconds() - seconds * 1e9 - rest;
      return [Math.floor(passed / 1e9), passed - Math.floor(passed / 1e9) * 1e9];
    },
  };
}
