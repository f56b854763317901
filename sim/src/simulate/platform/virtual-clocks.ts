/** The clocks of Node, on the machine of a simulated process. */
import { SOURCES } from "@quorate/base";
import type { PlatformFunction } from "../../world/traps.ts";
import { mayGoOn } from "./busy-loops.ts";
import type { VirtualPlatform } from "./context.ts";
import { inOwnZone } from "./time-zone.ts";
import { mark } from "./virtual-performance.ts";

/** Returns the clocks by the names of their traps. The process begins now. */
export function virtualClocks(clock: VirtualPlatform["clock"]): Record<string, PlatformFunction> {
  const read = (ms: number): number => {
    if (mayGoOn("clock")) return ms;
    throw new Error("This simulated run has failed, so its time no longer passes.");
  };
  const startMs = clock.nowMs();
  const time = {
    get dateMs(): number {
      return Math.floor(read(clock.wallMs()));
    },
    // All processes share its origin, so that a check can compare their times.
    get logTimeMs(): number {
      return read(clock.nowMs());
    },
  };
  const clocks = SOURCES.flatMap(({ name, show, isSimulated }) =>
    show !== undefined && isSimulated === true ? [[name, (...values: never[]) => show(time, values)] as const] : [],
  );
  return {
    ...Object.fromEntries(clocks),
    Date: () => String(new Date()),
    "local time": inOwnZone,
    "performance.mark": mark,
    "process.uptime": () => (read(clock.nowMs()) - startMs) / 1000,
  };
}
