/**
 * Time dilation: to a process with 1/n of a core whose clocks are n times too slow, the core seems to be its own.
 *
 * With real clocks, its ticks and heartbeats would use up most of its share. A garbage collection would last for
 * seconds, so that peers and clients would give up their connections, and overload windows would close.
 */
import type { Clock } from "@quorate/base";

export interface SlowTime {
  readonly factor: number;
  /** The date at which the slowed wall clocks of all processes are right. */
  readonly epochMs: number;
}

/** Returns the environment variables that slow the time of a child process. */
export function slowTimeVariables({ factor, epochMs }: SlowTime): Record<string, string> {
  const preload = new URL(`slow-time-preload.mjs?factor=${factor}&epochMs=${epochMs}`, import.meta.url);
  return { NODE_OPTIONS: `${process.env["NODE_OPTIONS"] ?? ""} --import=${preload.href}` };
}

export function slowClock(real: Clock, { factor, epochMs }: SlowTime): Clock {
  return {
    ...real,
    nowMs: () => real.nowMs() / factor,
    uptimeMs: () => real.uptimeMs() / factor,
    wallMs: () => Math.floor(epochMs + (real.wallMs() - epochMs) / factor),
    after: (ms, ...rest) => real.after(ms * factor, ...rest),
  };
}
