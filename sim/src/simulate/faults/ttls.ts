/** Finds the TTLs that a skip of time has ended. Nobody expects a key of a week to expire in a run of seconds. */
import type { VirtualTime } from "../../world/virtual-time.ts";
import { findTtlsMs } from "../story/call-hints.ts";
import type { WatchedCall } from "../story/watched-calls.ts";

interface Ttl {
  readonly call: Pick<WatchedCall, "text" | "site">;
  /** Includes skipped time. */
  readonly endMs: number;
  isShortened: boolean;
}

export class Ttls {
  readonly #time: Pick<VirtualTime, "trueMs">;
  readonly #all: Ttl[] = [];

  constructor(time: Pick<VirtualTime, "trueMs">) {
    this.#time = time;
  }

  noteCall(call: WatchedCall): void {
    for (const ms of findTtlsMs(call)) this.#all.push({ call, endMs: this.#time.trueMs + ms, isShortened: false });
  }

  /** Must be called before the clocks move. */
  noteSkip(): void {
    for (const ttl of this.#all) ttl.isShortened ||= ttl.endMs > this.#time.trueMs;
  }

  /** Describes the first such call of each line. */
  listEndedBySkips(): string[] {
    const byLine = new Map<string, string>();
    for (const { call, endMs, isShortened } of this.#all) {
      const { line } = call.site;
      if (isShortened && endMs <= this.#time.trueMs && !byLine.has(line))
        byLine.set(line, line === "" ? call.text : `${call.text} (${line})`);
    }
    return [...byLine.values()];
  }
}
