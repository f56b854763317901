import { splitRoomKey } from "@quorate/app";
import { RecentMax, type Usage, UsageMeter } from "@quorate/base";
import type { StatusFields } from "@quorate/client";
import type { NodeContext } from "../runtime/node-context.ts";

/** A burst that meets the start of a runner may wait for half as long. */
const LONG_WAIT_MS = 1_000;
const WARNING_PAUSE_MS = 30_000;
/** Cheap calls are sampled: the one that completes this much time stands for all since the last. */
const SAMPLE_MS = 1;
const BUSIEST_MAX = 3;
/** Ids and the names of methods are callers' text. */
const NAME_LENGTH_MAX = 80;

/** Tells the operator how long calls wait for the runners of a node, and which rooms and methods use the time. */
export class RunnerLoad {
  readonly #context: Pick<NodeContext, "clock" | "warn">;
  readonly #waits = new RecentMax();
  readonly #rooms = new UsageMeter<string>();
  readonly #methods = new UsageMeter<string>();
  #unsampledMs = 0;
  #warnedMs = -Infinity;

  constructor(context: Pick<NodeContext, "clock" | "warn">) {
    this.#context = context;
  }

  noteTime(method: string, key: string, ms: number): void {
    this.#unsampledMs += ms;
    if (this.#unsampledMs < SAMPLE_MS) return;
    const nowMs = this.#context.clock.nowMs();
    this.#rooms.add(key, this.#unsampledMs, nowMs);
    this.#methods.add(method, this.#unsampledMs, nowMs);
    this.#unsampledMs = 0;
  }

  noteWait(sinceMs: number): void {
    const nowMs = this.#context.clock.nowMs();
    const waitedMs = nowMs - sinceMs;
    this.#waits.add(waitedMs, nowMs);
    if (waitedMs < LONG_WAIT_MS || nowMs < this.#warnedMs + WARNING_PAUSE_MS) return;
    const [method] = this.#methods.top(1, nowMs);
    const [room] = this.#rooms.top(1, nowMs);
    // Nothing has run, so the calls have waited for the start of a runner.
    if (method === undefined || room === undefined) return;
    this.#warnedMs = nowMs;
    this.#context.warn(
      "runner-busy",
      `calls of rooms have waited ${Math.round(waitedMs)} ms for a runner. ${showMethod(method.key)} uses ${percentOf(method)} of ` +
        `the time, and room ${showRoom(room.key)} ${percentOf(room)}. Call it less often, or move long work to a job`,
    );
  }

  /** @param oldestMs - since when the oldest call has been waiting; Infinity if none waits. */
  status(oldestMs: number): StatusFields {
    const nowMs = this.#context.clock.nowMs();
    const runnerQueueMs = Math.round(Math.max(this.#waits.read(nowMs), nowMs - oldestMs));
    const busiestRooms = listBusiest(this.#rooms.top(BUSIEST_MAX, nowMs), showRoom);
    const busiestMethods = listBusiest(this.#methods.top(BUSIEST_MAX, nowMs), showMethod);
    return busiestMethods === "" ? { runnerQueueMs } : { runnerQueueMs, busiestRooms, busiestMethods };
  }
}

function listBusiest(busiest: readonly Usage<string>[], show: (name: string) => string): string {
  return busiest.map((usage) => `${show(usage.key)} ${percentOf(usage)}`).join(", ");
}

function percentOf({ share }: Usage<string>): string {
  return `${Math.round(100 * share)} %`;
}

function showRoom(key: string): string {
  const [name, id] = splitRoomKey(shorten(key));
  return `${escape(name)} ${JSON.stringify(id)}`;
}

function showMethod(method: string): string {
  return escape(shorten(method));
}

function escape(text: string): string {
  return JSON.stringify(text).slice(1, -1);
}

function shorten(text: string): string {
  return text.length > NAME_LENGTH_MAX ? `${text.slice(0, NAME_LENGTH_MAX)}…` : text;
}
